//! The CPU, memory, restarts and uptime of nodes.

pub(crate) mod model;
