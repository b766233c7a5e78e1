//! Decides which commands of a pass get an effect permit, and queues the slots that get none.
//!
//! Repairs go first. After them, the provider that has waited longest goes first, so that no
//! provider starves when there are fewer permits than providers.

use std::collections::{BTreeMap, BTreeSet};

use driver_planner::capacity::CapacityGate;
use executor_dispatch::AvailablePermits;
use reconciler_core::{
    id::{LogicalNodeId, ProviderName},
    observed::{AttemptSide, ClusterState, NodeRecord, Slots},
    reconcile::ReconcilePlan,
};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    Repair,
    Normal,
}

impl Priority {
    fn of(record: &NodeRecord) -> Self {
        if record.is_under_repair() { Self::Repair } else { Self::Normal }
    }

    fn left(self, permits: &AvailablePermits, provider: &ProviderName) -> usize {
        match self {
            Self::Repair => permits.left_for_repairs(provider),
            Self::Normal => permits.left(provider),
        }
    }
}

/// Slots that have a command and wait for a permit.
#[derive(Default)]
pub(crate) struct PermitQueue {
    waiting: BTreeMap<(Priority, ProviderName), BTreeSet<LogicalNodeId>>,
    /// The round in which each provider last got a permit.
    served: BTreeMap<ProviderName, u64>,
    round: u64,
    /// True if the last round kept a permit for a repair that has no command yet.
    reserved: bool,
}

impl PermitQueue {
    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.values().all(BTreeSet::is_empty)
    }

    /// True if another pass could start a waiting slot. Call it once, at the end of a pass.
    pub(crate) fn can_advance(&mut self, permits: &AvailablePermits) -> bool {
        let reserved = std::mem::take(&mut self.reserved);
        self.waiting.iter().any(|((priority, provider), slots)| {
            !slots.is_empty() && (reserved || priority.left(permits, provider) > 0)
        })
    }

    /// Queues the slot of an attempt whose command got no permit. The slot's other attempt may be at
    /// a provider with free permits, which are of no use to this one.
    pub(crate) fn push(&mut self, attempt: &NodeRecord) {
        let key = (Priority::of(attempt), attempt.spec.provider.clone());
        self.waiting.entry(key).or_default().insert(attempt.slot.clone());
    }

    /// Moves the waiting slots that may get a permit now into `slots`.
    ///
    /// The others stay: deciding them in every pass would make a burst cost the square of its size.
    pub(crate) fn pop_into(&mut self, slots: &mut Slots, permits: &AvailablePermits) {
        for ((priority, provider), queue) in &mut self.waiting {
            // A burst is served from its front, so most of `slots` come before all that wait.
            if let Some(first) = queue.first().cloned() {
                for slot in slots.iter().skip_while(|slot| *slot < first) {
                    queue.remove(&slot);
                }
            }
            let count = priority.left(permits, provider);
            slots.extend(std::iter::from_fn(|| queue.pop_first()).take(count));
        }
    }

    /// Keeps the commands of `plan` that pass `gate` and get a permit. The others move to
    /// `plan.waiting`, and their attempts are returned.
    pub(crate) fn admit<'a>(
        &mut self,
        plan: &mut ReconcilePlan,
        cluster: &'a ClusterState,
        gate: &mut CapacityGate,
        permits: &mut AvailablePermits,
    ) -> Vec<&'a NodeRecord> {
        let present = plan.per_node.iter().map(|(slot, _)| (slot, AttemptSide::Present));
        let second = plan.per_second.iter().map(|(slot, _)| (slot, AttemptSide::Second));
        let mut commands = Vec::new();
        for (index, (slot, side)) in present.chain(second).enumerate() {
            if let Some(record) = cluster.record(slot).and_then(|record| record.side(side)) {
                let served = self.served.get(&record.spec.provider).copied();
                commands.push(((Priority::of(record), served, index), side, record));
            }
        }
        commands.sort_unstable_by_key(|(order, ..)| *order);
        // A repair that changes its stage now has its next command in the next pass. Keep a permit
        // for it.
        let moving = plan.transitions.iter().filter_map(|(slot, _)| cluster.record(slot));
        let mut moving = moving.filter(|record| record.is_under_repair());

        self.round += 1;
        let mut refused = Vec::new();
        let mut admitted = vec![false; plan.per_node.len() + plan.per_second.len()];
        for ((priority, _, index), side, record) in commands {
            let provider = &record.spec.provider;
            if priority == Priority::Normal {
                for repair in moving.by_ref() {
                    self.reserved |= permits.take(&repair.spec.provider);
                }
            }
            admitted[index] = gate.admit(side, record)
                && match priority {
                    Priority::Repair => permits.take_for_repair(provider),
                    Priority::Normal => permits.take(provider),
                };
            if admitted[index] {
                self.served.insert(provider.clone(), self.round);
            } else {
                refused.push(record);
            }
        }
        let mut admitted = admitted.into_iter();
        plan.admit_where(|_, _| admitted.next().unwrap_or(false));
        refused
    }
}
