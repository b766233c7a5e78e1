//! Detects time in which the driver did not run, and keeps it out of every deadline.
//!
//! The loop knows how long it means to sleep. If the wall clock has advanced much further when it
//! wakes, the machine was suspended, the clock was set forward, or the process was stopped. All
//! three are handled alike.

use std::time::Duration;

use driver_controller::clock::millis;
use reconciler_core::time::Timestamp;
use tokio::time::Instant;

use super::{agents::registry::Agents, context::Context, probes::run::Probes};

/// A wake-up that is late by more than this is a gap.
const TOLERANCE: Duration = Duration::from_secs(1);
/// A gap of at least this length is an event. Shorter ones also occur on a busy machine.
const REPORTED: Duration = Duration::from_secs(10);

/// The time at which the event loop last ran.
pub(crate) struct LastRun {
    wall: Timestamp,
    monotonic: Instant,
    /// The latest time at which it meant to run again.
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

    /// Reads the clock, and postpones all deadlines if there was a gap since the last call.
    pub(crate) fn check(
        &mut self,
        cx: &mut Context,
        agents: &mut Agents,
        probes: &mut Probes,
    ) -> Timestamp {
        let now = cx.now();
        let last = std::mem::replace(self, Self::new(now));
        let monotonic = self.monotonic;
        let elapsed = monotonic.saturating_duration_since(last.monotonic);
        let wall = Duration::from_millis(now.since(last.wall).get());
        // It is not known when a stop began, so all the time since the last run is left out.
        let stopped =
            monotonic.saturating_duration_since(last.wake_at.max(last.monotonic)) > TOLERANCE;
        let gap = if stopped { wall } else { wall.saturating_sub(elapsed) };
        if stopped {
            agents.postpone(elapsed);
            probes.postpone(elapsed);
        }
        if gap > TOLERANCE {
            probes.mark_interrupted();
            skip(cx, gap, now);
        }
        now
    }
}

fn skip(cx: &mut Context, gap: Duration, now: Timestamp) {
    cx.controller.skip_time(millis(gap), now);
    // A pass journals the new deadlines.
    cx.facts.request_pass();
    if gap >= REPORTED {
        let text = format!(
            "the clock advanced {} s while the driver did not run (suspend, clock change or \
             stop); deadlines were extended",
            gap.as_secs()
        );
        let commit = cx.controller.record_event("clock", &text, now);
        cx.submit(commit);
    }
}
