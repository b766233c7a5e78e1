//! The fold applies facts to the observed state. Nothing else writes that state.
//!
//! A fact about an earlier attempt, an earlier step or a closed session changes nothing, and its
//! [`Verdict`] says so. The fold also collects a [`Settlement`] for each step that ends and an
//! [`Event`] for everything worth reporting.

mod advance;
mod agent;
mod apply;
mod effect_result;
mod exit;
mod fact;
mod failure;
mod hooks;
pub(crate) mod job;
mod node_update;
pub(crate) mod observation;
mod probe;
mod rollout;
mod saga;
mod stages;
mod time_limit;
mod transition;

pub use fact::{Fact, Returned, Transition, Verdict};
pub(crate) use probe::is_confirmed;
pub use rollout::RolloutChange;

#[doc(hidden)]
pub use crate::compat::fold::*;
pub use crate::observed::{About, Event, EventKind, Settlement, StepEnd};
