//! Protects the files that a container wrote outside its mounts, such as uploads or a database.
//!
//! `layer` finds them, and `selection` tells data from caches. `report` names them for a plan. `save`
//! copies them to `archives` before the container is removed, and `seed` from there to a new volume,
//! by the rules of `merge`. `image_files` gives a volume the files of each new image.

mod archives;
pub mod image_files;
mod layer;
mod merge;
mod report;
mod save;
mod seed;
mod selection;

pub use archives::Archives;
pub use layer::SECRET_MODE;
pub use report::of_nodes;
pub use save::before_removal;
pub(super) use seed::{before_create, before_start, forget_volume};
pub(super) use selection::engine_error;
