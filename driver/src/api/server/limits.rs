//! What one driver bears from those who ask: every bound of the API with its reason, and the rate.

use std::{
    sync::Mutex,
    time::{Duration, Instant},
};

use executor::token_bucket::TokenBucket;

/// Connections at once on one listener: hundreds of idle clients, and half of the files that a process may usually open.
pub(crate) const CONNECTIONS: usize = 512;
/// Agents at once, those that were not let in yet included: each costs a file and a task.
pub(crate) const AGENTS: usize = 16_384;
/// Watches at once: each costs a task, and a copy of the text while it is sent.
pub(crate) const WATCHERS: usize = 256;
/// Bytes of a request's head: a path, a token and the headers of a proxy.
pub(crate) const HEAD_BYTES: usize = 64 * 1_024;
/// Headers of a request.
pub(crate) const HEADERS: usize = 64;
/// Bytes of a body: the shape of the largest file (1 MiB of TOML) as JSON.
pub(crate) const BODY_BYTES: usize = 8 * 1_024 * 1_024;
/// How long a head may take, and a connection may rest between two requests.
pub(crate) const HEAD_TIME: Duration = Duration::from_secs(30);
/// How long a handshake may take.
pub(crate) const HANDSHAKE_TIME: Duration = Duration::from_secs(10);
/// How long a client may take none of what is sent to it.
pub(crate) const STALL_TIME: Duration = Duration::from_secs(30);
/// How long a request may take from its head to the head of its answer: a body that never ends is cut.
pub(crate) const REQUEST_TIME: Duration = Duration::from_mins(1);
/// Longest wait for news in one call.
pub(crate) const LONG_POLL_WAIT: Duration = Duration::from_secs(10);
/// Events and operations in one answer.
pub(crate) const PAGE: u32 = 1_000;

/// What a call that makes the driver work costs of the rate; any other costs one.
pub(crate) const WORK_COST: u32 = 20;
/// What may be asked at once.
const BURST: u32 = 4_000;
/// What is given back each second.
const PER_SECOND: u32 = 1_000;

/// The rate of one listener: a bucket that refills.
#[derive(Debug)]
pub(crate) struct Rate(Mutex<TokenBucket>);

impl Rate {
    /// A full bucket.
    pub(crate) fn new(now: Instant) -> Self {
        Self(Mutex::new(TokenBucket::new(PER_SECOND, BURST, now)))
    }

    /// Takes `cost`; if it is not there, says after how long it may be.
    pub(crate) fn take(&self, cost: u32, now: Instant) -> Result<(), Duration> {
        let mut bucket = self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        // `Retry-After` counts whole seconds.
        bucket.take(cost, now).map_err(|_wait| Duration::from_secs(1))
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{BURST, PER_SECOND, Rate};

    /// A burst is let through, what exceeds it is not, and time gives back no more than the rate.
    #[test]
    fn a_rate_bounds_what_is_asked_in_any_time() {
        let begun = Instant::now();
        let rate = Rate::new(begun);
        let taken = |now| (0..10 * BURST).filter(|_| rate.take(1, now).is_ok()).count();
        assert_eq!(taken(begun), BURST as usize);
        assert_eq!(taken(begun), 0);
        assert_eq!(taken(begun + Duration::from_secs(1)), PER_SECOND as usize);
        assert_eq!(taken(begun + Duration::from_hours(1)), BURST as usize);
        assert_eq!(taken(begun), 0, "a clock that goes back gives nothing");
    }
}
