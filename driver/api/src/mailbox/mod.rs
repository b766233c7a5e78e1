//! Messages to the event loop, and the handle that sends them.

pub mod agent;
pub mod attach;
pub mod drivers;
pub(crate) mod exec;
pub mod handle;
mod images;
pub mod logs;
pub mod message;
mod one_off;
mod released;
pub mod traces;
mod usage;
