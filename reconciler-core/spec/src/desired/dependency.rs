//! Declares and validates dependencies (gates) between groups.
//!
//! A node gets no lease and does not start until its group's gates are open. `reconcile` decides
//! when they are.

use alloc::{collections::BTreeMap, string::String, sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use super::{GroupKind, RunNodeGroupSpec};
use crate::{id::GroupId, util::tree::CollectTree as _};

/// The state that a group must reach before the groups that depend on it proceed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GateCondition {
    /// The workload of every node is running or has completed.
    Started,
    /// Every node is ready.
    Ready,
    /// The workload of every node has exited successfully. Only a job can reach this state.
    Completed,
}

impl GateCondition {
    /// Every condition, weakest first.
    pub const ALL: [Self; 3] = [Self::Started, Self::Ready, Self::Completed];

    /// The name in the config file.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Started => "started",
            Self::Ready => "ready",
            Self::Completed => "completed",
        }
    }
}

/// The dependencies of one group: the condition that each named group must reach.
pub type Gates = BTreeMap<GroupId, GateCondition>;

/// The dependencies between groups are invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GateError {
    /// A group depends on one that is not declared.
    #[error("group `{group}` depends on `{on}`, which is not declared")]
    Unknown {
        /// The dependent group.
        group: GroupId,
        /// The group that it depends on.
        on: GroupId,
    },
    /// A group depends on itself.
    #[error("group `{0}` depends on itself")]
    Itself(GroupId),
    /// The dependencies form a cycle.
    #[error("the groups have a dependency cycle: {}", cycle_text(.0))]
    Cycle(Vec<GroupId>),
    /// A group waits for a service to complete, which never happens.
    #[error("group `{group}` waits for `{on}` to complete, but only a job can complete")]
    NoJob {
        /// The dependent group.
        group: GroupId,
        /// The service that it depends on.
        on: GroupId,
    },
}

/// Formats a cycle as `a -> b -> a`.
fn cycle_text(groups: &[GroupId]) -> String {
    let mut text = String::new();
    for group in groups.iter().chain(groups.first()) {
        if !text.is_empty() {
            text.push_str(" -> ");
        }
        text.push_str(group.as_str());
    }
    text
}

/// Validates the dependencies of all groups.
///
/// # Errors
///
/// Names the first group, in name order, whose dependencies can never be met.
pub(super) fn check(groups: &BTreeMap<GroupId, Arc<RunNodeGroupSpec>>) -> Result<(), GateError> {
    for (name, spec) in groups {
        for (on, condition) in &spec.policy.after {
            if on == name {
                return Err(GateError::Itself(name.clone()));
            }
            let (group, on) = (name.clone(), on.clone());
            let Some(wanted) = groups.get(&on) else {
                return Err(GateError::Unknown { group, on });
            };
            if *condition == GateCondition::Completed && wanted.policy.kind != GroupKind::Job {
                return Err(GateError::NoJob { group, on });
            }
        }
    }
    let after = groups.iter().map(|(name, spec)| (name, spec.policy.after.keys()));
    find_cycle(after).map_or(Ok(()), |cycle| Err(GateError::Cycle(cycle)))
}

/// Finds a dependency cycle, if there is one.
///
/// Each returned group depends on the next, and the list starts with the first by name. Groups that
/// are not keys of `after` are taken to have no dependencies.
pub fn find_cycle<'a, I>(after: impl IntoIterator<Item = (&'a GroupId, I)>) -> Option<Vec<GroupId>>
where
    I: IntoIterator<Item = &'a GroupId>,
{
    let after: BTreeMap<&GroupId, Vec<&GroupId>> =
        after.into_iter().map(|(name, on)| (name, on.into_iter().collect())).collect_tree();
    let mut open: BTreeMap<&GroupId, usize> = BTreeMap::new();
    let mut dependents: BTreeMap<&GroupId, Vec<&GroupId>> = BTreeMap::new();
    for (name, on) in &after {
        let known = on.iter().filter(|on| after.contains_key(*on));
        open.insert(name, known.clone().count());
        known.for_each(|on| dependents.entry(on).or_default().push(name));
    }
    let mut free: Vec<&GroupId> =
        open.iter().filter(|(_, n)| **n == 0).map(|(name, _)| *name).collect();
    while let Some(name) = free.pop() {
        open.remove(name);
        for waits in dependents.get(name).into_iter().flatten() {
            let Some(n) = open.get_mut(*waits) else { continue };
            *n = n.saturating_sub(1);
            if *n == 0 {
                free.push(waits);
            }
        }
    }
    // Every remaining group depends on another remaining one, so following them leads to a cycle.
    let mut path: Vec<&GroupId> = open.keys().next().copied().into_iter().collect();
    while let Some(last) = path.last() {
        let next = after.get(last)?.iter().find(|on| open.contains_key(**on))?;
        if let Some(start) = path.iter().position(|seen| seen == next) {
            let cycle = path.get(start..).unwrap_or_default();
            let first = cycle.iter().enumerate().min_by_key(|(_, name)| **name);
            let first = first.map_or(0, |(at, _)| at);
            let (head, tail) = cycle.split_at_checked(first)?;
            return Some(tail.iter().chain(head).map(|name| GroupId::clone(name)).collect());
        }
        path.push(next);
    }
    None
}
