//! State shared by the dispatcher's tasks.

use std::{
    collections::{BTreeMap, HashSet},
    hash::{Hash, Hasher},
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use executor_plugin::Preflight;
use executor_proxy::service::Services;
use reconciler_model::{
    id::{Fence, ProviderName, Uuid},
    observed::ProviderMetadata,
};
use tokio::sync::{Notify, Semaphore};

use super::{
    dedup::Ledger,
    notice::Notice,
    report::ReportSink,
    throttle::{permits::Permits, provider::ThrottledProvider},
};

/// Returns the current fence without blocking.
pub type FenceReader = Arc<dyn Fn() -> Fence + Send + Sync>;

pub(crate) struct Shared {
    pub(super) run: Uuid,
    pub(super) fence: FenceReader,
    pub(super) report: ReportSink,
    pub(super) preflights: Mutex<Arc<[Arc<dyn Preflight>]>>,
    pub(super) providers: BTreeMap<ProviderName, Arc<ThrottledProvider>>,
    pub(super) watched: Mutex<HashSet<WatchKey>>,
    pub(super) preparing: Mutex<Vec<std::sync::Weak<Mutex<executor_plugin::Preparing>>>>,
    pub(super) parallelism: usize,
    pub(super) permits: Arc<Permits>,
    pub(super) ledger: Mutex<Ledger>,
    pub(super) in_flight: AtomicUsize,
    pub(super) notices: Arc<Mutex<Vec<Notice>>>,
    pub(super) kills: super::kill::Kills,
    pub(super) settled: Notify,
    pub(super) closed: AtomicBool,
    /// Notified when shutdown begins.
    pub(super) closing: Notify,
    pub(super) services: OnceLock<Services>,
    /// Permits for effects that wait in `gate` without counting as in flight at their provider.
    pub(super) uncounted: Arc<Semaphore>,
    pub(super) has_freed_permit: AtomicBool,
}

impl Shared {
    /// True once shutdown has begun.
    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::SeqCst)
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Identifies a watched workload. An attempt has one workload at a time, so only the attempt is
/// hashed.
#[derive(PartialEq, Eq)]
pub(crate) struct WatchKey(pub(super) Uuid, pub(super) ProviderMetadata);

impl Hash for WatchKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write(self.0.as_bytes());
    }
}
