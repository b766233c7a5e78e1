//! Copy-on-write containers and counters.

pub(crate) mod counts;
pub(crate) mod group_map;
pub(crate) mod node_block;
pub(crate) mod node_map;
pub(crate) mod occupancy;
pub(crate) mod shared;
pub(crate) mod slot_set;
pub(crate) mod timer_queue;
