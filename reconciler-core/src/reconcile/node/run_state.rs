//! What operators asked of a slot's workload: to rest, or to begin anew in its turn.
//!
//! A node that rests keeps its lease and has no session. One that begins anew keeps its lease as well; of those that
//! serve, one at a time does so, and only while every other one of its group serves.

use alloc::sync::Arc;

use super::{
    admission::occupied,
    decision::{Decision, GroupContext, wait},
    hooks,
    serving_count::to_serve,
};
use crate::{
    desired::{GroupKind, HookPoint, RunNodeGroupSpec},
    effect::NodeManagerCommand,
    fold::Transition,
    id::Uuid,
    observed::{DeleteReason, GroupState, NodeRecord, NodeStage, Remains},
    reconcile::{explain::reason::Rule, rollout::replace},
};

/// True if the workload of a record was started before its slot was last asked to begin anew.
pub(crate) fn is_behind(record: &NodeRecord, spec: &RunNodeGroupSpec) -> bool {
    record.round < spec.power.round(record.slot.index)
}

/// A job that is to run again, and a workload that ended and is to serve now, do so as a fresh attempt.
///
/// What could not start again yet is not ended either: a closed gate is waited for first, and a place of its own.
pub(crate) fn runs_again(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &mut GroupContext<'_>,
) -> Option<Decision> {
    let again = match wanted.policy.kind {
        GroupKind::Service => record.is_completed(),
        GroupKind::Job => {
            let ran = record.may_run() || record.is_completed() || record.hold.is_some();
            ran && is_behind(record, wanted)
        }
    };
    let go = Decision::Move(Transition::BeginDelete(DeleteReason::Rerun));
    let stays =
        |group: &mut GroupContext<'_>| occupied(record, group).or_else(|| group.unfollowed());
    again.then(|| stays(group).map_or(go, |rung| wait(rung, None)))
}

/// What power has a record do; nothing where it is on and of the present round.
pub(crate) fn powered(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &mut GroupContext<'_>,
) -> Option<Decision> {
    let wanted = wanted.filter(|wanted| record.deletion.is_none() && !wanted.power.is_plain())?;
    let behind = is_behind(record, wanted);
    if behind && !record.stage.has_workload() {
        // Whatever is started from now on is of the present round.
        return Some(replace::retune(record, wanted, group));
    }
    if wanted.power.is_off(record.slot.index) {
        if record.may_run() && !group.dependents().is_empty() {
            return Some(wait(Rule::Dependents(Arc::clone(group.dependents())), None));
        }
        return resting(record, group.shape.uuid);
    }
    if !behind || is_to_be_replaced(record, wanted, group) {
        return None;
    }
    if let Some(closed) = group.closed_to(record) {
        return Some(wait(closed, None));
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

/// True if an update that moves is to replace the node: its successor is its new beginning (R169).
fn is_to_be_replaced(
    record: &NodeRecord,
    wanted: &RunNodeGroupSpec,
    group: &mut GroupContext<'_>,
) -> bool {
    record.revision != wanted.revision
        && group.freeze.is_none()
        && occupied(record, group).or_else(|| group.unfollowed()).is_none()
}

/// A stop that is called off behind its hook goes on, and a start follows: nothing undoes what the hook did (R138).
pub(crate) fn finishes_stop(record: &NodeRecord) -> Option<Decision> {
    if record.is_told_to_stop() { cancel(record) } else { None }
}

/// One step towards rest.
fn resting(record: &NodeRecord, run: Uuid) -> Option<Decision> {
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

/// One step that ends a session and its workload; nothing where there is none, or it ended well.
pub(crate) fn stop(record: &NodeRecord, run: Uuid) -> Option<Decision> {
    hooks::due(record, HookPoint::PreStop, run).or_else(|| cancel(record))
}

fn cancel(record: &NodeRecord) -> Option<Decision> {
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
        grace: record.policy.stop_grace,
    }))
}
