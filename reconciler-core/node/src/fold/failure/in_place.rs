//! Restarts a crashed workload on its lease, if the lease is expensive to replace.
//!
//! Each such restart counts as a failure of the slot and waits for the backoff, so that
//! `restart.attempts` still limits the failures in a row. The last of them always ends the attempt,
//! so a slot that is held rents nothing.

use crate::{
    fold::{
        failure::{classify, crash_loop},
        node_update::NodeUpdate,
        stages::without_workload,
    },
    record::{FailureFacts, NodeRecord, NodeStage, ProviderMetadata, Remains, Retry},
};
use alloc::boxed::Box;

/// Handles a workload that has exited: it restarts on its lease if it may, or else the attempt fails.
pub(crate) fn restart_or_fail(f: &mut NodeUpdate<'_>, failure: FailureFacts, remains: Remains) {
    if !may_restart(f.record) {
        return classify::fail(f, failure, remains);
    }
    let next = classify::end_attempt(f, &failure);
    crash_loop::note_failure(f, failure.class, true);
    classify::count_failure(f, &failure, next);
    f.record.restarts = f.record.restarts.saturating_add(1);
    let (tries, at) = (1, f.record.backoff.not_before.take().unwrap_or(f.now));
    f.record.retry = Some(Box::new(Retry { tries, at, message: failure.message }));
    f.enter(without_workload(f.record.stage.clone()));
}

impl NodeRecord {
    /// True from a crash until the first step of the restart on the same lease has succeeded.
    #[doc(hidden)]
    pub fn awaits_restart_in_place(&self) -> bool {
        self.retry.as_ref().is_some_and(|retry| retry.tries == 1)
            && self.backoff.failures > 0
            && self.next_session.get() > 1
            && self.is_live()
            && !self.stage.has_workload()
            && limit(self) > 0
    }
}

/// The number of restarts in a row that the record's lease allows.
pub(crate) fn limit(record: &NodeRecord) -> u64 {
    let entry =
        record.stage.lease().and_then(|it| it.handle.get(ProviderMetadata::RESTARTS_IN_PLACE));
    entry.and_then(|limit| limit.parse().ok()).unwrap_or(0)
}

/// The failures since the node was last stable. A job also counts older ones, but those are no
/// reason to give up its machine and its files.
fn recent_failures(record: &NodeRecord) -> u32 {
    if !record.counts_whole_run() {
        record.backoff.failures
    } else if matches!(record.stage, NodeStage::Dormant { .. }) {
        0
    } else {
        // Each of them was followed by a delay, except that of a stable node.
        record.backoff.failures.min(record.backoff.delays.saturating_add(1))
    }
}

fn may_restart(record: &NodeRecord) -> bool {
    let failures = record.counted_failures();
    // The slot's failures may be those of earlier leases, and the restarts of this lease may have
    // been requested, or be long past.
    let in_a_row = record.next_session.get().saturating_sub(2).min(recent_failures(record).into());
    // With `together`, a healthy node crashes whenever another one is lost.
    // With `release_after`, a person wants the same machine after a crash.
    let keeps_machine = record.spec.is_together()
        || record.job().is_some_and(|job| job.terms.release_after.is_some());
    let in_a_row = if keeps_machine { 0 } else { in_a_row };
    record.is_live()
        && record.hold.is_none()
        && in_a_row < limit(record)
        && failures.saturating_add(1) < record.attempt_limit()
}
