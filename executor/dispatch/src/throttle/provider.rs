//! A provider together with its rate limit, queues and concurrency limits.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicUsize},
    },
};

use executor_plugin::Provider;
use reconciler_model::id::{GroupId, ProviderName};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{queue::Queue, rate_limit::RateLimiter};
use crate::job::QueueKind;

/// Concurrent inspections per provider: enough to hide latency without flooding it.
const INSPECTIONS_MAX: usize = 8;

/// Probes that run at once for one group.
const GROUP_PROBES_MAX: usize = 16;

/// Probes that run at once at one provider. A group whose probes hang can take only half of them.
const PROBES_MAX: usize = 2 * GROUP_PROBES_MAX;

/// A provider and the limits on calls to it.
pub(crate) struct ThrottledProvider {
    pub(crate) name: ProviderName,
    pub(crate) provider: Arc<dyn Provider>,
    pub(crate) rate_limit: RateLimiter,
    /// Its index in [`Permits`](super::permits::Permits).
    pub(crate) index: usize,
    /// Effects dispatched to this provider and not yet reported.
    pub(crate) in_flight: AtomicUsize,
    pub(crate) inspections: Arc<Semaphore>,
    probes: Arc<Semaphore>,
    group_probes: Mutex<BTreeMap<GroupId, Arc<Semaphore>>>,
    /// True while a listing is queued or running.
    pub(crate) listing: AtomicBool,
    create: Queue,
    other: Queue,
    inspect: Queue,
}

impl ThrottledProvider {
    pub(crate) fn new(name: ProviderName, provider: Arc<dyn Provider>, index: usize) -> Self {
        Self {
            name,
            rate_limit: RateLimiter::new(provider.capabilities().rate),
            provider,
            index,
            in_flight: AtomicUsize::new(0),
            inspections: Arc::new(Semaphore::new(INSPECTIONS_MAX)),
            probes: Arc::new(Semaphore::new(PROBES_MAX)),
            group_probes: Mutex::default(),
            listing: AtomicBool::new(false),
            create: Queue::default(),
            other: Queue::default(),
            inspect: Queue::default(),
        }
    }

    /// Waits until a probe of `group` may run. The semaphores are never closed, so this never
    /// returns `None`.
    pub(crate) async fn probe_permits(&self, group: &GroupId) -> Option<[OwnedSemaphorePermit; 2]> {
        let of_group = {
            let mut groups = self.group_probes.lock().unwrap_or_else(PoisonError::into_inner);
            let new = || Arc::new(Semaphore::new(GROUP_PROBES_MAX));
            Arc::clone(groups.entry(group.clone()).or_insert_with(new))
        };
        let of_group = of_group.acquire_owned().await.ok()?;
        Some([of_group, Arc::clone(&self.probes).acquire_owned().await.ok()?])
    }

    pub(crate) fn queue(&self, kind: QueueKind) -> &Queue {
        match kind {
            QueueKind::Create => &self.create,
            QueueKind::Other => &self.other,
            QueueKind::Inspect => &self.inspect,
        }
    }
}
