//! Internal: the event loop, which alone changes the state of a run.
//!
//! [`EventLoop`] routes each message to a component, and it alone starts passes. A component keeps its
//! state private. It reaches the controller, the journal and the dispatcher through a
//! [`context::Context`], and asks for a pass through the [`fact_queue::FactQueue`].
//!
//! The loop knows no feature. Gateways, traces, alerts and data tasks depend on this crate, and register a
//! [`feature::Feature`] or a kind of [`Work`](driver_work::Work) with the loop.
//!
//! May depend on: `checkpoint`, `driver-config`, `driver-controller`, `driver-documents`,
//! `driver-mailbox`, `driver-operations`, `driver-planner`, `driver-protocol`, `driver-sections`,
//! `driver-work`, `executor-agent`, `executor-dispatch`, `executor-os`, `executor-output`,
//! `executor-plugin`, `executor-proxy`, `executor-secret`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod agents;
pub mod applied;
pub mod assemble;
mod autoscale;
pub mod context;
mod event_loop;
pub mod fact_queue;
pub mod feature;
pub mod inventory;
pub mod journal_pause;
pub mod journal_writer;
mod log_sweep;
mod one_offs;
mod pacer;
mod pending_log;
pub mod preparations;
mod probes;
mod problems;
pub mod providers;
mod publisher;
mod reload;
pub mod requests;
pub mod resources;
mod shutdown;
mod store_health;
mod supply;
mod time_gap;
pub mod work_state;

pub use event_loop::{DriveError, Ended, EventLoop};
