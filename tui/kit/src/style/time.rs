//! A timestamp with both wall-clock and monotonic time.

use reconciler_core::time::{Millis, Timestamp};
use serde::{Deserialize, Serialize};

/// A point in time on two clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moment {
    /// Wall-clock time, used for ages.
    pub wall: Timestamp,
    /// Monotonic time, used for delays.
    pub mono: Millis,
}

impl Moment {
    /// The monotonic time elapsed since `earlier`.
    pub const fn since(self, earlier: Millis) -> Millis {
        Millis::new(self.mono.get().saturating_sub(earlier.get()))
    }
}
