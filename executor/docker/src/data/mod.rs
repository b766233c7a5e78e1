//! The volumes of a slot: one for each `VOLUME` of its image, and one for `{data}`.
//!
//! They are named volumes that outlive the slot's containers. `claims` chooses and creates them for
//! a new container, `release` decides what stays when a container is removed, `archive` reads and
//! writes their content through the engine, and `store` lists and deletes them for the command
//! line.

mod archive;
mod claims;
mod node;
mod release;
mod store;

pub(super) use claims::{Claim, Claims, claim, current_volume};
pub(super) use node::{NodeData, normalized};
pub(super) use release::{release, remove_empty};
pub(super) use store::{Store, volume_exists};
