//! Shares the files of a state directory between the machines of a run on etcd.
//!
//! Each file is stored in etcd as it is written, before the effect that depends on it. A driver
//! copies all of them to its own directory before it leads.

pub(crate) mod applied;
pub(crate) mod files;
mod names;
mod seal;
pub(crate) mod sharing;
