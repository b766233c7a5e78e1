//! Calls over SSH: from a driver to a host, and from a checkout to the driver's server.
//!
//! Both ends are usually one build, but a provider's `binary` may name another.

pub mod calls;
pub mod code;
pub mod frame;
pub mod peer;
pub mod pipes;
pub mod transfer;
