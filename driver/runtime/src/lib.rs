//! Internal: the event loop with its components, and the clients that reach a run.
//!
//! [`event_loop::EventLoop`] routes each message to a component, and it alone starts passes. A
//! component keeps its state private. It reaches the controller, the journal and the dispatcher
//! through a `context::Context`, and asks for a pass through the `fact_queue::FactQueue`.
//!
//! May depend on: `checkpoint`, `driver-api`, `driver-config`, `driver-controller`, `driver-data`,
//! `driver-doctor`, `driver-documents`, `driver-gateway`, `driver-jobs`, `driver-mailbox`,
//! `driver-notify`, `driver-operations`, `driver-planner`, `driver-protocol`, `driver-relocation`,
//! `driver-sections`, `driver-work`, `executor-agent`, `executor-dispatch`, `executor-logs`,
//! `executor-os`, `executor-output`, `executor-plugin`, `executor-proxy`, `executor-results`,
//! `executor-secret`, `executor-source`, `executor-util`, `executor-volume`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod agents;
mod assemble;
mod autoscale;
mod client;
mod compat;
mod context;
mod election;
pub mod event_loop;
mod fact_queue;
mod feature;
mod inventory;
mod journal_pause;
mod journal_writer;
mod log_sweep;
mod notifications;
mod one_offs;
mod pacer;
mod pending_log;
mod probes;
mod problems;
mod providers;
mod publisher;
mod reload;
mod replaced;
mod requests;
mod resources;
mod retirement;
mod served;
mod shared;
mod shutdown;
mod standby;
mod start;
mod supply;
mod time_gap;
mod traces;
mod wiring;
mod work;
mod work_state;

pub use assemble::{Backends, StoreWake};
pub use client::{
    change::PlanError,
    connection::DriverClient,
    inspected::Inspected,
    logs::LogStream,
    offline::{Offline, OfflineError, events},
    offline_reads::events_after,
    offline_source::OfflineSource,
    watcher::Watcher,
};
pub use driver_documents::Sharing;
pub use driver_gateway::read_login;
pub use election::{
    candidate::{Candidate, Duties, Role},
    succession::HandedOver,
};
pub use event_loop::{DriveError, Ended};
pub use feature::Features;
pub use providers::StartError;
pub use retirement::{Leftovers, RetireError};
pub use shared::{applied::Applied, run::Shared};
pub use standby::driver::Standby;
pub use start::{Driver, LeadError, start, start_leading, start_on};
pub use work::{
    data_tasks::DataTasks,
    hosts::Hosts,
    idle_gpus::GpuReader,
    jobs::Jobs,
    seals::{Sealer, Sealing, Seals},
    supports::register as register_supports,
    transfer::{Transfer, TransferError, Transport},
    volume_moves::{Copier, VolumeCopy, VolumeMoves},
};
