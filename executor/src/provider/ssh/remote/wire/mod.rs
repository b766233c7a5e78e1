//! The protocol between a driver and the process on a host. Both are the same build.

pub(super) mod calls;
pub(super) mod frame;
pub(super) mod peer;
pub(super) mod transfer;
