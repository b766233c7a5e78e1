//! The fold applies facts to the observed state. Nothing else writes that state.

mod advance;
mod agent;
mod apply;
mod effect_result;
mod exit;
mod fact;
mod failure;
mod handover;
mod hooks;
pub mod job;
mod node_update;
pub(crate) mod observation;
mod probe;
mod proof;
mod rollout;
pub mod run;
mod saga;
mod stages;
mod time_limit;
mod transition;
mod trial;

pub use fact::{Fact, Returned, Transition, Verdict};
pub use probe::is_confirmed;
pub use rollout::RolloutChange;

#[doc(hidden)]
pub use crate::compat::fold::*;
pub use crate::observed::{About, Event, EventKind, Settlement, StepEnd};
