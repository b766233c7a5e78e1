//! Chooses the provider and the site of each new attempt.
//!
//! The choice is a pure function of the shape and the observed state. It is stored in the attempt's
//! spec, so it is in the journal before the pass that creates the lease. The dry run of a plan makes
//! the same choices, and [`Forecast`] reports them.
//!
//! A location is a candidate if its provider is in the group's list. Candidates are rejected for
//! their labels, their state and their capacity, or because the slot's data is elsewhere. The best
//! of the others is the one that spreads the group most evenly, then the one of the earliest
//! provider, then the emptiest. A machine with free GPUs comes before one on which the node would
//! have to wait for them.

mod candidates;
mod data;
mod eligibility;
mod forecast;
mod gpus;
mod placer;
mod report;
mod usage;

pub use data::{has_data, has_slot_data, remember_data};
pub(crate) use eligibility::is_misplaced;
pub use eligibility::misplaced;
pub use forecast::{Forecast, Unplaced};
pub(crate) use gpus::assigns_gpus;
pub(crate) use placer::{Placer, Request};
pub(crate) use report::facts;
