//! Internal: the synchronous half of the driver, with passes, plans and snapshots.
//!
//! Nothing here waits. [`Controller`] owns the observed cluster and wires these components
//! together. Each of them keeps its fields private.
//!
//! | Component | State |
//! |---|---|
//! | [`desired::Desired`] | The live shape and its origin |
//! | [`providers::ProviderInfo`] | Capabilities and limits of the providers |
//! | [`worklist::Worklist`] | The slots that need a decision |
//! | `plan::planner::Planner` | The plan serial and recently shown plans |
//! | `operation::table::Operations` | Open operations and their steps |
//! | `recorder::Recorder` | Events, history and metrics |
//!
//! May depend on: `checkpoint`, `driver-backend`, `driver-calendar`, `driver-config`,
//! `driver-jobs`, `driver-protocol`, `driver-sections`, `driver-syntax`, `executor-dispatch`,
//! `executor-os`, `executor-plugin`, `executor-proxy`, `executor-secret`, `executor-util`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod capacity;
mod compat;
mod coordinator;
pub mod desired;
mod event_data;
mod history;
pub mod hosts;
mod listings;
pub mod log_event;
pub mod metrics;
mod moves;
pub mod notifications;
pub mod operation;
pub mod past;
mod permit_queue;
mod placement;
pub mod plan;
pub mod private_file;
pub mod providers;
mod recorder;
pub mod restore;
pub mod snapshot;
pub mod state;
pub mod warnings;
pub mod worklist;

pub use backend::ConfirmedBackend;
pub use clock::{Clock, system_clock};
pub use coordinator::{Archives, Confirming, Controller, MoveEnd, Pass, Preparing, Setup};
pub use driver_backend::{backend, clock, options};
pub use options::{ConfigWatch, Content, Load, Options, OptionsBuilder, StartMode};
pub use past::{explain::explain_past, trace::read_trace};
pub use snapshot::published::Snapshot;
