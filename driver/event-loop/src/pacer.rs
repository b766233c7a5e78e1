//! Spaces passes apart, and schedules audits of the worklist.

use std::time::Duration;

use tokio::time::Instant;

/// Every slot is decided again this long after a change, to check the worklist.
const AUDIT_AFTER_CHANGE: Duration = Duration::from_mins(1);
/// Every slot is decided again at least this often.
const AUDIT_IDLE: Duration = Duration::from_hours(1);
/// With this many effects in flight, the providers stay busy for longer than a commit takes.
const BUSY: usize = 16;
/// While the providers are busy, a pass waits this long for more results: a commit of two costs
/// nearly as much as one of twenty.
const BATCH_DELAY: Duration = Duration::from_millis(10);

/// The earliest times of the next pass and the next audit.
pub(crate) struct Pacer {
    /// The minimum time between two passes that commit, so that a person can follow the steps.
    pace: Duration,
    next_pass: Instant,
    audit_at: Instant,
}

impl Pacer {
    pub(crate) fn new(pace: Duration) -> Self {
        let now = Instant::now();
        Self { pace, next_pass: now, audit_at: now + AUDIT_AFTER_CHANGE }
    }

    /// The earliest time of the next pass, given the number of effects `in_flight`.
    pub(crate) fn earliest_pass(&self, in_flight: usize) -> Instant {
        if in_flight >= BUSY { self.next_pass + BATCH_DELAY } else { self.next_pass }
    }

    pub(crate) const fn audit_at(&self) -> Instant {
        self.audit_at
    }

    /// Records that a pass submitted a commit.
    pub(crate) fn note_commit(&mut self) {
        let now = Instant::now();
        self.audit_at = self.audit_at.min(now + AUDIT_AFTER_CHANGE);
        self.next_pass = now + self.pace;
    }

    /// Returns true if an audit is due, and then schedules the next one.
    pub(crate) fn take_audit(&mut self) -> bool {
        let is_due = Instant::now() >= self.audit_at;
        if is_due {
            self.audit_at = Instant::now() + AUDIT_IDLE;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::{AUDIT_AFTER_CHANGE, AUDIT_IDLE, Duration, Instant, Pacer};

    #[test]
    fn an_audit_repeats_and_comes_sooner_after_a_change() {
        let mut pacer = Pacer::new(Duration::ZERO);
        assert!(!pacer.take_audit());

        pacer.audit_at = Instant::now();
        assert!(pacer.take_audit());
        assert!(!pacer.take_audit());
        assert!(pacer.audit_at() <= Instant::now() + AUDIT_IDLE);

        pacer.note_commit();
        assert!(pacer.audit_at() <= Instant::now() + AUDIT_AFTER_CHANGE);
    }
}
