//! Deciding: observed and desired state go in, at most one step per slot comes out.
//!
//! Pure and level-triggered: the same state, shape and time give the same plan, whatever woke the pass (R1 to
//! R7). [`reconcile`] looks at every slot; [`reconcile_some`] asks the same question of the slots that may have
//! an answer, and a property holds the two together.

mod blocked;
mod dependencies;
mod explain;
pub(crate) mod node;
mod pass;
mod rollout;

pub use blocked::{Parked, Parking};
pub(crate) use dependencies::Passage;
pub use dependencies::{Lack, held_back, lacks};
pub use explain::{
    blockers::Blocker,
    cluster::{Outlook, Outstanding, WaitsFor, Why, outlook},
    context::Known,
    converged::{ConvergenceStatus, group_converged, nodes_converged, ready_on, standing},
    node::{Explanation, explain},
    reason::{Reason, Rule},
};
pub use node::{decision::Decision, rules::reconcile_node};
pub use pass::{ReconcilePlan, Start, reconcile, reconcile_some};

#[doc(hidden)]
pub use crate::compat::reconcile::*;
pub use crate::fold::RolloutChange;
