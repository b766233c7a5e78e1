//! `levelhead volume`, with one file per subcommand.

mod args;
mod console;
mod delete;
mod elsewhere;
mod known;
mod list;
mod relocate;
mod request;
mod restore;
mod restore_plan;
mod save;
mod source;
mod target;
mod unjournaled;

pub use args::VolumeVerb;
pub use args::run;
pub use console::{Backup, begin_backup};
pub use known::note_snapshots;
pub use save::size;
