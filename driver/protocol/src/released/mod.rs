//! The released types that have an internal counterpart, and their conversions.
//!
//! The `driver` facade exports these. Everything else works with the internal types at the root
//! of this crate, and converts last.

mod change;
mod convert;
mod plan;
mod refusal;
mod run;

pub use change::{Change, EarlierRelease, Edit, FleetEdit};
pub use plan::{AcceptedView, PlanView};
pub use refusal::Refusal;
pub use run::{
    Difference, ExplainView, FileView, NodeView, OutstandingView, ProviderView, RunDelta, RunView,
    WatchLine, diff,
};
