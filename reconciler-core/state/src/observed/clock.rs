//! Advances time: marks the slots whose timers have expired, and detects a clock that went back.

use crate::{
    desired::ProbeKind,
    observed::{cluster::ClusterState, index::timer_queue::TimerQueue},
    time::{Millis, Timestamp},
};
use alloc::vec::Vec;
use reconciler_node::record::{clamp_times::clamp_times, due::next_due, node::NodeRecord};

impl ClusterState {
    /// Marks the slots whose timers have expired as changed, so that the next pass decides them.
    pub fn mark_due(&mut self, now: Timestamp) {
        while let Some((group, row)) = self.due.pop_due(now) {
            self.groups.change(&group, |state| {
                for index in row {
                    state.fleet.change(index, |record| reindex(&mut self.due, record, None, now));
                    self.dirty.mark(&group, index);
                }
            });
        }
        self.mark_overdue(now);
        self.notice_time(now);
    }

    /// Records the time of a pass. This is cheap unless the clock went back.
    fn notice_time(&mut self, now: Timestamp) {
        let before = core::mem::replace(&mut self.latest, now);
        if now < before {
            self.clock_went_back(before, now);
        }
    }

    /// Clamps the times of `record` to `now`.
    ///
    /// That would make a check from before the clock went back look fresh, so the watch over the nodes
    /// then starts again just after `now`.
    pub(super) fn clamp_record(&mut self, record: &mut NodeRecord, now: Timestamp) {
        if record.attempts().any(|node| last_check(node) > Some(now)) {
            self.watch_from(now.after(Millis::new(1)));
        }

        clamp_times(record, now);
    }

    fn clock_went_back(&mut self, before: Timestamp, now: Timestamp) {
        self.clamp_rollout_times(now);
        self.watched_since = self.watched_since.min(now);
        for provider in self.providers.values_mut() {
            provider.paused_until = provider.paused_until.map(|at| now.after(at.since(before)));
        }
        let records: Vec<_> = self.groups().flat_map(|(_, g)| g.records().cloned()).collect();
        for record in records {
            let mut clamped = NodeRecord::clone(&record);
            self.clamp_record(&mut clamped, now);
            if clamped != *record {
                self.put(clamped, now);
            } else if next_due(&record, now) != record.due {
                // A timer that had expired by the old clock is in the future again.
                self.groups.change(&record.slot.group, |state| {
                    state
                        .fleet
                        .change(record.slot.index, |it| reindex(&mut self.due, it, it.due, now))
                });
            }
        }
        let later = |(at, _): &(Timestamp, u32)| *at > now;
        let ahead: Vec<_> = self
            .groups()
            .filter(|(_, group)| group.reaped_at > now || group.doubts.iter().any(later))
            .map(|(group, _)| group.clone())
            .collect();
        for group in ahead {
            if let Some(state) = self.group_mut(&group) {
                state.reaped_at = state.reaped_at.min(now);
                for (at, _) in &mut state.doubts {
                    *at = (*at).min(now);
                }
            }
        }
    }
}

/// When `node` was last probed or seen running.
fn last_check(node: &NodeRecord) -> Option<Timestamp> {
    let probed = node.probed_at(ProbeKind::Liveness).max(node.probed_at(ProbeKind::Readiness));
    probed.max(node.seen_running_at())
}

/// Moves a record in `timers` from `old` to its next due time.
fn reindex(
    timers: &mut TimerQueue,
    record: &mut NodeRecord,
    old: Option<Timestamp>,
    now: Timestamp,
) {
    record.due = next_due(record, now);
    timers.shift(&record.slot, old, record.due);
}
