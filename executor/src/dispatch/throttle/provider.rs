//! One provider as the dispatcher sees it: its bucket, its lanes, and its share of the permits (P4).

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicUsize},
    },
};

use reconciler_core::id::{GroupId, ProviderName};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{queue::Lane, rate_limit::RateLimiter};
use crate::{dispatch::job::LaneKind, plugin::Provider};

/// Looks under way at one provider at most: enough to hide its latency, too few to be a herd.
const LOOKS_MAX: usize = 8;

/// Probes that run at once for one group.
const GROUP_PROBES_MAX: usize = 16;

/// Probes that run at once at one provider. A group whose probes hang can take only half of them.
const PROBES_MAX: usize = 2 * GROUP_PROBES_MAX;

/// A provider and what limits the calls to it.
pub(crate) struct ThrottledProvider {
    pub(crate) name: ProviderName,
    pub(crate) provider: Arc<dyn Provider>,
    pub(crate) rate_limit: RateLimiter,
    /// Its index in [`Permits`](super::permits::Permits).
    pub(crate) index: usize,
    /// Effects that were taken for here and not yet reported.
    pub(crate) in_flight: AtomicUsize,
    pub(crate) looks: Arc<Semaphore>,
    probes: Arc<Semaphore>,
    group_probes: Mutex<BTreeMap<GroupId, Arc<Semaphore>>>,
    /// True while a listing is under way.
    pub(crate) listing: AtomicBool,
    make: Lane,
    tend: Lane,
    look: Lane,
}

impl ThrottledProvider {
    /// An idle provider.
    pub(crate) fn new(name: ProviderName, provider: Arc<dyn Provider>, index: usize) -> Self {
        Self {
            name,
            rate_limit: RateLimiter::new(provider.capabilities().rate),
            provider,
            index,
            in_flight: AtomicUsize::new(0),
            looks: Arc::new(Semaphore::new(LOOKS_MAX)),
            probes: Arc::new(Semaphore::new(PROBES_MAX)),
            group_probes: Mutex::default(),
            listing: AtomicBool::new(false),
            make: Lane::default(),
            tend: Lane::default(),
            look: Lane::default(),
        }
    }

    /// Waits until a probe of `group` may run. The semaphores are never closed, so this never returns `None`.
    pub(crate) async fn probe_permits(&self, group: &GroupId) -> Option<[OwnedSemaphorePermit; 2]> {
        let of_group = {
            let mut groups = self.group_probes.lock().unwrap_or_else(PoisonError::into_inner);
            let new = || Arc::new(Semaphore::new(GROUP_PROBES_MAX));
            Arc::clone(groups.entry(group.clone()).or_insert_with(new))
        };
        let of_group = of_group.acquire_owned().await.ok()?;
        Some([of_group, Arc::clone(&self.probes).acquire_owned().await.ok()?])
    }

    /// One lane.
    pub(crate) fn lane(&self, kind: LaneKind) -> &Lane {
        match kind {
            LaneKind::Make => &self.make,
            LaneKind::Tend => &self.tend,
            LaneKind::Look => &self.look,
        }
    }
}
