//! The time of a channel's next delivery: the rate limit, and the backoff after failures.

use std::time::Duration;

use tokio::time::Instant;

/// The deliveries that may follow each other at once. After them, one follows each `PERIOD`.
const BURST: u32 = 10;
const PERIOD: Duration = Duration::from_secs(6);
const BACKOFF_FIRST: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_mins(5);

pub(crate) struct Pace {
    /// The time at which the whole burst is available again.
    rested: Instant,
    backoff: Duration,
    not_before: Instant,
}

impl Pace {
    pub(crate) const fn new(now: Instant) -> Self {
        Self { rested: now, backoff: Duration::ZERO, not_before: now }
    }

    pub(crate) const fn not_before(&self) -> Instant {
        self.not_before
    }

    /// Counts an attempt that ended at `now`.
    pub(crate) fn note(&mut self, has_succeeded: bool, now: Instant) {
        self.rested = self.rested.max(now) + PERIOD;
        let longer = (self.backoff * 2).clamp(BACKOFF_FIRST, BACKOFF_MAX);
        self.backoff = if has_succeeded { Duration::ZERO } else { longer };
        let limited = (self.rested - now).saturating_sub(PERIOD * (BURST - 1));
        self.not_before = now + limited.max(self.backoff);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds between attempts that follow each other as soon as they may.
    fn waits(have_succeeded: bool, count: usize) -> Vec<u64> {
        let mut pace = Pace::new(Instant::now());
        let wait = |_| {
            let now = pace.not_before();
            pace.note(have_succeeded, now);
            (pace.not_before() - now).as_secs()
        };
        (0..count).map(wait).collect()
    }

    #[test]
    fn a_burst_is_followed_by_a_steady_rate() {
        assert_eq!(waits(true, 12), [0, 0, 0, 0, 0, 0, 0, 0, 0, 6, 6, 6]);
    }

    #[test]
    fn failures_back_off_up_to_a_limit() {
        assert_eq!(waits(false, 11), [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);
    }
}
