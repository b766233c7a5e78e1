//! Folding: what happened becomes what is known. The only writer of observed state.
//!
//! A fact about an older attempt, an older step or a closed session changes nothing (R59); the verdict says so.
//! What the rest of the system must know of a fold beyond the records themselves — how a step ended, what is
//! worth telling a person — is collected as [`Settlement`]s and [`Event`]s.

mod agent;
mod apply;
mod effect_result;
mod exit;
mod fact;
mod failure;
mod hooks;
mod node_update;
pub(crate) mod observation;
mod probe;
mod rollout;
mod saga;
mod stages;
mod transition;

pub use fact::{Fact, Returned, Transition, Verdict};
pub(crate) use probe::is_believed;
pub use rollout::RolloutChange;

#[doc(hidden)]
pub use crate::compat::fold::*;
pub use crate::observed::{About, Event, EventKind, Settlement, StepEnd};
