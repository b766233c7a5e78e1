//! The API's limits, with their reasons, and its rate limiter.

use std::{
    sync::Mutex,
    time::{Duration, Instant},
};

use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use executor_kit::token_bucket::TokenBucket;

/// The maximum number of connections per listener. It allows hundreds of idle clients and is half
/// of the usual file descriptor limit.
pub(crate) const CONNECTIONS: usize = 512;
/// The maximum number of agent connections, including unauthenticated ones. Each costs a file
/// descriptor and a task.
pub(crate) const AGENTS: usize = 16_384;
/// The maximum number of watch streams. Each costs a task, and a copy of the snapshot while that is
/// sent.
pub(crate) const WATCHERS: usize = 256;
/// The maximum size of a request's line and headers: enough for a token and a proxy's headers.
pub(crate) const HEAD_BYTES: usize = 64 * 1_024;
/// The maximum number of request headers.
pub(crate) const HEADERS: usize = 64;
/// The maximum size of a request body: enough for the largest config file (1 MiB of TOML) as JSON.
pub(crate) const BODY_BYTES: usize = 8 * 1_024 * 1_024;
/// The timeout for reading request headers, which is also the idle timeout between requests.
pub(crate) const HEAD_TIME: Duration = Duration::from_secs(30);
/// The timeout of a TLS handshake.
pub(crate) const HANDSHAKE_TIME: Duration = Duration::from_secs(10);
/// How long a client may go without reading any of its response.
pub(crate) const STALL_TIME: Duration = Duration::from_secs(30);
/// The timeout from a request's headers to those of its response. It also ends a body that never
/// finishes.
pub(crate) const REQUEST_TIME: Duration = Duration::from_mins(1);
/// The longest wait of a long-polling request.
pub(crate) const LONG_POLL_WAIT: Duration = Duration::from_secs(10);
/// The maximum number of events or operations per response.
pub(crate) const PAGE: u32 = 1_000;
/// The page size if the request has no `limit`.
pub(crate) const PAGE_DEFAULT: u32 = 100;

/// The rate limit cost of a `POST`, which makes the driver work. Other requests cost 1.
pub(crate) const WORK_COST: u32 = 20;
/// The capacity of the token bucket.
const BURST: u32 = 4_000;
/// The refill rate of the token bucket.
const PER_SECOND: u32 = 1_000;

/// Validates the requested page size.
pub(crate) fn page_size(limit: Option<u32>) -> Result<u32, Refusal> {
    match limit.unwrap_or(PAGE_DEFAULT) {
        limit @ 1..=PAGE => Ok(limit),
        limit => {
            Err(refuse(RefusalKind::Invalid, format!("`limit` must be 1 to {PAGE}, not {limit}")))
        }
    }
}

/// The rate limiter of one listener.
#[derive(Debug)]
pub(crate) struct Rate(Mutex<TokenBucket>);

impl Rate {
    pub(crate) fn new(now: Instant) -> Self {
        Self(Mutex::new(TokenBucket::new(PER_SECOND, BURST, now)))
    }

    /// Takes `cost` tokens, or returns how long the client should wait.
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

    #[test]
    fn allows_a_burst_and_then_the_steady_rate() {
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
