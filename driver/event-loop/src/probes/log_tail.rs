//! Fetches a workload's last output shortly before its join timeout, so that the failure can quote
//! it.
//!
//! An exit comes with its last lines. A workload that never joins keeps running, and only its
//! output shows what it is waiting for.

use std::time::Duration;

use reconciler_core::{
    id::LogicalNodeId,
    observed::{AttemptSide, NodeRecord},
    time::Timestamp,
};
use tokio::time::Instant;

use super::run::Probes;
use crate::context::Context;

/// How long before the timeout the output is fetched, but at most half of the timeout.
const LEAD_TIME: Duration = Duration::from_secs(5);

impl Probes {
    /// Schedules or cancels the fetch for each attempt of `slot`.
    pub(super) fn schedule_log_tail(
        &mut self,
        slot: &LogicalNodeId,
        record: Option<&NodeRecord>,
        now: Timestamp,
    ) {
        for side in [AttemptSide::Present, AttemptSide::Second] {
            let one = record.and_then(|record| record.side(side));
            let Some((one, (session, until))) =
                one.and_then(|one| Some((one, one.awaits_log_tail()?)))
            else {
                if self.joining.next_at().is_some() {
                    self.joining.remove(&(slot.clone(), side));
                }
                continue;
            };
            let whole = Duration::from_millis(until.since(one.since).get());
            let left = Duration::from_millis(until.since(now).get());
            let at = Instant::now() + left.saturating_sub(LEAD_TIME.min(whole / 2));
            self.joining.insert((slot.clone(), side), at, (slot.clone(), one.attempt, session));
        }
    }

    /// Fetches the output of the workloads whose join timeout is near.
    pub(super) fn fetch_log_tails(&mut self, cx: &Context) {
        for (slot, attempt, session) in self.joining.take_due(Instant::now()) {
            let record = cx.controller.cluster().record(&slot);
            let Some(record) = record.and_then(|record| record.of_attempt(attempt)) else {
                continue;
            };
            if let Some(lease) = record.stage.lease().filter(|_| record.awaits_log_tail().is_some())
            {
                let (lease, provider) = (lease.clone(), &record.spec.provider);
                cx.dispatcher.last_lines((slot, attempt, session), provider, lease);
            }
        }
    }
}
