//! The state that the machines of a run in etcd share beside the nodes' records.

pub(crate) mod applied;
pub(crate) mod run;
