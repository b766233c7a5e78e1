//! The time that a verb has, counted from its start: it bounds whatever the verb waits for, and what takes long is
//! told.

use std::{pin::pin, time::Duration};

use tokio::time::{Instant, sleep_until, timeout_at};

use crate::cli::output::{
    exit::{Exit, Failure},
    print, style,
};

/// How long something may take before somebody is told what is waited for.
const NOTICE_AFTER: Duration = Duration::from_secs(1);
/// Stands for a time that no clock reaches.
const FOREVER: Duration = Duration::from_hours(24 * 365 * 10);

/// The time that is left of a `--timeout`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadline {
    timeout: Duration,
    until: Instant,
}

impl Deadline {
    /// The whole of `timeout`, from now on.
    pub(crate) fn of(timeout: Duration) -> Self {
        Self { timeout, until: later(Instant::now(), timeout) }
    }

    /// When it is over.
    pub(crate) const fn until(&self) -> Instant {
        self.until
    }

    /// True once it is over.
    pub(crate) fn is_over(&self) -> bool {
        self.until <= Instant::now()
    }

    /// The same without what passed since `started`, in which a person was asked.
    pub(crate) fn extended_by_time_since(self, started: Instant) -> Self {
        Self { until: later(self.until, started.elapsed()), ..self }
    }

    /// Waits for `found`; while that takes long, says that `what` is waited for.
    ///
    /// # Errors
    /// Fails once time is up.
    pub(crate) async fn wait<T>(
        &self,
        what: &str,
        found: impl Future<Output = T>,
    ) -> Result<T, Failure> {
        let mut found = pin!(found);
        let notice_at = later(Instant::now(), NOTICE_AFTER).min(self.until);
        tokio::select! {
            biased;
            found = &mut found => return Ok(found),
            () = sleep_until(notice_at) => {}
        }
        if !self.is_over() {
            print::note(format!("waiting for {what}"));
        }
        timeout_at(self.until, found)
            .await
            .map_err(|_late| self.over(&format!("{what} did not come")))
    }

    /// That time is up, and what did not come in it.
    pub(crate) fn over(&self, problem: &str) -> Failure {
        let timeout = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX);
        let text = format!("{problem} within --timeout {}", style::length(timeout));
        Failure::new(Exit::TimedOut, text).hint("levelhead status")
    }
}

fn later(from: Instant, length: Duration) -> Instant {
    from.checked_add(length).unwrap_or_else(|| from + FOREVER)
}
