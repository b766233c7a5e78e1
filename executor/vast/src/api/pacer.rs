//! Spaces the requests to one endpoint, by the least interval that the service has asked for.
//!
//! The intervals differ by endpoint and account, so none is built in. Until a response names one,
//! each request waits only for the one before it.

use std::{
    pin::pin,
    sync::Mutex,
    time::{Duration, Instant},
};

use executor_util::mutex::locked;
use tokio::{
    sync::MutexGuard,
    time::{sleep_until, timeout, timeout_at},
};

/// How long a slow request delays the next one.
const OVERLAP_AFTER: Duration = Duration::from_secs(1);
/// The bounds of an interval that has to be guessed.
const GUESS_MIN: Duration = Duration::from_millis(250);
const GUESS_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Pacer {
    queue: tokio::sync::Mutex<()>,
    pace: Mutex<Pace>,
}

#[derive(Debug, Default)]
struct Pace {
    interval: Duration,
    /// True if the service named the interval. A guessed one shrinks while requests succeed.
    is_named: bool,
    /// The requests in a row that were too frequent.
    rejections: u32,
    next_at: Option<Instant>,
}

/// The right to send the next request.
pub(crate) struct Turn<'a> {
    pacer: &'a Pacer,
    first: MutexGuard<'a, ()>,
}

impl Pacer {
    /// Waits until a request may be sent. Returns `None` if that would be after `by`.
    pub(super) async fn turn(&self, by: Instant) -> Option<Turn<'_>> {
        let first = timeout_at(by.into(), self.queue.lock()).await.ok()?;
        while let Some(at) = self.next_at() {
            if at > by {
                return None;
            }
            sleep_until(at.into()).await;
        }
        (Instant::now() <= by).then_some(Turn { pacer: self, first })
    }

    /// The time of the next request, if that is not now.
    fn next_at(&self) -> Option<Instant> {
        locked(&self.pace).next_at.filter(|at| *at > Instant::now())
    }

    /// Records a request that was not rejected as too frequent.
    pub(super) fn accepted(&self) {
        let mut pace = locked(&self.pace);
        pace.rejections = 0;
        if !pace.is_named {
            pace.interval = pace.interval.mul_f64(0.95);
        }
        pace.delay(Duration::ZERO);
    }

    /// Records a request that was too frequent, with the interval and the wait that it was given.
    pub(super) fn rejected(&self, named: Option<Duration>, wait: Duration) {
        let mut pace = locked(&self.pace);
        pace.interval = named.unwrap_or_else(|| (pace.interval * 2).clamp(GUESS_MIN, GUESS_MAX));
        pace.is_named = named.is_some();
        // Each rejection may start a penalty that is longer than the named interval.
        let penalty = named.unwrap_or_default() * pace.rejections.min(4);
        pace.rejections = pace.rejections.saturating_add(1);
        pace.delay(wait.max(penalty));
    }
}

impl Pace {
    fn delay(&mut self, at_least: Duration) {
        self.next_at = self.next_at.max(Some(Instant::now() + self.interval.max(at_least)));
    }
}

impl Turn<'_> {
    /// Runs `request`, which must report its result to the pacer.
    pub(super) async fn run<T>(self, request: impl Future<Output = T>) -> T {
        locked(&self.pacer.pace).delay(Duration::ZERO);
        let mut request = pin!(request);
        if let Ok(result) = timeout(OVERLAP_AFTER, &mut request).await {
            return result;
        }
        drop(self.first);
        request.await
    }
}
