//! Finds and stops every process of a node, however it detached itself.
//!
//! Each process that the shim starts gets a `cgroup` where one is writable, and always a `tag` that
//! its descendants inherit. `members` combines both with the weaker markers in the `process_table`,
//! which are all that a node started by release 0.1 has.

mod members;
mod process_table;
mod usage;

pub(super) use executor_os::cgroup::Cgroup;
pub(crate) use executor_os::quota::Quota;
pub(super) use members::{Member, Tree, kill_probes_in};
pub(super) use process_table::ProcessTable;
pub(super) use usage::usage;
