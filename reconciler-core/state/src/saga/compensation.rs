//! The rollback target of an operation, and a check of the inverse steps in its journal.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, RunNodeGroupSpec, ShapeError},
    effect::{ActionKind, kind::inverse, manager_command::CommandKind},
    id::{GroupId, StepId},
    observed::ClusterState,
};

/// The rollback target of a group: its previous declaration, at the revision that last served.
///
/// It is journaled when the operation is opened, so that a rollback depends on nothing that could
/// be lost in between.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compensation {
    /// The previous declaration, or `None` if the group was not declared.
    pub before: Option<Arc<RunNodeGroupSpec>>,
}

impl Compensation {
    /// The rollback target of `group` for an operation that starts from the shape `live`.
    ///
    /// If an update is in progress, its target has never served, so the revision before it is used.
    pub fn of(group: &GroupId, live: &ClusterShape, observed: &ClusterState) -> Self {
        let before = live.group(group).map(|declared| {
            let rollout = observed.rollout(group).filter(|r| r.target == declared.revision);
            let Some(prior) = rollout.and_then(|rollout| rollout.prior.as_ref()) else {
                return Arc::clone(declared);
            };
            let mut before = RunNodeGroupSpec::clone(declared);
            (before.revision, before.spec) = (prior.revision, Arc::clone(&prior.spec));
            before.policy = before.policy.with_own(&prior.probes, &prior.hooks);
            Arc::new(before)
        });
        Self { before }
    }

    /// The shape with `group` rolled back.
    ///
    /// The current policy is kept, except that a previous revision returns with its own probes and
    /// hooks.
    ///
    /// # Errors
    ///
    /// Fails if another group depends on a group that would be removed, or if the restored group
    /// depends on one that is gone.
    pub fn restored(
        &self,
        group: &GroupId,
        live: &ClusterShape,
    ) -> Result<ClusterShape, ShapeError> {
        let Some(before) = &self.before else {
            return live.without(&BTreeSet::from([group.clone()]));
        };
        let mut before = RunNodeGroupSpec::clone(before);
        if let Some(present) = live.group(group) {
            before.policy = if before.revision == present.revision {
                Arc::clone(&present.policy)
            } else {
                present.policy.with_own(&before.policy.probes, &before.policy.hooks)
            };
        }
        live.with_group(before)
    }
}

/// The parts of a journaled step that a rollback needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrittenStep {
    /// The step.
    pub step: StepId,
    /// The step's action.
    pub action: ActionKind,
    /// The inverse that was journaled with it, if any.
    pub inverse: Option<CommandKind>,
}

/// A step was journaled with the wrong inverse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the journal gives the inverse of step {step} as {}, but it should be {}", name(*written), name(*known))]
pub struct BrokenRecord {
    /// The step.
    pub step: StepId,
    /// The inverse in the journal.
    pub written: Option<CommandKind>,
    /// The correct inverse.
    pub known: Option<CommandKind>,
}

fn name(inverse: Option<CommandKind>) -> &'static str {
    inverse.map_or("none", CommandKind::as_str)
}

/// Checks that every step was journaled with its correct inverse.
///
/// # Errors
///
/// Names the first step that was not. Such a journal cannot be trusted for a rollback.
pub fn audit(steps: impl IntoIterator<Item = WrittenStep>) -> Result<(), BrokenRecord> {
    let mut known = BTreeMap::new();
    for WrittenStep { step, action, inverse: written } in steps {
        let known = *known.entry(action).or_insert_with(|| inverse(action));
        if written != known {
            return Err(BrokenRecord { step, written, known });
        }
    }
    Ok(())
}
