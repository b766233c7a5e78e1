//! A container, as the engine describes it.

pub mod container_state;
pub mod labels;
pub mod listed;
pub mod node_data;
pub mod port_pair;
