//! Limits concurrent effects. It enforces the limits that `available` computes for the driver.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

/// One permit for each provider, and a pool that they share.
pub(crate) struct Permits {
    usage: Mutex<Usage>,
    released: Notify,
}

struct Usage {
    parallelism: usize,
    /// Running effects, by the provider's index.
    running: Vec<usize>,
    /// The limits of the providers that do not use the pool, by index.
    own: Vec<Option<usize>>,
}

/// The right to run one effect. Dropping it frees the permit.
pub(crate) struct Permit {
    permits: Arc<Permits>,
    provider: usize,
}

impl Permits {
    pub(crate) fn new(parallelism: usize, providers: usize) -> Arc<Self> {
        let usage = Usage { parallelism, running: vec![0; providers], own: vec![None; providers] };
        Arc::new(Self { usage: Mutex::new(usage), released: Notify::new() })
    }

    /// Takes the providers that have a limit in `own` out of the pool.
    pub(crate) fn set_own(&self, own: Vec<Option<usize>>) {
        let mut usage = self.usage();
        if usage.own != own {
            usage.own = own;
            self.released.notify_waiters();
        }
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
        let running = usage.running[provider];
        let is_free = usage.own[provider].map_or_else(
            || {
                let pooled = usage.running.iter().zip(&usage.own).filter(|(_, own)| own.is_none());
                let taken: usize = pooled.map(|(running, _)| *running.max(&1)).sum();
                running == 0 || taken < usage.parallelism
            },
            |limit| running < limit,
        );
        usage.running[provider] += usize::from(is_free);
        is_free
    }

    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.permits.usage().running[self.provider] -= 1;
        self.permits.released.notify_waiters();
    }
}
