//! Checks a plan against guardrails: whether it is forbidden, and which confirmation it needs.
//!
//! The whole plan is checked, whichever front end requests it. The guardrails of both the live and
//! the target shape apply, so a plan cannot remove the guardrail that forbids it. Automatic actions
//! that maintain a confirmed shape (repairs, retries, the rollback of a failed update) are not
//! checked.

use alloc::{
    borrow::ToOwned as _,
    collections::BTreeSet,
    format,
    string::{String, ToString as _},
    vec::Vec,
};
use core::fmt;

use super::{
    change::{Change, ChangeKind},
    lifecycle::LifecyclePlan,
};
use crate::{
    desired::{ClusterShape, Demand, GuardedAction, Guardrail},
    id::{GroupId, ResourceId},
    util::tree::CollectTree as _,
};

impl ChangeKind {
    /// The guarded action, or `None` for a repair, which only restores a confirmed shape.
    const fn action(self) -> Option<GuardedAction> {
        match self {
            Self::Create => Some(GuardedAction::Create),
            Self::Replace => Some(GuardedAction::Replace),
            Self::Repair => None,
            Self::Destroy => Some(GuardedAction::Destroy),
            Self::Stop => Some(GuardedAction::Stop),
            Self::Start => Some(GuardedAction::Start),
            Self::Restart => Some(GuardedAction::Restart),
        }
    }
}

/// A plan violates a guardrail.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a guardrail of {scope} {violation}: {reason}")]
pub struct Breach {
    scope: String,
    violation: Forbidden,
    reason: String,
}

/// The forbidden part of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Forbidden {
    Action { action: GuardedAction, slot: String },
    TooMany { destroyed: usize, max: u32 },
}

impl fmt::Display for Forbidden {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Action { action, slot } => {
                write!(f, "denies `{}`, but this plan would {0} {slot}", action.as_str())
            }
            Self::TooMany { destroyed, max } => {
                write!(f, "sets max_destroy = {max}, but this plan destroys {destroyed}")
            }
        }
    }
}

/// The confirmation that guardrails require for a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Demanded {
    /// The kind of confirmation.
    pub demand: Demand,
    /// The name to type: the group's if only one group's guardrails require it, otherwise the
    /// run's.
    pub name: String,
    /// The distinct reasons, as written in the config file.
    pub reasons: BTreeSet<String>,
}

/// Checks `plan`, which leads from `base` to `target`, and returns the confirmation that it needs,
/// if any.
///
/// # Errors
///
/// Returns the first guardrail that forbids the plan.
pub fn judge(
    plan: &LifecyclePlan,
    base: &ClusterShape,
    target: &ClusterShape,
) -> Result<Option<Demanded>, Breach> {
    judge_with_deletions(plan, &[], base, target)
}

/// Like [`judge`], for a plan that also deletes the volumes `deleted`. A deletion counts as
/// `destroy` for the guardrails of the run, and of each group that mounts the volume.
///
/// # Errors
///
/// Returns the first guardrail that forbids the plan.
pub fn judge_with_deletions(
    plan: &LifecyclePlan,
    deleted: &[ResourceId],
    base: &ClusterShape,
    target: &ClusterShape,
) -> Result<Option<Demanded>, Breach> {
    let rails = || base.guardrails().iter().chain(target.guardrails());
    let mounts = |group: &GroupId, id: &ResourceId| {
        let mut specs = [base, target].into_iter().filter_map(|shape| shape.group(group));
        specs.any(|group| group.spec.resources().contains(id))
    };
    let deletion = |rail: &Guardrail| {
        deleted.iter().find(|id| rail.group.as_ref().is_none_or(|group| mounts(group, id)))
    };
    if let Some(breach) = rails().find_map(|rail| breach(rail, plan, deletion(rail))) {
        return Err(breach);
    }
    let touched = rails().filter(|rail| is_touched(rail, plan) || deletion(rail).is_some());
    Ok(demanded(&touched.collect::<Vec<_>>(), target))
}

/// An action that has no plan, such as a restore.
#[doc(hidden)]
pub struct Guarded {
    pub action: GuardedAction,
    /// The node or the data that it affects.
    pub subject: String,
    /// The groups whose guardrails apply, besides those of the run.
    pub groups: Vec<GroupId>,
}

/// Like [`judge`], for actions that have no plan.
#[doc(hidden)]
pub fn judge_actions(actions: &[Guarded], live: &ClusterShape) -> Result<Option<Demanded>, Breach> {
    let mut touched = Vec::new();
    for rail in live.guardrails() {
        for Guarded { action, subject, groups } in actions {
            if rail.group.as_ref().is_some_and(|group| !groups.contains(group)) {
                continue;
            }
            if rail.deny.contains(action) {
                let violation = Forbidden::Action { action: *action, slot: subject.clone() };
                return Err(Breach::of(rail, violation));
            }
            touched.push(rail);
        }
    }
    Ok(demanded(&touched, live))
}

/// The strictest confirmation that one of `touched` requires.
fn demanded(touched: &[&Guardrail], shape: &ClusterShape) -> Option<Demanded> {
    let demand = touched.iter().filter_map(|rail| rail.confirm).max()?;
    let strictest = touched.iter().filter(|rail| rail.confirm == Some(demand));
    let scope: BTreeSet<Option<&GroupId>> =
        strictest.map(|rail| rail.group.as_ref()).collect_tree();
    let name = match (scope.len(), scope.first()) {
        (1, Some(Some(group))) => group.to_string(),
        _ => shape.run.to_string(),
    };
    let asking = touched.iter().filter(|rail| rail.confirm.is_some());
    Some(Demanded { demand, name, reasons: asking.map(|rail| rail.reason.clone()).collect_tree() })
}

/// True if the plan removes or interrupts a node that the guardrail covers.
fn is_touched(rail: &Guardrail, plan: &LifecyclePlan) -> bool {
    let own = plan.changes.iter().filter(|change| rail.is_about(&change.slot.group));
    own.filter_map(|change| change.kind.action()).any(GuardedAction::takes)
}

fn breach(rail: &Guardrail, plan: &LifecyclePlan, deleted: Option<&ResourceId>) -> Option<Breach> {
    let own = || plan.changes.iter().filter(|change| rail.is_about(&change.slot.group));
    let denied = |change: &Change| change.kind.action().filter(|action| rail.deny.contains(action));
    let denied = own().find_map(|change| Some((denied(change)?, &change.slot)));
    let violation = if let Some((action, slot)) = denied {
        Forbidden::Action { action, slot: slot.to_string() }
    } else if let Some(id) = deleted.filter(|_| rail.deny.contains(&GuardedAction::Destroy)) {
        Forbidden::Action { action: GuardedAction::Destroy, slot: id.to_string() }
    } else {
        let max = rail.max_destroy?;
        let destroyed = own().filter(|change| change.kind == ChangeKind::Destroy).count();
        if destroyed <= max as usize {
            return None;
        }
        Forbidden::TooMany { destroyed, max }
    };
    Some(Breach::of(rail, violation))
}

impl Breach {
    fn of(rail: &Guardrail, violation: Forbidden) -> Self {
        let scope = rail.group.as_ref().map(|group| format!("group `{group}`"));
        let scope = scope.unwrap_or_else(|| "the run".to_owned());
        Self { scope, violation, reason: rail.reason.clone() }
    }
}
