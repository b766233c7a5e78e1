//! Applies `--timeout` to everything that a verb waits for, and reports slow waits.

use std::{pin::pin, time::Duration};

use tokio::time::{Instant, sleep_until, timeout_at};
use tui_session::output::{
    exit::{Exit, Failure},
    print, style,
};

/// A wait longer than this is reported on stderr.
const NOTICE_AFTER: Duration = Duration::from_secs(1);
/// Replaces a timeout that would overflow the clock.
const FOREVER: Duration = Duration::from_hours(24 * 365 * 10);

/// The moment at which a `--timeout` expires.
#[derive(Clone, Copy, Debug)]
pub struct Deadline {
    timeout: Duration,
    until: Instant,
}

impl Deadline {
    /// Starts the timeout now.
    pub fn of(timeout: Duration) -> Self {
        Self { timeout, until: later(Instant::now(), timeout) }
    }

    pub const fn until(&self) -> Instant {
        self.until
    }

    pub fn is_over(&self) -> bool {
        self.until <= Instant::now()
    }

    /// Moves the deadline by the time since `started`, so that time at a prompt does not count.
    pub(crate) fn extended_by_time_since(self, started: Instant) -> Self {
        Self { until: later(self.until, started.elapsed()), ..self }
    }

    /// Awaits `future`, and prints "waiting for `what`" if that is slow.
    ///
    /// # Errors
    ///
    /// Fails when the deadline passes.
    pub async fn wait<T>(&self, what: &str, future: impl Future<Output = T>) -> Result<T, Failure> {
        let mut future = pin!(future);
        let notice_at = later(Instant::now(), NOTICE_AFTER).min(self.until);
        tokio::select! {
            biased;
            future = &mut future => return Ok(future),
            () = sleep_until(notice_at) => {}
        }
        if !self.is_over() {
            print::note(format!("waiting for {what}"));
        }
        timeout_at(self.until, future)
            .await
            .map_err(|_late| self.over(&format!("{what} did not arrive")))
    }

    /// The timeout failure that reports `problem`.
    pub(crate) fn over(&self, problem: &str) -> Failure {
        let timeout = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX);
        let text = format!("{problem} within --timeout {}", style::length(timeout));
        Failure::new(Exit::TimedOut, text).hint("levelhead status")
    }
}

fn later(from: Instant, length: Duration) -> Instant {
    from.checked_add(length).unwrap_or_else(|| from + FOREVER)
}
