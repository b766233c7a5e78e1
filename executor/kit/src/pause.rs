//! A timeout that does not count time in which this process was stopped.
//!
//! The monotonic clock keeps running under SIGSTOP, in a frozen cgroup and in some paused virtual
//! machines. With a plain timeout, all work in progress would expire at the moment the process
//! resumes.

use std::{future::Future, pin::pin, time::Duration};

use tokio::time::{Instant, error::Elapsed, timeout_at};

/// A timeout is waited out in slices of half the remaining time, and at least this long. A slice
/// that ends later than planned by more than this is not counted, so a stop that goes unnoticed
/// costs at most half of what was left.
const SLICE: Duration = Duration::from_millis(500);

/// Like [`tokio::time::timeout`], but counts only the time in which this process ran.
pub async fn timeout<F: Future>(limit: Duration, work: F) -> Result<F::Output, Elapsed> {
    let mut work = pin!(work);
    let mut deadline = Instant::now() + limit;
    loop {
        let begun = Instant::now();
        let until = deadline.min(begun + SLICE.max(deadline.saturating_duration_since(begun) / 2));
        let elapsed = match timeout_at(until, &mut work).await {
            Ok(output) => return Ok(output),
            Err(elapsed) => elapsed,
        };
        let now = Instant::now();
        if now.saturating_duration_since(until) > SLICE {
            deadline += now.saturating_duration_since(begun);
        } else if now >= deadline {
            return Err(elapsed);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_stop_of_the_process_does_not_count() {
        let limit = Duration::from_secs(3);
        let waiting = tokio::spawn(timeout(limit, pending::<()>()));
        tokio::task::yield_now().await;
        tokio::time::advance(Duration::from_mins(1)).await;
        let resumed = Instant::now();
        assert!(waiting.await.unwrap().is_err());
        assert_eq!(resumed.elapsed(), limit);
    }
}
