//! The synchronous half of the driver: the state between passes, one pass, and its commit.

pub(crate) mod capacity;
pub(crate) mod commit;
pub(crate) mod convergence;
pub(crate) mod history;
pub(crate) mod log_event;
pub(crate) mod metrics;
pub(crate) mod operation;
pub(crate) mod origin;
pub(crate) mod pass;
pub(crate) mod plan;
pub(crate) mod restore;
pub(crate) mod state;
pub(crate) mod time_gap;
pub(crate) mod warnings;
