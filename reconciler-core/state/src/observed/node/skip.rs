//! Excludes time in which the driver did not run from every deadline.
//!
//! After a suspend, a forward clock jump or SIGSTOP, the clock shows time in which nothing could
//! make progress. Timers that only delay a retry are left alone: an early retry does no harm.

use alloc::vec::Vec;

use crate::{
    id::LogicalNodeId,
    limits,
    observed::{ClusterState, NodeRecord, NodeStage},
    time::{Millis, Timestamp},
};

impl ClusterState {
    /// Postpones every deadline by `gap`, the time up to `now` in which the driver did not run.
    ///
    /// Call it before anything is folded or decided at `now`. Returns the slots whose records have
    /// changed.
    pub fn skip_time(&mut self, gap: Millis, now: Timestamp) -> Vec<LogicalNodeId> {
        for (group, rollout) in &mut self.rollouts {
            if let Some(deadline) = &mut rollout.deadline {
                *deadline = deadline.after(gap).min(now.after(rollout.patience));
                self.dirty_rollouts.insert(group.clone());
            }
        }
        let records = self.groups().flat_map(|(_, group)| group.records());
        let changed = records.filter_map(|record| {
            // The successor of a node that moves is observed too, without an update.
            let is_successor = record.next_ordinal().get() > 2;
            let may_be_new = is_successor || self.rollouts.contains_key(&record.slot.group);
            let doubted = record.missing_since.or(record.suspect_since).is_some();
            if record.settled && !may_be_new && !doubted {
                return None;
            }
            let mut moved = NodeRecord::clone(record);
            postpone(&mut moved, gap, may_be_new, now);
            (moved != **record).then_some(moved)
        });
        let changed: Vec<_> = changed.collect();
        let slots = changed.iter().map(|record| record.slot.clone()).collect();
        for record in changed {
            self.put(record, now);
        }
        slots
    }
}

fn postpone(record: &mut NodeRecord, gap: Millis, may_be_new: bool, now: Timestamp) {
    if let Some(second) = &mut record.second {
        postpone(&mut second.record, gap, may_be_new, now);
    }
    // A stall during an outage of the journal is skipped twice.
    let end = |at: &mut Timestamp, length| *at = at.after(gap).min(now.after(length)).max(*at);
    let start = |at: &mut Timestamp| *at = at.after(gap).min(now).max(*at);
    // An observation window counts from when the node became ready. One that was over before the
    // gap stays over.
    let observation = record.policy.update.observation;
    let observed = record.ready_since().is_some_and(|since| {
        may_be_new && observation > Millis::ZERO && since.after(observation).after(gap) > now
    });
    match &mut record.stage {
        NodeStage::LeaseCreated { endpoint: None, probe_at, .. } => {
            start(&mut record.since);
            if let Some(at) = probe_at {
                end(at, limits::ENDPOINT_PROBE);
            }
        }
        NodeStage::BootstrapRunning { settle_at, .. } => {
            start(&mut record.since);
            end(settle_at, record.policy.settle);
        }
        NodeStage::HandedOff { member, .. } | NodeStage::Dormant { member, .. } if observed => {
            start(&mut member.ready_at);
            if let Some(health) = &mut record.health {
                start(&mut health.readiness.since);
            }
        }
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => {}
    }
    if let Some(pending) = &mut record.pending {
        end(&mut pending.deadline, pending.command.timeout(&record.policy));
    }
    // Absence is proven by two observations some time apart, and that time must really have passed.
    record.missing_since.iter_mut().for_each(start);
    record.suspect_since.iter_mut().for_each(start);
    if let Some(open) = &mut record.ambiguity {
        start(&mut open.since);
        open.first_miss.iter_mut().for_each(start);
    }
}
