//! The event loop and its components.

pub(crate) mod agents;
pub(crate) mod event_loop;
pub(crate) mod inventory;
pub(crate) mod pending_replies;
pub(crate) mod permit_queue;
pub(crate) mod probes;
pub(crate) mod reload;
pub(crate) mod requests;
pub(crate) mod run;
pub(crate) mod shutdown;
pub(crate) mod wakeup;
