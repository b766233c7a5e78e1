//! Time as a plain value that the caller supplies.
//!
//! All arithmetic saturates, so that a clock jump or a huge setting can neither panic nor wrap.

use core::{fmt, time::Duration};

use serde::{Deserialize, Serialize};

/// A point in time, in milliseconds since the Unix epoch.
///
/// With the feature `std`, it converts from and to `SystemTime`.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Timestamp(u64);

/// A duration in milliseconds. It converts from and to [`Duration`].
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Millis(u64);

impl Timestamp {
    /// The earliest time.
    pub const ZERO: Self = Self(0);
    /// The latest time. As a due time, it means never.
    pub const MAX: Self = Self(u64::MAX);

    /// Creates a timestamp from milliseconds since the epoch.
    pub const fn from_millis(ms: u64) -> Self {
        Self(ms)
    }

    /// The milliseconds since the epoch.
    pub const fn as_millis(self) -> u64 {
        self.0
    }

    /// This time plus `length`, saturating at [`Self::MAX`].
    #[must_use]
    pub const fn after(self, length: Millis) -> Self {
        Self(self.0.saturating_add(length.0))
    }

    /// The time elapsed since `earlier`, or zero if that is in the future.
    pub const fn since(self, earlier: Self) -> Millis {
        Millis(self.0.saturating_sub(earlier.0))
    }
}

impl Millis {
    /// A duration of zero.
    pub const ZERO: Self = Self(0);

    /// A duration of `ms` milliseconds.
    pub const fn new(ms: u64) -> Self {
        Self(ms)
    }

    /// A duration of `secs` seconds.
    pub const fn from_secs(secs: u64) -> Self {
        Self(secs.saturating_mul(1_000))
    }

    /// The duration in milliseconds.
    pub const fn get(self) -> u64 {
        self.0
    }
}

/// Rounds down to whole milliseconds.
impl From<Duration> for Millis {
    fn from(length: Duration) -> Self {
        Self(u64::try_from(length.as_millis()).unwrap_or(u64::MAX))
    }
}

impl From<Millis> for Duration {
    fn from(length: Millis) -> Self {
        Self::from_millis(length.0)
    }
}

/// Shows the duration as it is written in a config file, such as `1h 30m`.
impl fmt::Display for Millis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];
        let (mut rest, mut gap) = (self.0, "");
        for (unit, scale) in units {
            if let Some(whole @ 1..) = rest.checked_div(scale) {
                write!(f, "{gap}{whole}{unit}")?;
                (rest, gap) = (rest.checked_rem(scale).unwrap_or(0), " ");
            }
        }
        if self.0 == 0 { f.write_str("0s") } else { Ok(()) }
    }
}
