//! Messages to the event loop, and the handle that sends them.

pub(crate) mod agent;
pub(crate) mod drivers;
pub(crate) mod exec;
pub(crate) mod handle;
mod images;
pub(crate) mod logs;
pub(crate) mod message;
pub(crate) mod traces;
mod usage;
