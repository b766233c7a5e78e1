//! Rules for stop and restart requests.
//!
//! A stopped node keeps its lease and has no session. A restart keeps the lease too. Ready nodes
//! restart one at a time, and only while every other node of the group is ready. A restart waits
//! for the restarts and updates of the groups that it depends on.

use alloc::{boxed::Box, sync::Arc};

use super::{
    admission::occupied,
    decision::{Decision, GroupContext, wait},
    hooks,
    serving_count::to_serve,
};
use crate::{
    desired::{GroupKind, HookPoint, LogicalNodeSpec, RunNodeGroupSpec},
    effect::NodeManagerCommand,
    fold::Transition,
    id::Uuid,
    limits,
    observed::{DeleteReason, GroupState, NodeRecord, NodeStage, Remains},
    reconcile::{explain::reason::Rule, rollout::replace, wait::Obstacle},
    time::Millis,
};

/// True if the workload was started before the slot's latest restart request.
pub fn is_behind(record: &NodeRecord, spec: &RunNodeGroupSpec) -> bool {
    record.round < spec.power.round(record.slot.index)
}

/// Starts a new attempt for a job that is rerun, and for a completed service that is restarted or
/// may not complete.
///
/// The old attempt stays until a new one could start: dependencies must be met, and there must be
/// room.
pub(crate) fn runs_again(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &mut GroupContext<'_>,
) -> Option<Decision> {
    let again = match wanted.policy.kind {
        GroupKind::Service => {
            record.is_completed()
                && (is_behind(record, wanted) || !record.spec.may_complete(&wanted.policy))
        }
        GroupKind::Job => {
            let own = record.job().and_then(|job| job.run);
            let current = group.shape.origin().job_runs.get(&group.name);
            let is_of_other_run =
                own.zip(current).is_some_and(|(own, current)| !own.is_same(current));
            let ran = record.may_run()
                || record.is_completed()
                || record.hold.is_some()
                || is_of_other_run;
            ran && is_behind(record, wanted)
        }
    };
    let go = Decision::Move(Transition::BeginDelete(DeleteReason::Rerun));
    let stays = |group: &mut GroupContext<'_>| {
        let blocked = occupied(record, group).or_else(|| group.successor_blocked());
        blocked.or_else(|| group.changing_dependencies().map(Obstacle::from))
    };
    again.then(|| stays(group).map_or(go, |rule| wait(rule, None)))
}

/// Applies stop and restart requests. Returns `None` if the record has none outstanding.
pub(crate) fn powered(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
) -> Option<Decision> {
    let wanted = wanted.filter(|wanted| record.deletion.is_none() && !wanted.power.is_plain())?;
    let behind = is_behind(record, wanted);
    if behind && !record.stage.has_workload() {
        // The next start already satisfies the latest restart request.
        return Some(replace::retune(record, wanted, group));
    }
    if wanted.power.is_off(record.slot.index) {
        if record.may_run() && !group.dependents().is_empty() {
            return Some(wait(Rule::Dependents(Arc::clone(group.dependents())), None));
        }
        return stopping(record, group.shape.uuid);
    }
    if !behind || is_to_be_replaced(record, wanted, group) {
        return None;
    }
    if let Some(closed) = group.unmet_dependencies(record) {
        return Some(wait(closed, None));
    }
    // An outdated node waits for no update: its own comes later, and may be blocked for long.
    let delays = |rule: &Rule| {
        let are_updates =
            matches!(rule, Rule::Gate(all) if all.iter().all(|lack| lack.outdated > 0));
        !record.has_run_pre_stop() && (record.revision == wanted.revision || !are_updates)
    };
    if let Some(changing) = group.changing_dependencies().filter(delays) {
        return Some(wait(changing, None));
    }
    if record.is_ready() {
        let Some(left) = group.turns.checked_sub(1) else {
            let seen = group.observed.group(&group.name).map(AsRef::as_ref);
            let ready = seen.map_or(0, GroupState::ready);
            let want = seen.map_or(0, |seen| to_serve(seen, wanted, group.freeze));
            return Some(wait(Rule::Turn { ready, want }, None));
        };
        group.turns = left;
    }
    stop(record, group.shape.uuid)
}

/// True if a running update will replace the node, which makes a restart unnecessary.
fn is_to_be_replaced(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &mut GroupContext<'_>,
) -> bool {
    record.revision != wanted.revision
        && group.freeze.is_none()
        && occupied(record, group).or_else(|| group.successor_blocked()).is_none()
}

/// Finishes a stop that was cancelled after its pre-stop hook ran, because a hook cannot be undone.
/// A start follows.
pub(crate) fn finishes_stop(record: &NodeRecord) -> Option<Decision> {
    if record.has_run_pre_stop() { cancel(record) } else { None }
}

/// The next step for a node that should be stopped.
fn stopping(record: &NodeRecord, run: Uuid) -> Option<Decision> {
    match &record.stage {
        NodeStage::New | NodeStage::LeaseCreated { .. } | NodeStage::EndpointKnown { .. } => {
            hooks::due(record, HookPoint::PostStop, run).or_else(|| Some(wait(Rule::Off, None)))
        }
        NodeStage::Dormant { completed: Some(_), .. } => Some(Decision::Steady),
        NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { completed: None, .. } => stop(record, run),
        NodeStage::LeaseRequested | NodeStage::Failed { .. } | NodeStage::Destroyed { .. } => None,
    }
}

/// The next step that stops the workload. `None` if there is none, or if it has completed.
pub(crate) fn stop(record: &NodeRecord, run: Uuid) -> Option<Decision> {
    hooks::due(record, HookPoint::PreStop, run).or_else(|| cancel(record))
}

/// The command that stops the workload, if there is one.
pub(crate) fn cancel(record: &NodeRecord) -> Option<Decision> {
    let (lease, session, workload) = match &record.stage {
        NodeStage::BootstrapRunning { lease, session, .. }
        | NodeStage::SwactorJoined { lease, session, .. }
        | NodeStage::Failed { remains: Remains::Session { lease, session }, .. } => {
            (lease, session.id, &session.workload)
        }
        NodeStage::HandedOff { lease, member, .. }
        | NodeStage::Dormant { lease, member, completed: None, .. } => {
            (lease, member.session, &member.workload)
        }
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::Dormant { completed: Some(_), .. }
        | NodeStage::Failed { remains: Remains::Lease { .. } | Remains::Nothing, .. }
        | NodeStage::Destroyed { .. } => return None,
    };
    Some(Decision::Command(NodeManagerCommand::CancelBootstrap {
        lease: lease.clone(),
        session,
        workload: workload.clone(),
        grace: grace(record),
    }))
}

/// The file's default covers the data that it names. Only a provider finds the rest, such as an image's volumes.
fn grace(record: &NodeRecord) -> Millis {
    let is_default = record.policy.stop_grace == limits::STOP_GRACE_DEFAULT;
    if is_default && record.reported_data() && !record.spec.declares_data() {
        record.policy.stop_grace_with_data()
    } else {
        record.policy.stop_grace
    }
}

/// Gives a node that is to be replaced or removed the longer `stop_grace` of its group first.
pub(crate) fn lengthens_stop(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Decision> {
    let desired = group.desired?;
    let stays = record.revision == desired.revision && record.slot.index < desired.count;
    if desired.policy.stop_grace <= record.policy.stop_grace || stays || !record.may_run() {
        return None;
    }

    let mut policy = Arc::clone(&record.policy);
    Arc::make_mut(&mut policy).lengthen_stop(desired.policy.stop_grace);
    let spec = group.shape.stamp(desired, record.slot.clone(), record.born, record.attempt.ordinal);
    Some(Decision::Move(Transition::Retune(Box::new(LogicalNodeSpec { policy, ..spec }))))
}
