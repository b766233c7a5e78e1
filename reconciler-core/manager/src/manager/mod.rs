//! Runs a whole fleet without I/O. Start with [`ClusterManager`].

mod cluster;
mod inspections;
mod request;
mod saved;
mod shape;
mod status;

pub use cluster::ClusterManager;
pub use request::{Request, Response, Task};
pub use shape::ManagerError;
pub use status::Status;
