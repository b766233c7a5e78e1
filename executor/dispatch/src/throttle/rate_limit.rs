//! Limits the rate of calls to one provider.
//!
//! Waiters are served in order. Each of the provider's queues has at most one waiter, so a burst of
//! creations cannot starve inspections and deletions. A pause that the provider requests applies to
//! all queues.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use executor_kit::token_bucket::TokenBucket;
use executor_plugin::Rate;
use tokio::time::Instant;

/// Upper bound on a pause that a provider requests.
const PAUSE_MAX: Duration = Duration::from_hours(1);

/// Limits the calls to one provider.
pub(crate) struct RateLimiter {
    state: Mutex<State>,
    /// Held by the waiter at the front of the line.
    front: tokio::sync::Mutex<()>,
}

struct State {
    /// `None` if the provider declares no rate, so that only pauses apply.
    bucket: Option<TokenBucket>,
    paused_until: Option<Instant>,
}

impl RateLimiter {
    /// Creates a limiter with its whole burst available.
    pub(crate) fn new(rate: Option<Rate>) -> Self {
        let bucket = rate
            .filter(|rate| rate.per_second > 0)
            .map(|rate| TokenBucket::new(rate.per_second, rate.burst, Instant::now().into_std()));
        let state = Mutex::new(State { bucket, paused_until: None });
        Self { state, front: tokio::sync::Mutex::new(()) }
    }

    /// Waits until a call is allowed, and counts it.
    pub(crate) async fn take(&self) {
        if self.is_unlimited() {
            return;
        }
        let _front = self.front.lock().await;
        while let Some(until) = self.try_take(Instant::now()) {
            tokio::time::sleep_until(until).await;
        }
    }

    /// Counts a call that cannot wait. It delays later calls instead.
    pub(crate) fn charge(&self) {
        if let Some(bucket) = &mut self.state().bucket {
            bucket.charge(Instant::now().into_std());
        }
    }

    /// Blocks all calls for `length`.
    pub(crate) fn pause(&self, length: Duration) {
        let until = Instant::now() + length.min(PAUSE_MAX);
        let mut state = self.state();
        state.paused_until = Some(state.paused_until.map_or(until, |old| old.max(until)));
    }

    /// True during a pause that the provider requested.
    pub(crate) fn is_paused(&self) -> bool {
        self.state().paused_until.is_some_and(|until| Instant::now() < until)
    }

    fn is_unlimited(&self) -> bool {
        let state = self.state();
        state.bucket.is_none() && state.paused_until.is_none()
    }

    /// Takes a token, or returns when to try again.
    fn try_take(&self, now: Instant) -> Option<Instant> {
        let mut state = self.state();
        if let Some(until) = state.paused_until.filter(|until| now < *until) {
            return Some(until);
        }
        state.paused_until = None;
        state.bucket.as_mut()?.take(1, now.into_std()).err().map(|wait| now + wait)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
