//! The token bucket behind both the provider rate limits and the driver's API rate limit.

use std::time::{Duration, Instant};

/// A token bucket that holds up to `burst` tokens and refills at a steady rate.
///
/// The caller supplies the time and any locking. Instead of counting tokens, the bucket tracks when
/// it will be full again, so no fraction of a token is lost to rounding.
#[derive(Debug)]
pub struct TokenBucket {
    /// Time to refill one token.
    interval: Duration,
    burst: u32,
    full_at: Instant,
}

impl TokenBucket {
    /// Creates a full bucket. A `per_second` or `burst` of zero counts as one.
    pub fn new(per_second: u32, burst: u32, now: Instant) -> Self {
        let interval = Duration::from_secs(1) / per_second.max(1);
        Self { interval, burst: burst.max(1), full_at: now }
    }

    /// Takes `cost` tokens.
    ///
    /// # Errors
    ///
    /// If there are too few, takes none and returns the time until there will be enough.
    pub fn take(&mut self, cost: u32, now: Instant) -> Result<(), Duration> {
        let full_at = self.full_at.max(now) + self.interval * cost;
        let wait = full_at.saturating_duration_since(now + self.interval * self.burst);
        if !wait.is_zero() {
            return Err(wait);
        }
        self.full_at = full_at;
        Ok(())
    }

    /// Takes one token even if the bucket is empty. Later callers wait for the debt to be repaid.
    pub fn charge(&mut self, now: Instant) {
        self.full_at = self.full_at.max(now) + self.interval;
    }
}
