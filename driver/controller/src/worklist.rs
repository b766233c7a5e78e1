//! Tracks which slots need a decision, so that a pass costs only as much as what changed.
//!
//! A slot goes on the list when the observed state marks it as dirty, because its record changed or
//! its timer expired. After its decision it leaves the list, unless it has to wait:
//!
//! | It waits for | It is kept in | It is decided again |
//! |---|---|---|
//! | A permit | `queued` | When a permit for its provider is free |
//! | Capacity | `shortages` | After the next change of any slot |
//! | Other slots | `parked` | When its condition is met |
//! | Anything else outside its record | `work` | In every pass, and at `requeue_at` |
//!
//! Deciding these slots gives the same result as deciding all, provided that every change marks the
//! slots that it affects. The event loop's periodic audit marks all slots, in case one was missed.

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

        // A slot that is decided now gets a new shortage below, if it still has one.
        let mut slots = std::mem::take(&mut self.work);
        for slot in slots.iter() {
            self.shortages.remove(&slot);
        }
        self.parked.release(cluster, shape, &mut slots);
        self.queued.pop_into(&mut slots, permits);
        if slots.is_empty() {
            tracing::trace!("not deciding: no slot is due");
            return None;
        }

        let mut plan = if let Some(shutdown) = &self.shutdown {
            shutdown.decide(cluster, shape, now, &slots)
        } else {
            let pass = decide_some(cluster, shape, now, &slots);
            self.probes = pass.probes;
            pass.plan
        };

        // `admit` adds the slots that it refuses to `plan.waiting`. Take them out again: deciding
        // them in every pass would make a burst cost the square of its size.
        let already_waiting = plan.waiting.len();
        let mut gate = CapacityGate::new(providers.declared(), cluster, &plan, now);
        let refused = self.queued.admit(&mut plan, cluster, &mut gate, permits);
        let (admissions, mut shortages) = gate.finish();
        plan.waiting.truncate(already_waiting);

        for attempt in refused {
            // A free permit is of no use to a slot that lacks capacity.
            if shortages.contains_key(&attempt.slot) {
                tracing::trace!(slot = %attempt.slot, "a command waits for capacity");
                continue;
            }

            tracing::trace!(slot = %attempt.slot, "a command waits for a permit");
            self.queued.push(attempt);
        }
        self.shortages.append(&mut shortages);

        self.work = plan.waiting.drain(..).collect();
        self.parked.park(&mut plan.parked);
        // The observed state keeps the timers of records. This one is for the slots that stay here.
        self.requeue_at = if self.work.is_empty() { None } else { plan.requeue_at };

        Some((plan, admissions))
    }
}

/// Marks the slots of every group that differs between `old` and `shape` as dirty.
pub(crate) fn mark_changed(cluster: &mut ClusterState, shape: &ClusterShape, old: &ClusterShape) {
    let names: BTreeSet<GroupId> =
        old.groups().chain(shape.groups()).map(|group| group.group.clone()).collect_tree();
    let has_new_placement = old.placement() != shape.placement();

    for name in names {
        let wanted = shape.group(&name);

        // Placement is declared outside the group, so an equal group can still be affected.
        let may_move = has_new_placement && (is_placed(old, &name) || is_placed(shape, &name));
        if may_move || old.group(&name) != wanted {
            cluster.mark_group(&name, wanted.map_or(0, |group| group.count));
        }
    }
}

/// True if `shape` has the group `name`, and its placement applies to that group.
fn is_placed(shape: &ClusterShape, name: &GroupId) -> bool {
    shape.group(name).is_some_and(|group| shape.placement().places(name, &group.spec))
}

/// Marks every existing or declared slot as dirty.
pub(crate) fn mark_all(cluster: &mut ClusterState, shape: &ClusterShape) {
    let known: Vec<GroupId> = cluster.groups().map(|(name, _)| name.clone()).collect();
    for name in known {
        cluster.mark_group(&name, 0);
    }

    // A declared slot may have no record yet.
    for group in shape.groups() {
        cluster.mark_group(&group.group, group.count);
    }
}
