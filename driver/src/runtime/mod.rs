//! The event loop and its components. This is the only part of the driver that waits.
//!
//! [`event_loop::EventLoop`] routes each message to a component, and it alone starts passes. A
//! component keeps its state private. It reaches the controller, the journal and the dispatcher
//! through a [`context::Context`], and asks for a pass through the [`fact_queue::FactQueue`].

pub(crate) mod agents;
pub(crate) mod context;
pub(crate) mod election;
pub(crate) mod event_loop;
pub(crate) mod fact_queue;
pub(crate) mod inventory;
pub(crate) mod journal_writer;
pub(crate) mod log_sweep;
pub(crate) mod pacer;
pub(crate) mod probes;
pub(crate) mod publisher;
pub(crate) mod reload;
pub(crate) mod requests;
pub(crate) mod resources;
pub(crate) mod shared;
pub(crate) mod standby;
pub(crate) mod supply;
pub(crate) mod time_gap;
pub(crate) mod traces;
