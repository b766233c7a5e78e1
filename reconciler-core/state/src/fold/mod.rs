//! The fold applies facts to the observed state. Nothing else writes that state.

mod apply;
mod effect_result;
mod exposure;
mod fact;
mod failure;
mod handover;
mod job;
mod node_update;
pub(crate) mod observation;
mod probe;
mod proof;
mod rollout;
pub mod run;
mod saga;
mod time_limit;
mod transition;

pub use fact::Fact;
pub use reconciler_node::fold::{
    job::JobChange,
    probe::is_confirmed,
    transition::{Returned, Transition},
    verdict::Verdict,
};
pub use rollout::RolloutChange;

#[doc(hidden)]
pub use crate::compat::fold::*;
pub use crate::observed::{About, Event, EventKind, Settlement, StepEnd};
