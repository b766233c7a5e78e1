//! Summarises where a plan puts nodes, and which of them would fit nowhere.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    data::{has_data, has_slot_data, volume_elsewhere},
    eligibility::{is_misplaced, misplaced},
    placer::{Placer, Request},
};
use crate::{
    desired::{ClusterShape, Location, RunNodeGroupSpec},
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, GroupState, NodeRecord, NodeStage},
    redact::Redacted,
    resource::ResourceState,
};

/// The placement that a plan leads to. Groups without placement are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Forecast {
    /// The number of each group's nodes at each location after the plan.
    pub nodes: BTreeMap<GroupId, BTreeMap<Location, u32>>,
    /// The slots that get a new attempt, with its location.
    pub placed: Vec<(LogicalNodeId, Location)>,
    /// Those of `placed` that are not at that location yet.
    #[doc(hidden)]
    pub arriving: Vec<(LogicalNodeId, Location)>,
    /// The slots that move away from their data, with the location of that data.
    pub left_behind: Vec<(LogicalNodeId, Location)>,
    /// The groups that have nodes without a location after the plan.
    pub unplaced: Vec<Unplaced>,
}

/// The nodes of a group that would fit nowhere.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "the conditions are independent")]
pub struct Unplaced {
    /// The first of their slots.
    pub slot: LogicalNodeId,
    /// Their number.
    pub count: usize,
    /// What the first one waits for, as a phrase that starts with "a place".
    pub what: Redacted,
    /// True if the first one is the surge attempt of its slot.
    pub is_surge: bool,
    /// True if they mount a volume, and so cannot use another location.
    pub has_volume: bool,
    /// True if the plan causes this, and waiting would not end it.
    pub is_hopeless: bool,
    /// True if they have a machine, and wait for its GPUs.
    #[doc(hidden)]
    pub lacks_gpus: bool,
}

type Run<'a> = (&'a ClusterState, &'a ClusterShape);

impl Forecast {
    #[doc(hidden)]
    pub fn new(before: Run<'_>, (after, target): Run<'_>) -> Self {
        let (mut forecast, placer) = (Self::default(), Placer::new(after, target));
        for group in target.groups().filter(|group| placer.concerns(&group.group)) {
            let Some(state) = after.group(&group.group) else { continue };
            for record in state.records().filter(|record| !record.spec.awaits_place()) {
                forecast.add(record, before, target);
            }
            forecast.unplaced.extend(unplaced(group, state, &placer, before));
        }
        for group in target.groups().filter(|group| group.spec.shape.gpus.is_some()) {
            forecast.unplaced.extend(without_gpus(group, &placer, before.0));
        }
        forecast
    }

    fn add(&mut self, record: &NodeRecord, (observed, base): Run<'_>, target: &ClusterShape) {
        let (slot, Some(location)) = (&record.slot, record.spec.location()) else { return };
        let of_group = self.nodes.entry(slot.group.clone()).or_default();
        let nodes = of_group.entry(location.clone()).or_default();
        *nodes = nodes.saturating_add(1);
        let old = observed.record(slot);
        let stays = |old: &NodeRecord| match volume_elsewhere(target, &old.spec, old.spec.site()) {
            Some(_moving) => has_slot_data(base, old),
            None => has_data(base, old),
        };
        let data = old.filter(|old| stays(old)).and_then(|old| old.spec.location());
        self.left_behind.extend(data.filter(|at| *at != location).map(|at| (slot.clone(), at)));
        if old.is_none_or(|old| old.attempt != record.attempt || old.spec.awaits_place()) {
            let staying = old.filter(|old| !old.spec.awaits_place());
            if staying.is_none_or(|old| old.spec.location().as_ref() != Some(&location)) {
                self.arriving.push((slot.clone(), location.clone()));
            }
            self.placed.push((slot.clone(), location));
        }
    }
}

fn unplaced(
    group: &RunNodeGroupSpec,
    state: &GroupState,
    placer: &Placer<'_>,
    (observed, base): Run<'_>,
) -> Option<Unplaced> {
    let live = base.group(&group.group);
    let attempts = state.records().flat_map(|record| record.attempts());
    let mut stuck: Vec<_> = attempts.filter(|one| one.spec.awaits_place()).collect();
    stuck.extend(misplaced(placer.shape, group, state).filter(|record| record.second.is_none()));
    let first = *stuck.first()?;
    let (slot, follows) = (&first.slot, first.spec.awaits_place().then_some(first));
    let request = Request { slot, spec: &first.spec.declared(), revision: first.revision, follows };
    let answer = placer.place(request).err()?;
    // A node that was already without a place must not block other changes.
    let is_caused = |one: &&NodeRecord| {
        let Some((live, old)) = live.zip(observed.record(&one.slot)) else { return true };
        live.revision != group.revision
            || (is_misplaced(placer.shape, group, old) && !is_misplaced(base, live, old))
    };
    // Such nodes get their place when the volume is restored on another host.
    let has_lost_volume = first.spec.resources().iter().any(|id| {
        observed
            .resource(id)
            .is_some_and(|record| record.holds_data() && record.state == ResourceState::Lost)
    });
    Some(Unplaced {
        slot: slot.clone(),
        count: stuck.len(),
        what: answer.what,
        lacks_gpus: false,
        is_surge: state.record(slot.index).is_some_and(|it| it.attempt != first.attempt),
        has_volume: !first.spec.volume_mounts().is_empty(),
        is_hopeless: !answer.is_temporary && !has_lost_volume && stuck.iter().any(is_caused),
    })
}

/// The nodes of `group` that still wait for GPUs after a plan.
fn without_gpus(
    group: &RunNodeGroupSpec,
    placer: &Placer<'_>,
    before: &ClusterState,
) -> Option<Unplaced> {
    let state = placer.observed.group(&group.group)?;
    let is_new = |attempt: &NodeRecord| matches!(attempt.stage, NodeStage::New);
    let attempts = state.records().flat_map(|record| record.attempts());
    let stuck: Vec<_> = attempts
        .filter(|attempt| is_new(attempt) && !attempt.spec.awaits_place())
        .filter_map(|attempt| {
            Some((attempt, placer.assign_gpus(&attempt.slot, &attempt.spec).err()?))
        })
        .collect();
    let (first, what) = stuck.first()?;
    // A node that was waiting already must not block other changes.
    let is_caused = |slot| before.record(slot).is_none_or(|old| !old.attempts().any(is_new));
    Some(Unplaced {
        slot: first.slot.clone(),
        count: stuck.len(),
        what: what.clone(),
        lacks_gpus: true,
        is_surge: state.record(first.slot.index).is_some_and(|it| it.attempt != first.attempt),
        has_volume: false,
        is_hopeless: stuck.iter().any(|(attempt, _)| is_caused(&attempt.slot)),
    })
}
