//! Summarises a plan per slot: the kind of change and a one-line reason.

use crate::{
    desired::{ClusterShape, ExpiryCause, RunNodeGroupSpec},
    effect::WorkloadState,
    id::{AttemptOrdinal, LogicalNodeId},
    job::keeps_result,
    observed::{AttemptSide, ClusterState, Freeze, NodeRecord, NodeStage},
    placement::is_misplaced,
};

/// The kind of change that a plan makes to a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChangeKind {
    /// A node is created in an empty slot.
    Create,
    /// A node is replaced by one of another revision or kind.
    Replace,
    /// A node that is still starting or has failed is brought to readiness.
    Repair,
    /// A node is destroyed.
    Destroy,
    /// A node's workload is stopped. The node keeps its lease.
    Stop,
    /// The workload of a stopped node is started.
    Start,
    /// A workload is restarted.
    Restart,
}

/// The change to one slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The kind of change.
    pub kind: ChangeKind,
    /// True if the node is currently ready.
    pub ready: bool,
    /// The reason, for display. It is not part of the plan hash.
    pub why: &'static str,
}

impl Change {
    const NOT_READY: &str = "not ready yet";
    const STILL_RUNNING: &str = "job is still running";

    /// True if a [`ChangeKind::Repair`] with the reason `why` only waits for a node that has not
    /// failed.
    pub fn only_awaits(why: &str) -> bool {
        [Self::NOT_READY, Self::STILL_RUNNING].contains(&why)
    }

    /// Corrects the change after the dry run showed that the node keeps its outdated revision.
    pub(super) fn keep_revision(&mut self, observed: &ClusterState, target: &ClusterShape) {
        let known = observed.record(&self.slot).zip(target.wanted(&self.slot));
        if let Some(what) = known.and_then(|(record, wanted)| same_revision(record, wanted)) {
            (self.kind, self.why) = at_old_revision(what);
        }
    }
}

/// The change that `target` implies for a slot, or `None` if the slot stays as it is.
pub(super) fn of_slot(
    slot: &LogicalNodeId,
    observed: &ClusterState,
    target: &ClusterShape,
) -> Option<Change> {
    let record = observed.record(slot).map(AsRef::as_ref);
    let ready = record.is_some_and(NodeRecord::is_ready);
    let (kind, why) = match (record, target.wanted(slot)) {
        (None, None) => return None,
        (record, Some(_)) if target.schedule(&slot.group).is_some() => {
            scheduled(slot, record, observed, target)?
        }
        (None, Some(wanted)) => unrecorded(slot, wanted, observed, target),
        (Some(record), None) if !record.attempts().any(NodeRecord::may_own) => {
            (ChangeKind::Destroy, "has no resources; only its record is removed")
        }
        (Some(_), None) if target.group(&slot.group).is_none() => {
            (ChangeKind::Destroy, "group removed from the configuration")
        }
        (Some(_), None) if target.origin().down => (ChangeKind::Destroy, "the run goes down"),
        (Some(_), None) if target.group(&slot.group).is_some_and(|group| group.count == 0) => {
            (ChangeKind::Destroy, why_empty(slot, target))
        }
        (Some(_), None) => (ChangeKind::Destroy, "group scaled down"),
        (Some(record), Some(_)) if keeps_result(record, target) => return None,
        (Some(record), Some(wanted)) => {
            let is_candidate =
                |second: &NodeRecord| second.is_live() && second.revision == wanted.revision;
            let frozen = match observed.freeze(&slot.group, wanted.revision) {
                None => false,
                // A candidate that has already started is still promoted.
                Some(Freeze::Paused) => !record.side(AttemptSide::Second).is_some_and(is_candidate),
                Some(Freeze::Stalled(_)) => true,
            };
            if frozen && record.revision != wanted.revision {
                at_old_revision(same_revision(record, wanted)?)
            } else if record.revision != wanted.revision && ends_pause(observed, wanted) {
                (ChangeKind::Replace, "configuration changed, which ends the pause")
            } else if record.revision == wanted.revision && is_misplaced(target, wanted, record) {
                (ChangeKind::Replace, "moves to another host or provider")
            } else {
                existing(record, wanted)?
            }
        }
    };
    Some(Change { slot: slot.clone(), kind, ready, why })
}

/// The change for a desired slot of a scheduled job.
fn scheduled(
    slot: &LogicalNodeId,
    record: Option<&NodeRecord>,
    observed: &ClusterState,
    target: &ClusterShape,
) -> Option<(ChangeKind, &'static str)> {
    let live = record.filter(|record| record.is_live());
    match (observed.open_run(target, &slot.group, slot.index), live) {
        (Some(run), None) => run.started.is_none().then_some((ChangeKind::Create, "runs now")),
        (Some(run), Some(record)) => (run.number != record.round)
            .then_some((ChangeKind::Restart, "its run is stopped, and a new one starts")),
        (None, Some(_)) if target.wanted(slot)?.power.is_off(slot.index) => {
            Some((ChangeKind::Stop, "its run is stopped"))
        }
        (None, Some(_)) => Some((ChangeKind::Destroy, "it has a node only during its runs")),
        (None, None) => None,
    }
}

/// The reason that the group of `slot` has a count of zero.
fn why_empty(slot: &LogicalNodeId, target: &ClusterShape) -> &'static str {
    match target.budget().expiry.groups.get(&slot.group).map(|expired| expired.cause) {
        Some(ExpiryCause::Ttl) => "its ttl ran out",
        Some(ExpiryCause::MaxTotal) => "the spend has reached budget.max_total",
        Some(_) | None => "group scaled to zero",
    }
}

/// The change for a slot without a record. Adopting a workload in order to stop it counts as a
/// stop, so that guardrails apply.
fn unrecorded(
    slot: &LogicalNodeId,
    wanted: &RunNodeGroupSpec,
    observed: &ClusterState,
    target: &ClusterShape,
) -> (ChangeKind, &'static str) {
    // Deriving the attempt id costs a hash, so do it only for groups with orphans.
    let group = observed.group(&slot.group).filter(|group| group.orphans().next().is_some());
    let own = group.and_then(|group| {
        let first = target.stamp(wanted, slot.clone(), target.generation, AttemptOrdinal::new(1));
        let mut providers = target.placement().providers_of(&slot.group, &first.spec).iter();
        providers.find_map(|provider| group.adoptable_orphan(provider, first.attempt.uuid))
    });
    match own.filter(|own| !own.is_other_than(wanted.revision)).map(|own| &own.workload) {
        None => (ChangeKind::Create, "does not exist yet"),
        Some(WorkloadState::Running { .. }) if wanted.power.is_off(slot.index) => {
            (ChangeKind::Stop, "already running; adopted and then stopped")
        }
        Some(_) => (ChangeKind::Create, "already exists and is adopted"),
    }
}

/// A pause applies to one update and does not carry over to the next.
fn ends_pause(observed: &ClusterState, wanted: &RunNodeGroupSpec) -> bool {
    let known = observed.rollout(&wanted.group);
    known.is_some_and(|known| known.paused && known.target != wanted.revision)
}

fn existing(record: &NodeRecord, wanted: &RunNodeGroupSpec) -> Option<(ChangeKind, &'static str)> {
    if record.revision != wanted.revision {
        return Some((ChangeKind::Replace, wanted.spec.difference_from(&record.spec)));
    }
    same_revision(record, wanted).or_else(|| abandoned_candidate(record, wanted))
}

/// Reports a candidate that is removed, as in a rollback, while the current node stays.
fn abandoned_candidate(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
) -> Option<(ChangeKind, &'static str)> {
    let second = record.side(AttemptSide::Second)?;
    let ends = second.deletion.is_none() && second.revision != wanted.revision;
    ends.then_some((ChangeKind::Repair, "kept; its surge replacement is removed"))
}

/// Rewords a change for a node that keeps its revision because its group's update cannot proceed.
const fn at_old_revision((kind, why): (ChangeKind, &'static str)) -> (ChangeKind, &'static str) {
    let why = match kind {
        ChangeKind::Repair => "repaired at its old revision, because the update cannot proceed",
        ChangeKind::Start => "started at its old revision, because the update cannot proceed",
        ChangeKind::Restart => "restarted at its old revision, because the update cannot proceed",
        ChangeKind::Create | ChangeKind::Replace | ChangeKind::Destroy | ChangeKind::Stop => why,
    };
    (kind, why)
}

fn same_revision(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
) -> Option<(ChangeKind, &'static str)> {
    let index = record.slot.index;
    if record.deletion.is_some() {
        return Some((ChangeKind::Repair, "terminating; recreated afterwards"));
    }
    if record.is_completed() && !wanted.spec.may_complete(&wanted.policy) {
        return Some((ChangeKind::Replace, "completed as a job, but is now a service"));
    }
    let behind = record.round < wanted.power.round(index);
    if wanted.power.is_off(index) {
        return record.may_run().then_some((ChangeKind::Stop, "stop requested"));
    }
    if behind && record.is_completed() {
        return Some((ChangeKind::Restart, "job rerun requested"));
    }
    if behind && record.stage.has_workload() {
        return Some((ChangeKind::Restart, "restart requested"));
    }
    if record.is_stopping() {
        return Some((ChangeKind::Start, "stopping; started again afterwards"));
    }
    if record.is_working() {
        return Some((ChangeKind::Repair, Change::STILL_RUNNING));
    }
    if record.is_ready() {
        return None;
    }
    let is_stopped = matches!(record.stage, NodeStage::EndpointKnown { .. });
    if is_stopped && record.next_session.get() > 1 && record.hold.is_none() {
        return Some((ChangeKind::Start, "start requested"));
    }
    Some(match record.stage {
        NodeStage::Failed { .. } | NodeStage::Destroyed { .. } => {
            (ChangeKind::Repair, "failed or no longer exists")
        }
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. } => (ChangeKind::Repair, Change::NOT_READY),
    })
}
