//! Tracks which slots need a decision, so that a pass costs only as much as what changed.

use std::collections::{BTreeMap, BTreeSet};

use driver_planner::{
    capacity::{Admissions, CapacityGate},
    state::StateRef,
};
use executor_dispatch::AvailablePermits;
use reconciler_core::{
    desired::{ClusterShape, ProbeKind},
    id::{AttemptId, GroupId, LogicalNodeId},
    observed::{ClusterState, Slots},
    ownership::Shortage,
    reconcile::{Parked, ReconcilePlan, Shutdown, decide_some},
    time::Timestamp,
    tree::CollectTree as _,
};

use super::permit_queue::PermitQueue;

/// The slots that the next pass decides, and those that wait for something else first.
#[derive(Default)]
pub struct Worklist {
    /// Slots to decide in the next pass.
    work: Slots,
    /// Slots that have a command and wait for a permit. Disjoint from `work`.
    queued: PermitQueue,
    /// Slots that wait for other slots.
    parked: Parked,
    /// Slots that wait for capacity at their provider.
    shortages: BTreeMap<LogicalNodeId, Shortage>,
    /// When to retry the slots that wait for a provider.
    requeue_at: Option<Timestamp>,
    /// The probes that the last decision asked for.
    pub(crate) probes: Vec<(LogicalNodeId, AttemptId, ProbeKind)>,
    /// Set while the machine shuts down. It then decides every slot.
    pub(crate) shutdown: Option<Shutdown>,
}

impl Worklist {
    /// True if no slot waits for a decision or a permit.
    pub fn is_empty(&self) -> bool {
        self.work.is_empty() && self.queued.is_empty()
    }

    pub(crate) const fn requeue_at(&self) -> Option<Timestamp> {
        self.requeue_at
    }

    pub(crate) const fn shortages(&self) -> &BTreeMap<LogicalNodeId, Shortage> {
        &self.shortages
    }

    pub fn extend(&mut self, slots: Vec<LogicalNodeId>) {
        self.work.extend(slots);
    }

    /// Adds the cluster's dirty slots to the worklist and to `changed`. Returns true if there were
    /// any.
    pub(crate) fn collect_dirty(
        &mut self,
        cluster: &mut ClusterState,
        changed: &mut Vec<LogicalNodeId>,
    ) -> bool {
        let dirty = cluster.take_dirty();
        let any = !dirty.is_empty();
        changed.extend(dirty.iter());
        self.work.merge(dirty);
        any
    }

    /// Makes the next decision retry the slots that wait for capacity.
    pub(crate) fn retry_shortages(&mut self) {
        self.work.extend(std::mem::take(&mut self.shortages).into_keys());
    }

    /// True if another pass could start a queued slot. Call it once, after deciding.
    pub(crate) fn can_advance(&mut self, permits: &AvailablePermits) -> bool {
        self.queued.can_advance(permits)
    }

    /// Decides the slots that are due, and keeps those whose command gets no permit or capacity.
    ///
    /// Returns the admitted plan and its capacity admissions, or `None` if no slot is due.
    pub fn reconcile(
        &mut self,
        state: StateRef<'_>,
        permits: &mut AvailablePermits,
        now: Timestamp,
    ) -> Option<(ReconcilePlan, Admissions)> {
        let StateRef { cluster, shape, providers, .. } = state;
        let mut slots = std::mem::take(&mut self.work);
        for slot in slots.iter() {
            self.shortages.remove(&slot);
        }
        self.parked.release(cluster, shape, &mut slots);
        self.queued.pop_into(&mut slots, permits);
        if slots.is_empty() {
            return None;
        }
        let mut plan = if let Some(shutdown) = &self.shutdown {
            shutdown.decide(cluster, shape, now, &slots)
        } else {
            let pass = decide_some(cluster, shape, now, &slots);
            self.probes = pass.probes;
            pass.plan
        };
        let already_waiting = plan.waiting.len();
        let mut gate = CapacityGate::new(providers.declared(), cluster, &plan, now);
        let refused = self.queued.admit(&mut plan, cluster, &mut gate, permits);
        let (admissions, mut shortages) = gate.finish();
        plan.waiting.truncate(already_waiting);
        for attempt in refused.into_iter().filter(|it| !shortages.contains_key(&it.slot)) {
            self.queued.push(attempt);
        }
        self.shortages.append(&mut shortages);
        self.work = plan.waiting.drain(..).collect();
        self.parked.park(&mut plan.parked);
        self.requeue_at = plan.requeue_at.filter(|_| !self.work.is_empty());
        Some((plan, admissions))
    }
}

/// Marks the slots of every group that differs between `old` and `shape` as dirty.
pub(crate) fn mark_changed(cluster: &mut ClusterState, shape: &ClusterShape, old: &ClusterShape) {
    let names: BTreeSet<GroupId> =
        old.groups().chain(shape.groups()).map(|group| group.group.clone()).collect_tree();
    let has_new_placement = old.placement() != shape.placement();
    for name in names {
        let (before, after) = (old.group(&name), shape.group(&name));
        let is_placed = |it: &ClusterShape| {
            it.group(&name).is_some_and(|group| it.placement().places(&name, &group.spec))
        };
        if before != after || (has_new_placement && (is_placed(old) || is_placed(shape))) {
            cluster.mark_group(&name, after.map_or(0, |group| group.count));
        }
    }
}

/// Marks every existing or declared slot as dirty.
pub(crate) fn mark_all(cluster: &mut ClusterState, shape: &ClusterShape) {
    let known: Vec<GroupId> = cluster.groups().map(|(name, _)| name.clone()).collect();
    for name in known {
        cluster.mark_group(&name, 0);
    }
    for group in shape.groups() {
        cluster.mark_group(&group.group, group.count);
    }
}
