//! The budget of an update: which outdated nodes may be replaced now, and which must wait.
//!
//! It is computed once per group and pass from the fold's counts. Slots are walked only while the
//! budget has room, so an update costs one walk per replaced node. A node that is not ready costs
//! no availability, and is replaced at once.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{caution::Caution, proof};
use crate::{
    desired::{GroupKind, GroupSettings, RunNodeGroupSpec, UpdateMode},
    hold::forbids_everything,
    observed::{ClusterState, Freeze, GroupState, NodeRecord, ProviderMetadata},
    reconcile::{dependencies::DependencyStatus, explain::reason::Rule},
    time::Timestamp,
};

/// The update budget of one group for one pass.
#[derive(Clone, Debug, Default)]
pub(crate) struct Budget {
    /// Sorted indices of ready nodes that may be deleted now.
    replace: Vec<u32>,
    /// Sorted indices of slots that may start a candidate.
    surging: Vec<u32>,
    mode: UpdateMode,
    /// The number of outdated nodes that still exist.
    left: u32,
    unavailable: u32,
    unavailable_max: u32,
    surge: u32,
    surge_max: u32,
    freeze: Option<Freeze>,
    /// True if every node keeps its revision, even if it is lost.
    keeps: bool,
    /// True if the group has a hold. That of a failed rollback lets repairs go on, and ends only when
    /// the next update has begun.
    is_held: bool,
    /// True if a node deleted now would get no successor.
    successor_blocked: bool,
    /// Sorted indices of slots that would get no successor because an orphan has their name.
    occupied: Vec<u32>,
}

/// The way that an outdated node is replaced in this pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    /// The node is deleted, and its successor is created afterwards.
    Delete,
    /// The successor is started first, next to the node.
    Surge,
    /// The node waits for its turn.
    Wait,
}

impl Budget {
    /// The budget of a group that has outdated nodes.
    pub(crate) fn of(
        (observed, state): (&ClusterState, &GroupState),
        wanted: &RunNodeGroupSpec,
        (settings, caution, has_gpus): (Option<&GroupSettings>, Caution, bool),
        freeze: Option<Freeze>,
        dependency_status: DependencyStatus,
        successor_blocked: bool,
        now: Timestamp,
    ) -> Self {
        let (_, left) = state.outdated(wanted.revision);
        let (count, update) = (wanted.count, &wanted.policy.update);
        // Stopped nodes do not count as unavailable.
        let to_serve = count.saturating_sub(wanted.power.off_count(count));
        let to_serve = to_serve.saturating_sub(excused(state, wanted, update.unavailable(count)));
        let mut budget = Self {
            mode: update.mode,
            left,
            unavailable: to_serve.saturating_sub(state.ready_within(count)),
            unavailable_max: update.unavailable(count),
            surge: state.seconds(),
            surge_max: update.surge(count),
            freeze,
            keeps: freeze.is_some() || dependency_status.keeps_old(wanted),
            is_held: state.hold().is_some(),
            successor_blocked,
            occupied: state.occupied_slots().collect(),
            ..Self::default()
        };
        let lacks_room = settings.is_some_and(|it| it.surge_unless_data)
            && (has_gpus || has_slot_data(state, wanted, &budget.occupied));
        // Outputs are fetched only from the current attempt of a slot.
        let has_outputs = wanted.policy.kind == GroupKind::Job
            && state.others(wanted.revision).any(|record| record.outputs().is_some());
        if lacks_room || has_outputs {
            (budget.surge_max, budget.unavailable_max) = (0, budget.unavailable_max.max(1));
        }
        if freeze.is_none() && !budget.is_held {
            match update.mode {
                UpdateMode::Rolling if !dependency_status.is_behind() => {
                    budget.grant(observed, state, wanted, caution, now);
                }
                UpdateMode::Recreate if left == 0 => budget.recreate_all(state, wanted),
                UpdateMode::Rolling | UpdateMode::Recreate => {}
            }
        }
        budget
    }

    /// Picks the next nodes to replace, lowest index first.
    fn grant(
        &mut self,
        observed: &ClusterState,
        state: &GroupState,
        wanted: &RunNodeGroupSpec,
        caution: Caution,
        now: Timestamp,
    ) {
        let mut may_add = self.surge_max.saturating_sub(self.surge);
        let mut may_take = self.unavailable_max.saturating_sub(self.unavailable);
        if wanted.policy.kind == GroupKind::Job && self.surge_max == 0 {
            // The nodes of a job serve nobody, and one that fails must not hold back the others.
            may_take = wanted.count;
        } else if may_add == 0 && may_take == 0 {
            return;
        } else {
            let unproven = unproven(observed, state, wanted, caution.observed_until(now));
            may_take = may_take.saturating_sub(unproven);
        }
        if self.successor_blocked {
            may_take = 0;
        }
        (may_add, may_take) = caution.narrow((may_add, may_take), state, wanted);
        let records = state.others(wanted.revision);
        for record in records.take_while(|record| record.slot.index < wanted.count) {
            if may_add == 0 && may_take == 0 {
                return;
            }
            let occupied = self.occupied.binary_search(&record.slot.index).is_ok();
            if occupied || !is_replaceable(record) {
                continue;
            }
            if let Some(left) = may_add.checked_sub(1) {
                may_add = left;
                self.surging.push(record.slot.index);
            } else if let Some(left) = may_take.checked_sub(1) {
                may_take = left;
                self.replace.push(record.slot.index);
            }
        }
    }

    /// Lets all successors start together, once every old node is gone.
    fn recreate_all(&mut self, state: &GroupState, wanted: &RunNodeGroupSpec) {
        let records = state.records().take_while(|record| record.slot.index < wanted.count);
        let outdated = records.filter(|record| record.revision != wanted.revision);
        self.replace = outdated.map(|record| record.slot.index).collect();
    }

    /// False if the policy has no surge, or if slot data or GPUs rule it out.
    pub(crate) const fn allows_surge(&self) -> bool {
        self.surge_max > 0
    }

    /// True if a ready node is replaced in this pass.
    pub(crate) fn moves(&self) -> bool {
        self.mode == UpdateMode::Rolling && self.turns().next().is_some()
    }

    /// The indices whose turn it is.
    pub(crate) fn turns(&self) -> impl Iterator<Item = u32> {
        self.replace.iter().chain(&self.surging).copied()
    }

    /// Decides how an outdated node is replaced. A slot that is `off` needs no running successor.
    pub(crate) fn turn(&self, record: &NodeRecord, off: bool) -> Turn {
        let index = record.slot.index;
        if self.keeps {
            return Turn::Wait;
        }
        let surging = self.surging.binary_search(&index).is_ok();
        let stays = self.successor_blocked || self.occupied.binary_search(&index).is_ok();
        let missed = if off { record.may_run() } else { record.may_own() };
        if stays && missed && !surging {
            return Turn::Wait;
        }
        if self.mode == UpdateMode::Recreate {
            // The images of a held group have not been checked.
            return if self.is_held && record.is_ready() { Turn::Wait } else { Turn::Delete };
        }
        if surging {
            return if off { Turn::Delete } else { Turn::Surge };
        }
        let serves = record.is_ready() || record.second.is_some();
        if !serves || self.replace.binary_search(&index).is_ok() {
            Turn::Delete
        } else {
            Turn::Wait
        }
    }

    /// The rule that delays a successor in a `recreate` update while old nodes remain.
    pub(crate) fn awaits_others(&self) -> Option<Rule> {
        let waits = !self.keeps && self.mode == UpdateMode::Recreate && self.left > 0;
        waits.then_some(Rule::AwaitOthersGone { left: self.left })
    }

    /// The rule for an outdated node that is not replaced yet.
    pub(crate) const fn waits(&self) -> Rule {
        if let Some(freeze) = self.freeze {
            return Rule::of_freeze(freeze);
        }
        Rule::AwaitTurn {
            unavailable: self.unavailable,
            unavailable_max: self.unavailable_max,
            surge: self.surge,
            surge_max: self.surge_max,
        }
    }
}

/// The number of unreachable nodes that do not count as unavailable. They may well run, and must
/// not block the other hosts. They do count if taking `limit` nodes would leave no reachable one.
pub(super) fn excused(state: &GroupState, wanted: &RunNodeGroupSpec, limit: u32) -> u32 {
    if state.ready() > limit { state.cut_off_on(wanted) } else { 0 }
}

/// True if the outdated nodes have slot data. The first one with a lease and the next one to be
/// replaced stand for all.
fn has_slot_data(state: &GroupState, wanted: &RunNodeGroupSpec, occupied: &[u32]) -> bool {
    let outdated = || state.others(wanted.revision);
    let first = outdated().find(|record| record.stage.lease().is_some());
    let mut free = outdated().filter(|it| occupied.binary_search(&it.slot.index).is_err());
    let next = free.find(|record| is_replaceable(record));
    first.into_iter().chain(next).any(|record| {
        let Some(handle) = record.stage.lease().map(|lease| &lease.handle) else { return false };
        // Files do not follow a migration, so stopping the node first would gain nothing.
        let migrates = record.spec.provider != wanted.spec.provider
            && record.spec.provider_generation() != wanted.spec.provider_generation();
        handle.get(ProviderMetadata::SLOT_DATA).is_some() || (handle.has_files() && !migrates)
    })
}

/// True for a ready node without a surge attempt whose record can be trusted.
fn is_replaceable(record: &NodeRecord) -> bool {
    record.is_ready()
        && record.second.is_none()
        && record.hold.as_ref().is_none_or(|hold| !forbids_everything(hold.code))
}

/// The number of ready nodes at the desired revision that are still under observation at `now`, or
/// have not been checked since. They count as unavailable.
pub(crate) fn unproven(
    observed: &ClusterState,
    state: &GroupState,
    wanted: &RunNodeGroupSpec,
    now: Timestamp,
) -> u32 {
    let observation = wanted.policy.update.observation;
    let mut nodes: BTreeSet<u32> = proof::of_update(observed, state, wanted)
        .filter(|node| !node.is_liveness_pending())
        .map(|node| node.slot.index)
        .collect();

    if observation.get() > 0 {
        let new = state.newly_ready(observation, now);
        let new =
            new.filter(|node| node.revision == wanted.revision && !node.is_liveness_pending());
        nodes.extend(new.map(|node| node.slot.index).take_while(|index| *index < wanted.count));
    }

    let on_trial = state.liveness_pending_at(wanted.revision);
    on_trial.saturating_add(u32::try_from(nodes.len()).unwrap_or(u32::MAX))
}
