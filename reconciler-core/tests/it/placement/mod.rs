//! Placement of nodes on providers and sites.

mod choices;
mod data_tasks;
mod fleet;
mod gpus;
mod model;
mod moves;
mod ports;
mod properties;
mod volume_moves;
