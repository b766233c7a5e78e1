//! Whether a group's gates are open, and whose end its own removal waits for: counts per group, never per slot.
//!
//! A revision that is new to its group may need what is new in those that it waits for, so for it only their nodes of
//! the wanted revision count. What has run before needs no more than it had, and is content with any.
//! A node of a service that is repaired has been let through before, and waits for no job again.

use alloc::sync::Arc;
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, GateCondition, Gates, GroupKind, RunNodeGroupSpec, Waiters},
    id::{GroupId, RevisionDigest},
    observed::{ClusterState, GroupState, NodeRecord},
};

/// What one group lacks before those that wait for it may go on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lack {
    /// Which group.
    pub group: GroupId,
    /// What is waited for.
    pub condition: GateCondition,
    /// How many of its nodes have come to it.
    pub have: u32,
    /// How many should.
    pub want: u32,
    /// How many of its slots are held.
    pub held: u32,
    /// How many of its slots are switched off.
    pub off: u32,
    /// How many of its nodes do not count because they are of another revision than the wanted one.
    #[serde(default)]
    pub outdated: u32,
}

/// How the gates of a group stand for its wanted revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Passage {
    /// Nothing is lacking.
    Open,
    /// Something is lacking, whichever revisions count.
    Closed,
    /// A group that is waited for has yet to come to its wanted revision, or an update waits for a job.
    Behind {
        /// True if the revision of who waits has passed before, and so may start beside any.
        passed: bool,
    },
}

impl Passage {
    /// How the gates of `spec` stand.
    pub(crate) fn of(
        observed: &ClusterState,
        desired: &ClusterShape,
        spec: &RunNodeGroupSpec,
    ) -> Self {
        // Nothing need be left of the old job, if there was one, while the nodes that ran without the new one are.
        let has_old = || {
            let seen = observed.group(&spec.group);
            spec.policy.kind == GroupKind::Service
                && seen.is_some_and(|seen| seen.outdated(spec.revision).0 > 0)
        };
        let behind = |lack: Lack| lack.outdated > 0 || (lack.is_of_job() && has_old());
        match lacking(observed, desired, spec, true).map(behind).max() {
            None => Self::Open,
            Some(false) => Self::Closed,
            Some(true) => Self::Behind { passed: has_passed(observed, spec) },
        }
    }

    /// True while the update of another group is waited for.
    pub(super) const fn is_behind(self) -> bool {
        matches!(self, Self::Behind { .. })
    }

    /// True if nothing of the wanted revision may start before the update of another group has come far enough.
    pub(super) const fn bars_new(self) -> bool {
        matches!(self, Self::Behind { passed: false })
    }

    /// True if a lost node comes back at the revision that it had. A job does not: nobody asked for the old one.
    pub(crate) fn keeps_old(self, spec: &RunNodeGroupSpec) -> bool {
        self.bars_new() && spec.policy.kind == GroupKind::Service
    }
}

impl Lack {
    /// True if the end of a job is waited for.
    pub(super) fn is_of_job(&self) -> bool {
        self.condition == GateCondition::Completed
    }
}

impl fmt::Display for Lack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { group, condition, have, want, held, off, outdated } = self;
        write!(f, "{group} ({have} of {want} {}", condition.as_str())?;
        if *outdated > 0 {
            write!(f, ", {outdated} of another revision")?;
        }
        if *held > 0 {
            write!(f, ", {held} held")?;
        }
        if *off > 0 {
            write!(f, ", {off} off")?;
        }
        f.write_str(")")
    }
}

/// What the groups that `spec` waits for lack at their wanted revisions; nothing once its gates are open.
///
/// A group that wants no nodes holds nobody back.
pub fn lacks(
    observed: &ClusterState,
    desired: &ClusterShape,
    spec: &RunNodeGroupSpec,
) -> Arc<[Lack]> {
    lacking(observed, desired, spec, true).collect()
}

/// The same one by one; unless `as_wanted`, nodes of any revision count.
pub(super) fn lacking(
    observed: &ClusterState,
    desired: &ClusterShape,
    spec: &RunNodeGroupSpec,
    as_wanted: bool,
) -> impl Iterator<Item = Lack> {
    let lack = move |(on, condition): (&GroupId, &GateCondition)| {
        let wanted = desired.group(on).filter(|wanted| wanted.count != 0)?;
        let seen = observed.group(on).map(AsRef::as_ref);
        let only = as_wanted.then_some(wanted.revision);
        let have = seen.map_or(0, |seen| {
            reached(seen, *condition, only).saturating_sub(surplus(seen, wanted, *condition, only))
        });
        (have < wanted.count).then(|| Lack {
            group: on.clone(),
            condition: *condition,
            have,
            want: wanted.count,
            held: seen.map_or(0, GroupState::held),
            off: wanted.power.off_count(wanted.count),
            outdated: seen.zip(only).map_or(0, |(seen, only)| seen.outdated(only).0),
        })
    };
    spec.policy.after.iter().filter_map(lack)
}

/// What holds nodes of a group back at present: nothing once its gates are open, or all that are to run do.
pub fn held_back(
    observed: &ClusterState,
    desired: &ClusterShape,
    spec: &RunNodeGroupSpec,
) -> Arc<[Lack]> {
    let started = observed.group(&spec.group).map_or(0, |seen| seen.started());
    if spec.policy.after.is_empty() || started >= spec.count_on() {
        return Arc::default();
    }
    lacking(observed, desired, spec, Passage::of(observed, desired, spec).bars_new()).collect()
}

/// True for a node of a service that follows a failed or lost one of its own revision and round.
pub(super) fn is_repair(record: &NodeRecord) -> bool {
    record.policy.kind == GroupKind::Service && record.backoff.failures > 0
}

/// How many nodes of a group have come to what a gate waits for: all, or `only` those of one revision.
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

/// How many of those are beyond the count: what is about to go opens no gate.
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

/// True if the wanted revision of a group was let through its gates before.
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

/// The groups that wait for `group` and of which something that is to go or to rest may still run: they end first (R168).
///
/// Who waits through a group of which nothing is to end, such as a completed job, is among them.
pub(super) fn dependents(
    observed: &ClusterState,
    desired: &ClusterShape,
    group: &GroupId,
) -> Arc<[GroupId]> {
    let gates =
        observed.groups().filter_map(|(name, seen)| Some((name, gates_of(desired, name, seen)?)));
    let waiters = Waiters::of(gates);
    let runs = |name: &GroupId| {
        let spec = desired.group(name);
        observed.group(name).is_some_and(|seen| {
            seen.runs_beyond(spec.map_or(0, |spec| spec.count))
                || spec.is_some_and(|spec| seen.runs_though_off(spec))
        })
    };
    // Groups whose declarations crossed while they were changed must not wait for each other.
    let one_way = |name: &&GroupId| waiters.nearest(name, |other| other == group).is_empty();
    waiters.nearest(group, runs).into_iter().filter(one_way).cloned().collect()
}

/// The gates of a group: as declared, or, where it is no longer, as its nodes were told.
fn gates_of<'a>(
    desired: &'a ClusterShape,
    group: &GroupId,
    seen: &'a GroupState,
) -> Option<&'a Gates> {
    match desired.group(group) {
        Some(spec) => Some(&spec.policy.after),
        None => seen.records().next().map(|record| &record.policy.after),
    }
}
