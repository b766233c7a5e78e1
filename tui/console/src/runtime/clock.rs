//! The time, as the console's messages carry it.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use reconciler_core::time::{Millis, Timestamp};
use tui_model::message::Moment;

/// Reads the wall clock and the monotonic clock together.
pub(super) struct Clock {
    start: Instant,
}

impl Clock {
    pub(super) fn start() -> Self {
        Self { start: Instant::now() }
    }

    pub(super) fn now(&self) -> Moment {
        self.at(Instant::now())
    }

    pub(super) fn at(&self, instant: Instant) -> Moment {
        let wall = SystemTime::now().checked_sub(instant.elapsed()).unwrap_or(UNIX_EPOCH);
        let wall = wall.duration_since(UNIX_EPOCH).unwrap_or_default();
        let mono = instant.saturating_duration_since(self.start);
        Moment { wall: Timestamp::from_millis(millis(wall)), mono: Millis::new(millis(mono)) }
    }
}

fn millis(length: Duration) -> u64 {
    u64::try_from(length.as_millis()).unwrap_or(u64::MAX)
}
