//! Messages to the event loop, and the handle that sends them.

pub(crate) mod agent;
pub(crate) mod handle;
pub(crate) mod message;
mod usage;
pub(crate) mod exec;
