//! The released types that have an internal counterpart, and the conversions between the two.

mod change;
mod plan;
mod refusal;

pub use change::{Change, Edit, FleetEdit};
pub use plan::{AcceptedView, PlanView};
pub use refusal::Refusal;
