//! What a workload wrote last is asked for shortly before its time to join is over, so that the failure can quote it.
//!
//! An end comes with its last lines; one that never joins runs on, and only its output says what it waits for.

use std::time::Duration;

use reconciler_core::{
    id::LogicalNodeId,
    observed::{AttemptSide, NodeRecord},
    time::Timestamp,
};
use tokio::time::Instant;

use super::run::Probes;
use crate::runtime::context::Context;

/// How long before that time it is asked; half of it where it is shorter than twice that.
const BEFORE: Duration = Duration::from_secs(5);

impl Probes {
    /// Brings who is asked of a slot up to who is to join there.
    pub(super) fn note_joining(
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
            let at = Instant::now() + left.saturating_sub(BEFORE.min(whole / 2));
            self.joining.insert((slot.clone(), side), at, (slot.clone(), one.attempt, session));
        }
    }

    /// Asks what those wrote whose time is nearly over.
    pub(super) fn ask_last_lines(&mut self, cx: &Context) {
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
