//! The protocol between a driver and the process on a host. Both are the same build.

pub mod calls;
pub mod frame;
pub mod peer;
pub mod transfer;
