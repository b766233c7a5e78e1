//! Limits concurrent effects. It enforces the limits that `available` computes for the driver.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

/// One permit for each provider, and a pool that they share.
pub(crate) struct Permits {
    usage: Mutex<Usage>,
    released: Notify,
}

struct Usage {
    /// Free permits in the pool.
    pool: usize,
    /// Running effects, by the provider's index.
    running: Vec<usize>,
}

/// The right to run one effect. Dropping it frees the permit.
pub(crate) struct Permit {
    permits: Arc<Permits>,
    provider: usize,
}

impl Permits {
    pub(crate) fn new(parallelism: usize, providers: usize) -> Arc<Self> {
        let usage =
            Usage { pool: parallelism.saturating_sub(providers), running: vec![0; providers] };
        Arc::new(Self { usage: Mutex::new(usage), released: Notify::new() })
    }

    /// Waits for a permit for the provider with this index.
    pub(crate) async fn acquire(self: &Arc<Self>, provider: usize) -> Permit {
        loop {
            let released = self.released.notified();
            if self.try_take(provider) {
                return Permit { permits: Arc::clone(self), provider };
            }
            released.await;
        }
    }

    fn try_take(&self, provider: usize) -> bool {
        let mut usage = self.usage();
        let from_pool = usize::from(usage.running[provider] > 0);
        let Some(pool) = usage.pool.checked_sub(from_pool) else { return false };
        usage.pool = pool;
        usage.running[provider] += 1;
        true
    }

    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut usage = self.permits.usage();
        usage.running[self.provider] -= 1;
        usage.pool += usize::from(usage.running[self.provider] > 0);
        drop(usage);
        self.permits.released.notify_waiters();
    }
}
