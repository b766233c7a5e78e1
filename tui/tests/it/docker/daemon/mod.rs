//! Connecting to Docker Engines, and surviving their restarts and changes.

pub(crate) mod connection;
mod desktop;
pub(crate) mod moved;
pub(crate) mod multiple;
pub(crate) mod restart;
pub(crate) mod shared;
