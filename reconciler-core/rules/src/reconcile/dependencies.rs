//! Checks whether a group's dependencies (`after`) are met, and which dependents must stop before
//! it does. The checks use per-group counts and never walk all slots.
//!
//! A new revision may rely on new behaviour of its dependencies, so for it only their nodes at the
//! desired revision count. A revision that has run before accepts nodes of any revision. A service
//! node that is being repaired does not wait for jobs again, and a group that was rolled back does
//! not wait for a job of the later release that has failed. Neither does a scheduled job that still
//! runs its earlier code.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};
use core::fmt;

use serde::{Deserialize, Serialize};

use super::rollout::neighbours::switch_together;
use crate::{
    desired::{ClusterShape, Dependents, GateCondition, Gates, GroupKind, RunNodeGroupSpec},
    id::{GroupId, RevisionDigest},
    observed::{ClusterState, GroupState, NodeRecord},
    reconcile::deploy_jobs::stand_in,
};

/// An unmet dependency.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lack {
    /// The group that is depended on.
    pub group: GroupId,
    /// The required condition.
    pub condition: GateCondition,
    /// The number of its nodes that meet the condition.
    pub have: u32,
    /// The number of its nodes that must meet it.
    pub want: u32,
    /// The number of its slots that are held.
    pub held: u32,
    /// The number of its slots that are stopped.
    pub off: u32,
    /// The number of its nodes that do not count because their revision is outdated.
    #[serde(default)]
    pub outdated: u32,
}

/// The state of a group's dependencies, as seen by its desired revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum DependencyStatus {
    /// All dependencies are met.
    Open,
    /// A dependency is unmet, regardless of revisions.
    Closed,
    /// A dependency has not reached its own desired revision yet, or an update waits for a job.
    Behind {
        /// True if the dependent's revision has run before, and so accepts any revision.
        passed: bool,
    },
}

impl DependencyStatus {
    /// The state of the dependencies of `spec`.
    pub fn of(observed: &ClusterState, desired: &ClusterShape, spec: &RunNodeGroupSpec) -> Self {
        // A previous job may have left no record, so check the dependent's own nodes instead.
        let has_old = || {
            let seen = observed.group(&spec.group);
            spec.policy.kind == GroupKind::Service
                && seen.is_some_and(|seen| seen.outdated(spec.revision).0 > 0)
        };
        let behind = |lack: Lack| lack.outdated > 0 || (lack.is_of_job() && has_old());
        match unmet(observed, desired, spec, true).map(behind).max() {
            None => Self::Open,
            Some(false) => Self::Closed,
            Some(true) => Self::Behind { passed: has_passed(observed, spec) },
        }
    }

    /// True while the group waits for another group's update.
    pub(super) const fn is_behind(self) -> bool {
        matches!(self, Self::Behind { .. })
    }

    /// True if no node of the desired revision may start until another group's update progresses.
    pub(super) const fn blocks_new_revision(self) -> bool {
        matches!(self, Self::Behind { passed: false })
    }

    /// True if a lost node is recreated at its old revision. A job is not, because that would rerun
    /// the old job.
    pub fn keeps_old(self, spec: &RunNodeGroupSpec) -> bool {
        self.blocks_new_revision() && spec.policy.kind == GroupKind::Service
    }
}

impl Lack {
    /// True if the condition is the completion of a job.
    pub(super) fn is_of_job(&self) -> bool {
        self.condition == GateCondition::Completed
    }
}

impl fmt::Display for Lack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { group, condition, have, want, held, off, outdated } = self;
        write!(f, "{group} ({have} of {want} {}", condition.as_str())?;
        if *outdated > 0 {
            write!(f, ", {outdated} outdated")?;
        }
        if *held > 0 {
            write!(f, ", {held} held")?;
        }
        if *off > 0 {
            write!(f, ", {off} stopped")?;
        }
        f.write_str(")")
    }
}

/// The unmet dependencies of `spec`, counting only nodes at their desired revision.
///
/// A dependency on a group with a count of zero is always met.
pub fn lacks(
    observed: &ClusterState,
    desired: &ClusterShape,
    spec: &RunNodeGroupSpec,
) -> Arc<[Lack]> {
    unmet(observed, desired, spec, true).collect()
}

/// Iterates over the unmet dependencies. Unless `desired_only`, nodes of any revision count.
pub fn unmet(
    observed: &ClusterState,
    desired: &ClusterShape,
    spec: &RunNodeGroupSpec,
    desired_only: bool,
) -> impl Iterator<Item = Lack> {
    let lack = move |(on, condition): (&GroupId, &GateCondition)| {
        let wanted = desired.group(on).filter(|wanted| wanted.count != 0)?;
        let seen = observed.group(on).map(AsRef::as_ref);
        // Its own dependencies, such as a migration, still come first.
        let is_paired = || {
            seen.is_some_and(|seen| seen.outdated(wanted.revision).0 > 0)
                && switch_together(desired, &spec.group, on)
                && lacks(observed, desired, wanted).is_empty()
        };
        let only = (desired_only && !is_paired()).then_some(wanted.revision);
        let have = seen.map_or(0, |seen| {
            reached(seen, *condition, only).saturating_sub(surplus(seen, wanted, *condition, only))
        });
        let held = seen.map_or(0, GroupState::held);
        let is_excused = || {
            let went_back = || desired.origin().releases.went_back_without(&spec.group, on);
            let runs_old_code = || stand_in(observed, desired, &spec.group).is_some();
            *condition == GateCondition::Completed && held > 0 && (went_back() || runs_old_code())
        };
        (have < wanted.count && !is_excused()).then(|| Lack {
            group: on.clone(),
            condition: *condition,
            have,
            want: wanted.count,
            held,
            off: wanted.power.off_count(wanted.count),
            outdated: seen.zip(only).map_or(0, |(seen, only)| seen.outdated(only).0),
        })
    };
    spec.policy.after.iter().filter_map(lack)
}

/// The unmet dependencies that currently keep nodes of a group from starting. Empty if all nodes
/// that should run have started.
pub fn held_back(
    observed: &ClusterState,
    desired: &ClusterShape,
    spec: &RunNodeGroupSpec,
) -> Arc<[Lack]> {
    let started = observed.group(&spec.group).map_or(0, |seen| seen.started());
    if spec.policy.after.is_empty() || started >= spec.count_on() {
        return Arc::default();
    }
    unmet(
        observed,
        desired,
        spec,
        DependencyStatus::of(observed, desired, spec).blocks_new_revision(),
    )
    .collect()
}

/// The direct and indirect dependencies of `spec` that are being restarted or updated. A restart of
/// `spec` waits for them, so that its nodes find the new ones.
///
/// A dependency that needs an operator delays nothing.
pub(super) fn changing(
    observed: &ClusterState,
    desired: &ClusterShape,
    spec: &RunNodeGroupSpec,
) -> Arc<[Lack]> {
    let (mut open, mut seen): (Vec<_>, _) = (spec.policy.after.iter().collect(), BTreeSet::new());
    let mut lacks = Vec::new();
    while let Some((name, condition)) = open.pop() {
        let Some(wanted) = desired.group(name).filter(|_| seen.insert(name)) else { continue };
        open.extend(&wanted.policy.after);
        let Some(seen) = observed.group(name).filter(|_| wanted.count_on() > 0) else { continue };
        if seen.hold().is_some()
            || seen.held() > 0
            || observed.freeze(name, wanted.revision).is_some()
        {
            continue;
        }
        // The gate of a direct dependency already covers the time until it has started again.
        let is_indirect = !spec.policy.after.contains_key(name);
        let is_starting = is_indirect
            && seen.failing() == 0
            && reached(seen, *condition, None) < wanted.count_on();
        let (outdated, _) = seen.outdated(wanted.revision);
        if is_starting || outdated > 0 || seen.seconds() > 0 || seen.is_behind(&wanted.power) {
            let (group, condition, want) = (name.clone(), *condition, wanted.count);
            lacks.push(Lack { group, condition, have: 0, want, held: 0, off: 0, outdated });
        }
    }
    lacks.into()
}

/// True for a service node that replaces a failed or lost one of the same revision and round.
pub(super) fn is_repair(record: &NodeRecord) -> bool {
    record.policy.kind == GroupKind::Service && record.backoff.failures > 0
}

/// The number of nodes that meet `condition`, optionally `only` those of one revision.
fn reached(seen: &GroupState, condition: GateCondition, only: Option<RevisionDigest>) -> u32 {
    match (condition, only) {
        (GateCondition::Started, None) => seen.started(),
        (GateCondition::Started, Some(only)) => seen.started_at(only),
        (GateCondition::Ready, None) => seen.ready(),
        (GateCondition::Ready, Some(only)) => seen.ready_at(only),
        (GateCondition::Completed, None) => seen.completed(),
        (GateCondition::Completed, Some(only)) => seen.completed_at(only),
    }
}

/// The number of such nodes beyond the count. They are about to be removed, so they satisfy no
/// dependency.
fn surplus(
    seen: &GroupState,
    wanted: &RunNodeGroupSpec,
    condition: GateCondition,
    only: Option<RevisionDigest>,
) -> u32 {
    let there = seen.records_from(wanted.count).filter(|record| match condition {
        GateCondition::Started => record.is_started(),
        GateCondition::Ready => record.is_ready(),
        GateCondition::Completed => record.is_completed(),
    });
    let counted = there.filter(|record| only.is_none_or(|only| record.revision == only));
    u32::try_from(counted.count()).unwrap_or(u32::MAX)
}

/// True if the group's desired revision has got past its dependencies before.
fn has_passed(observed: &ClusterState, spec: &RunNodeGroupSpec) -> bool {
    let Some(seen) = observed.group(&spec.group) else { return false };
    let (update, wanted) = (observed.rollout(&spec.group), spec.revision);
    if update.is_none() && seen.outdated(wanted).0 == 0 {
        return seen.records().any(|record| record.begun.is_some());
    }
    let served = update.is_some_and(|update| {
        let before = update.prior.as_ref().is_some_and(|prior| prior.revision == wanted);
        before || (update.target == wanted && (update.reverts || update.done > 0))
    });
    served || seen.ready_at(wanted) > 0
}

/// The dependents of `group` that still run a node which is to be removed or stopped. They must
/// stop first.
///
/// This includes indirect dependents behind a group with nothing to stop, such as a completed job.
pub(super) fn dependents(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
) -> Arc<[GroupId]> {
    let gates =
        observed.groups().filter_map(|(name, seen)| Some((name, gates_of(desired, name, seen)?)));
    let waiters = Dependents::of(gates);
    // An expired group does not wait for a dependent that may never stop.
    let is_expired = desired.budget().expiry.groups.contains_key(group);
    let runs = |name: &GroupId| {
        let spec = desired.group(name);
        let is_stuck = |seen: &GroupState| seen.held() > 0 || seen.hold().is_some();
        observed.group(name).filter(|seen| !is_expired || !is_stuck(seen)).is_some_and(|seen| {
            seen.runs_beyond(spec.map_or(0, |spec| spec.count))
                || spec.is_some_and(|spec| seen.runs_though_off(spec))
        })
    };
    // While a dependency is being reversed, the two groups must not wait for each other.
    let one_way = |name: &&GroupId| waiters.nearest(name, |other| other == group).is_empty();
    waiters.nearest(group, runs).into_iter().filter(one_way).cloned().collect()
}

/// The declared dependencies of a group or, if it was removed, those recorded on its nodes.
pub(super) fn gates_of<'a>(
    desired: &'a ClusterShape,
    group: &GroupId,
    seen: &'a GroupState,
) -> Option<&'a Gates> {
    match desired.group(group) {
        Some(spec) => Some(&spec.policy.after),
        None => seen.records().next().map(|record| &record.policy.after),
    }
}

/// A group on hold that keeps the nodes of `group` from starting, directly or through others.
pub fn held_dependency(
    observed: &ClusterState,
    live: &ClusterShape,
    group: &GroupId,
) -> Option<GroupId> {
    let mut open = Vec::from([live.group(group)?]);
    let mut seen = BTreeSet::new();
    while let Some(waiting) = open.pop() {
        for lack in &*lacks(observed, live, waiting) {
            let has_hold = observed.group(&lack.group).is_some_and(|seen| seen.hold().is_some());
            if lack.held > 0 || has_hold {
                return Some(lack.group.clone());
            }
            if seen.insert(lack.group.clone()) {
                open.extend(live.group(&lack.group));
            }
        }
    }
    None
}
