//! Gives each new attempt its location, and checks that location again before the lease is created.

use alloc::{boxed::Box, sync::Arc};

use super::decision::{Decision, GroupContext, wait};
use crate::{
    desired::{GroupKind, LogicalNodeSpec, NodeSpec, RunNodeGroupSpec},
    effect::NodeManagerCommand,
    fold::Transition,
    id::LogicalNodeId,
    observed::{DeleteReason, NodeRecord, NodeStage},
    placement::Request,
    reconcile::wait::{PlaceWait, Wait},
};

/// The group to stamp the first attempt of a slot from.
#[inline]
pub(super) fn first(
    index: u32,
    wanted: &Arc<RunNodeGroupSpec>,
    group: &GroupContext<'_>,
) -> Arc<RunNodeGroupSpec> {
    let placed =
        group.placer.and_then(|it| it.start(&LogicalNodeId::new(group.name.clone(), index)));
    placed.unwrap_or_else(|| Arc::clone(wanted))
}

/// Places a later attempt of a slot. It takes over the room of the destroyed one that it `follows`.
pub(crate) fn attempt(
    new: LogicalNodeSpec,
    follows: Option<&NodeRecord>,
    group: &GroupContext<'_>,
) -> LogicalNodeSpec {
    let is_placed = |_: &_| group.shape.placement().places(&group.name, &new.spec);
    let Some(placer) = group.placer.filter(is_placed) else { return new };
    let request = Request { slot: &new.slot, spec: &new.spec, revision: new.revision, follows };
    let spec = placer.place(request).unwrap_or_else(|answer| answer.spec);
    LogicalNodeSpec { spec, ..new }
}

/// Decides a new attempt that has no location, or cannot use the one that it has.
pub(super) fn before_create(record: &NodeRecord, group: &GroupContext<'_>) -> Option<Decision> {
    let is_new = matches!(record.stage, NodeStage::New) && record.deletion.is_none();
    let placer = group.placer.filter(|_| is_new)?;
    let current = group.desired.filter(|wanted| wanted.revision == record.revision);
    let declared = current.map_or_else(|| record.spec.declared(), |it| Arc::clone(&it.spec));
    let (slot, revision, here) = (&record.slot, record.revision, record.spec.location());
    if record.spec.awaits_place() || !placer.is_open(record, &declared) {
        let request = Request { slot, spec: &declared, revision, follows: Some(record) };
        let spec = match placer.place(request) {
            Ok(spec) => spec,
            Err(answer) => return Some(wait(Wait::Place(PlaceWait::NoFit(answer.what)), None)),
        };
        if record.spec.awaits_place() {
            return Some(assign(record, spec));
        }
        // Its provider may know this attempt already, so another location needs another attempt.
        if spec.location() != here {
            return Some(Decision::Move(Transition::BeginDelete(DeleteReason::Replaced)));
        }
    }
    let here = here.filter(|here| placer.is_crowded(here))?;
    Some(wait(Wait::Place(PlaceWait::Crowded(here)), None))
}

/// Returns `step`, unless it requests the lease of an attempt that must first get its GPUs.
#[cold]
pub(super) fn with_gpus(step: Decision, record: &NodeRecord, group: &GroupContext<'_>) -> Decision {
    if !matches!(step, Decision::Command(NodeManagerCommand::CreateLease(_))) {
        return step;
    }
    match group.gpus.assign_gpus(&record.slot, &record.spec) {
        Ok(devices) if devices.is_empty() => step,
        Ok(devices) => assign(record, Arc::new(NodeSpec::clone(&record.spec).with_gpus(&devices))),
        Err(_) if finds_gpus_elsewhere(record, group) => {
            Decision::Move(Transition::BeginDelete(DeleteReason::Replaced))
        }
        Err(what) => wait(Wait::Place(PlaceWait::NoFit(what)), None),
    }
}

/// A trial was placed before anybody knew which of the others would end first.
fn finds_gpus_elsewhere(record: &NodeRecord, group: &GroupContext<'_>) -> bool {
    let Some(placer) = group.placer else { return false };
    let Some(wanted) = group.desired.filter(|wanted| wanted.revision == record.revision) else {
        return false;
    };
    wanted.policy.kind == GroupKind::Job
        && !record.spec.is_together()
        && placer.reserve_gpus_elsewhere(record, &wanted.spec)
}

/// Gives `spec` to an attempt that has no lease yet.
fn assign(record: &NodeRecord, spec: Arc<NodeSpec>) -> Decision {
    let NodeRecord { attempt, born, round, revision, .. } = *record;
    let (slot, policy) = (record.slot.clone(), Arc::clone(&record.policy));
    let assigned = LogicalNodeSpec { slot, attempt, born, spec, policy, revision, round };
    Decision::Move(Transition::Retune(Box::new(assigned)))
}
