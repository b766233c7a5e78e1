//! Keeps a request open while the driver pulls images or lists providers for it.

use std::{pin::pin, time::Duration};

use tokio::time::{Instant, timeout};

/// The time between two checks of the driver.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// Awaits `request` until `limit` has passed in which the driver was never busy with it. `None` if it has.
pub(super) async fn timeout_unless_busy<T, F: Future<Output = bool>>(
    limit: Duration,
    request: impl Future<Output = T>,
    is_busy: impl Fn() -> F,
) -> Option<T> {
    let (mut request, mut until) = (pin!(request), Instant::now() + limit);
    while Instant::now() < until {
        if let Ok(response) = timeout(CHECK_EVERY, &mut request).await {
            return Some(response);
        }
        if timeout(CHECK_EVERY, is_busy()).await == Ok(true) {
            until = Instant::now() + limit;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_busy_driver_extends_the_timeout() {
        let (limit, slow) =
            (Duration::from_secs(30), || tokio::time::sleep(Duration::from_mins(10)));
        assert_eq!(timeout_unless_busy(limit, slow(), async || true).await, Some(()));
        assert_eq!(timeout_unless_busy(limit, slow(), async || false).await, None);
    }
}
