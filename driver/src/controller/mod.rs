//! The synchronous half of the driver: the state between passes, one pass, and its commit.
//!
//! Nothing here waits. [`Controller`] owns the observed cluster and wires these components
//! together. Each of them keeps its fields private.
//!
//! | Component | State |
//! |---|---|
//! | [`desired::Desired`] | The live shape and its origin |
//! | [`providers::ProviderInfo`] | Capabilities and limits of the providers |
//! | [`worklist::Worklist`] | The slots that need a decision |
//! | [`plan::planner::Planner`] | The plan serial and recently shown plans |
//! | [`operation::table::Operations`] | Open operations and their steps |
//! | [`recorder::Recorder`] | Events, history and metrics |

pub(crate) mod capacity;
mod coordinator;
pub(crate) mod desired;
pub(crate) mod history;
pub(crate) mod hosts;
pub(crate) mod log_event;
pub(crate) mod metrics;
pub(crate) mod moves;
pub(crate) mod operation;
pub(crate) mod permit_queue;
pub(crate) mod placement;
pub(crate) mod plan;
pub(crate) mod providers;
pub(crate) mod recorder;
pub(crate) mod restore;
pub(crate) mod state;
pub(crate) mod warnings;
pub(crate) mod worklist;

pub(crate) use coordinator::{Confirming, Controller, Pass, Setup};
