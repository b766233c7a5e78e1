//! Parks slots that wait for other slots. They stay off the worklist, so that a pass checks the
//! condition once per group instead of once per slot.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::{
    dependencies,
    dependencies::{DependencyStatus, Lack},
    explain::reason::Rule,
    node::{run_state, serving_count},
};
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, GroupState, Slots},
};

/// The condition that a parked slot waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Parking {
    /// Its group's dependencies, none of them an unfinished job. A repair does not wait for jobs.
    Gate,
    /// All of its group's dependencies, including the completion of a job.
    Job,
    /// The update of a group that it depends on.
    Update,
    /// Its group's dependents to stop.
    Dependents,
    /// Its turn to restart.
    Turn,
}

impl Parking {
    /// The condition to park a slot on while `rule` applies, if any.
    pub(super) fn of(rule: &Rule) -> Option<Self> {
        if let Rule::Gate(lacks) = rule {
            let behind = lacks.iter().any(|lack| lack.outdated > 0);
            let gate = if lacks.iter().any(Lack::is_of_job) { Self::Job } else { Self::Gate };
            return Some(if behind { Self::Update } else { gate });
        }
        if matches!(rule, Rule::Dependents(_)) {
            return Some(Self::Dependents);
        }
        if matches!(rule, Rule::Turn { .. }) { Some(Self::Turn) } else { None }
    }
}

/// The parked slots of each group.
#[derive(Clone, Debug, Default)]
pub struct Parked {
    groups: BTreeMap<(GroupId, Parking), BTreeSet<u32>>,
    /// The dependency status of each updating group with dependencies, as of its last pass.
    updates: BTreeMap<GroupId, DependencyStatus>,
}

impl Parked {
    /// Parks the slots that a pass reported as waiting, and empties `found`.
    pub fn park(&mut self, found: &mut Vec<(LogicalNodeId, Parking)>) {
        for (slot, parking) in found.drain(..) {
            self.groups.entry((slot.group, parking)).or_default().insert(slot.index);
        }
    }

    /// Moves the slots whose condition is met into `slots`, to be decided in this pass. Slots that
    /// are already in `slots` are unparked too.
    pub fn release(&mut self, observed: &ClusterState, desired: &ClusterShape, slots: &mut Slots) {
        self.follow_updates(observed, desired, slots);
        if self.groups.is_empty() {
            return;
        }
        for ((group, parking), parked) in &mut self.groups {
            for index in slots.of(group) {
                parked.remove(&index);
            }
            let slot = |index| LogicalNodeId::new(group.clone(), index);
            let spec = desired.group(group);
            let free = match parking {
                Parking::Gate => spec.is_none_or(|spec| {
                    dependencies::unmet(observed, desired, spec, false).all(|lack| lack.is_of_job())
                }),
                Parking::Job => spec.is_none_or(|spec| {
                    dependencies::unmet(observed, desired, spec, false).next().is_none()
                }),
                Parking::Update => spec
                    .is_none_or(|spec| !DependencyStatus::of(observed, desired, spec).is_behind()),
                Parking::Dependents => {
                    dependencies::dependents(observed, desired, group).is_empty()
                }
                Parking::Turn => {
                    let seen = observed.group(group).map(AsRef::as_ref);
                    let freeze = spec.and_then(|spec| observed.freeze(group, spec.revision));
                    if serving_count::turns(seen, spec.map(AsRef::as_ref), freeze) > 0 {
                        slots.extend(next_in_turn(parked, seen, spec).into_iter().map(slot));
                    }
                    spec.is_none()
                }
            };
            if free {
                slots.extend(core::mem::take(parked).into_iter().map(slot));
            }
        }
        self.groups.retain(|_, parked| !parked.is_empty());
    }

    /// Adds all slots of an updating group whose dependency status changed. The status affects the
    /// update's deadline and every node to be replaced, whatever else that node waits for.
    fn follow_updates(
        &mut self,
        observed: &ClusterState,
        desired: &ClusterShape,
        slots: &mut Slots,
    ) {
        let dependency_status = |group: &GroupId| {
            let spec = desired.group(group).filter(|spec| !spec.policy.after.is_empty())?;
            let (outdated, _) = observed.group(group)?.outdated(spec.revision);
            let updated = outdated > 0 || observed.rollout(group).is_some();
            updated.then(|| DependencyStatus::of(observed, desired, spec))
        };
        self.updates.retain(|group, known| {
            let same = dependency_status(group) == Some(*known);
            if let Some(seen) = observed.group(group).filter(|_| !same) {
                slots.extend(seen.records().map(|record| record.slot.clone()));
            }
            same
        });
        self.updates.extend(
            slots.groups().filter_map(|group| Some((group.clone(), dependency_status(group)?))),
        );
    }
}

/// Unparks the next slot to restart, and any before it that no longer need a restart.
fn next_in_turn(
    parked: &mut BTreeSet<u32>,
    seen: Option<&GroupState>,
    spec: Option<&Arc<RunNodeGroupSpec>>,
) -> Vec<u32> {
    let mut next = Vec::new();
    while let Some(index) = parked.pop_first() {
        next.push(index);
        let record = seen.and_then(|seen| seen.record(index));
        if record.zip(spec).is_some_and(|(record, spec)| run_state::is_behind(record, spec)) {
            break;
        }
    }
    next
}
