//! Slots that wait for what other slots come to: kept beside the worklist, so that a pass asks each group once
//! and not each of its slots.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};

use super::{
    dependencies,
    dependencies::{Lack, Passage},
    explain::reason::Rule,
    node::{run_state, serving_count},
};
use crate::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, GroupState, Slots},
};

/// What a slot is parked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Parking {
    /// The gates of its group, but for the ends of jobs: a repair does not wait for those.
    Gate,
    /// All gates of its group, the end of a job among them.
    Job,
    /// The update of a group that its own waits for.
    Update,
    /// The end of those that depend on its group.
    Dependents,
    /// Its turn to begin anew.
    Turn,
}

impl Parking {
    /// What a slot that waits on `rung` is parked for, if it is.
    pub(super) fn of(rung: &Rule) -> Option<Self> {
        if let Rule::Gate(lacks) = rung {
            let behind = lacks.iter().any(|lack| lack.outdated > 0);
            let gate = if lacks.iter().any(Lack::is_of_job) { Self::Job } else { Self::Gate };
            return Some(if behind { Self::Update } else { gate });
        }
        if matches!(rung, Rule::Dependents(_)) {
            return Some(Self::Dependents);
        }
        if matches!(rung, Rule::Turn { .. }) { Some(Self::Turn) } else { None }
    }
}

/// The parked slots of each group.
#[derive(Clone, Debug, Default)]
pub struct Parked {
    groups: BTreeMap<(GroupId, Parking), BTreeSet<u32>>,
    /// How the gates stood when groups that have gates and are being updated were last decided.
    updates: BTreeMap<GroupId, Passage>,
}

impl Parked {
    /// Takes over the slots that a pass found to wait.
    pub fn park(&mut self, found: &mut Vec<(LogicalNodeId, Parking)>) {
        for (slot, parking) in found.drain(..) {
            self.groups.entry((slot.group, parking)).or_default().insert(slot.index);
        }
    }

    /// Adds to `slots` whoever waits no longer: what these are to do is decided in the pass at hand. Whoever is in
    /// `slots` already is decided there and waits here no more.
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
                    dependencies::lacking(observed, desired, spec, false)
                        .all(|lack| lack.is_of_job())
                }),
                Parking::Job => spec.is_none_or(|spec| {
                    dependencies::lacking(observed, desired, spec, false).next().is_none()
                }),
                Parking::Update => {
                    spec.is_none_or(|spec| !Passage::of(observed, desired, spec).is_behind())
                }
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

    /// Adds every slot of an update whose gates stand otherwise now: they bear on its clock and on each node that is
    /// to give way, whatever else that waits for.
    fn follow_updates(
        &mut self,
        observed: &ClusterState,
        desired: &ClusterShape,
        slots: &mut Slots,
    ) {
        let passage = |group: &GroupId| {
            let spec = desired.group(group).filter(|spec| !spec.policy.after.is_empty())?;
            let (outdated, _) = observed.group(group)?.outdated(spec.revision);
            let updated = outdated > 0 || observed.rollout(group).is_some();
            updated.then(|| Passage::of(observed, desired, spec))
        };
        self.updates.retain(|group, known| {
            let same = passage(group) == Some(*known);
            if let Some(seen) = observed.group(group).filter(|_| !same) {
                slots.extend(seen.records().map(|record| record.slot.clone()));
            }
            same
        });
        self.updates
            .extend(slots.groups().filter_map(|group| Some((group.clone(), passage(group)?))));
    }
}

/// The slot whose turn it is, and those before it that do not need theirs any more.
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
