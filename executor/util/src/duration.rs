//! Durations in messages.

use std::time::Duration;

use reconciler_model::time::Millis;

/// Shows `length` as a file would have it, such as `1m 30s`.
pub fn shown(length: Duration) -> Millis {
    Millis::new(length.as_millis().try_into().unwrap_or(u64::MAX))
}
