//! Internal: the state of a run between two passes.
//!
//! Nothing here waits. [`Controller`] owns the observed cluster, runs each pass, and wires these
//! components together. `snapshot` shows its state to clients, and `past` rebuilds earlier states.
//!
//! | Component | State |
//! |---|---|
//! | [`driver_planner::desired::Desired`] | The live shape and its origin |
//! | [`driver_planner::providers::ProviderInfo`] | Capabilities and limits of the providers |
//! | [`worklist::Worklist`] | The slots that need a decision |
//! | [`driver_planner::plan::planner::Planner`] | The plan serial and recently shown plans |
//! | [`driver_operations::table::Operations`] | Open operations and their steps |
//! | [`driver_operations::recorder::Recorder`] | Events, history and metrics |
//!
//! May depend on: `checkpoint`, `driver-backend`, `driver-calendar`, `driver-operations`,
//! `driver-planner`, `driver-protocol`, `executor-dispatch`, `executor-plugin`, `executor-proxy`,
//! `executor-secret`, `executor-util`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod compat;
mod coordinator;
mod listing_waits;
pub mod past;
mod permit_queue;
pub mod private_file;
pub mod restore;
pub(crate) mod resume;
pub mod snapshot;
pub mod worklist;

pub use backend::ConfirmedBackend;
pub use clock::{Clock, system_clock};
pub use coordinator::{Archives, Confirming, Controller, MoveEnd, Pass, Preparing, Setup};
pub use driver_backend::{backend, clock, options};
pub use options::{ConfigWatch, Content, Load, Options, OptionsBuilder, StartMode};
pub use past::{explain::explain_past, trace::read_trace};
pub use snapshot::published::Snapshot;
