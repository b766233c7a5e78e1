//! Detects time in which the driver did not run, and keeps it out of every deadline.
//!
//! The loop knows how long it means to sleep. If the wall clock has advanced much further when it wakes, the machine
//! was suspended, the clock was set forward, or the process was stopped. All three are handled alike.

use std::time::Duration;

use checkpoint::{model::event::Subject, store::Commit};
use reconciler_core::time::{Millis, Timestamp};
use tokio::time::Instant;

use crate::runtime::event_loop::EventLoop;

/// A wake-up that is late by more than this is a gap.
const TOLERANCE: Duration = Duration::from_secs(1);
/// A gap of at least this length is an event. Shorter ones also occur on a busy machine.
const REPORTED: Duration = Duration::from_secs(10);

/// When the loop last ran.
pub(crate) struct LastRun {
    wall: Timestamp,
    monotonic: Instant,
    /// When the loop meant to run again, at the latest.
    wake_at: Instant,
}

impl LastRun {
    pub(crate) fn new(wall: Timestamp) -> Self {
        let monotonic = Instant::now();
        Self { wall, monotonic, wake_at: monotonic }
    }

    /// Records that the loop sleeps until `wake_at`.
    pub(crate) const fn sleeps_until(&mut self, wake_at: Instant) {
        self.wake_at = wake_at;
    }
}

impl EventLoop {
    /// Reads the clock, and postpones all deadlines if there was a gap since the last call.
    pub(crate) fn now_after_gap(&mut self) -> Timestamp {
        let now = self.now();
        let last = std::mem::replace(&mut self.last_run, LastRun::new(now));
        let monotonic = self.last_run.monotonic;
        let elapsed = monotonic.saturating_duration_since(last.monotonic);
        let wall = Duration::from_millis(now.since(last.wall).get());
        // It is not known when a stop began, so all the time since the last run is left out.
        let stopped =
            monotonic.saturating_duration_since(last.wake_at.max(last.monotonic)) > TOLERANCE;
        let gap = if stopped { wall } else { wall.saturating_sub(elapsed) };
        if stopped {
            self.agents.missed.postpone(elapsed);
            self.agents.asked.postpone(elapsed);
            self.agents.waiting.postpone(elapsed);
        }
        if gap > TOLERANCE {
            self.skip(gap, now);
        }
        now
    }

    fn skip(&mut self, gap: Duration, now: Timestamp) {
        let millis = Millis::new(u64::try_from(gap.as_millis()).unwrap_or(u64::MAX));
        let moved = self.state.cluster.skip_time(millis, now);
        self.state.unwritten.extend(moved);
        self.prober.distrust_running();
        // A pass journals the new deadlines.
        self.news.next_step = true;
        if gap >= REPORTED {
            let text = format!(
                "the clock advanced {} s while the driver did not run (suspend, clock change or stop); deadlines were extended",
                gap.as_secs()
            );
            let mut commit = Commit { at: now, ..Commit::default() };
            self.state.tell(Subject::Run, "clock", &text, now, &mut commit);
            self.submit(commit);
        }
    }
}
