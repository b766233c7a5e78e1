//! Requests from clients: `queue` holds those that must wait, and `handlers` answers them.
//!
//! No handler starts a pass. The event loop applies the queued facts before it calls one.

pub mod handlers;
pub(crate) mod queue;
pub(crate) mod refresh;
