//! Converts times from and to those of the standard library. Nothing here reads a clock.

use core::time::Duration;
use std::time::{SystemTime, UNIX_EPOCH};

use crate::time::Timestamp;

/// Rounds down to whole milliseconds. A time before 1970 becomes [`Timestamp::ZERO`].
impl From<SystemTime> for Timestamp {
    fn from(time: SystemTime) -> Self {
        Self::ZERO.after(time.duration_since(UNIX_EPOCH).unwrap_or_default().into())
    }
}

/// A time that is too late for the platform becomes an earlier one, still thousands of years away.
impl From<Timestamp> for SystemTime {
    fn from(time: Timestamp) -> Self {
        let mut millis = time.as_millis();
        loop {
            match UNIX_EPOCH.checked_add(Duration::from_millis(millis)) {
                Some(time) => return time,
                None => millis /= 2,
            }
        }
    }
}
