//! The volumes of a slot: one for each `VOLUME` of its image, and one for `{data}`.
//!
//! They are named volumes that outlive the slot's containers. `claims` chooses and creates them for
//! a new container, `release` decides what stays when a container is removed, `archive` reads and
//! writes their content through the engine, and `store` lists and deletes them for the command
//! line.

mod archive;
mod claims;
pub mod release;
mod store;

pub use claims::{Claim, claim};
pub(super) use claims::{Claims, current_volume};
pub use release::{release, remove_empty};
pub use store::Store;
pub(super) use store::volume_exists;
