//! Finds and stops every process of a node, however it detached itself.
//!
//! Each process that the shim starts gets a `cgroup` where one is writable, and always a `tag` that its descendants
//! inherit. `members` combines both with the weaker marks that `census` reads, which are all that a node started by
//! release 0.1 has.

mod census;
mod cgroup;
mod members;
mod tag;

pub(super) use census::Census;
pub(super) use cgroup::Cgroup;
pub(super) use members::{Tree, kill_probes_in};
pub(crate) use tag::{Role, Tag};
