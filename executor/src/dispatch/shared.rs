//! What the dispatcher's tasks have in common: the run, the grounds, what is under way, where reports go.

use std::{
    collections::{BTreeMap, HashSet},
    hash::{Hash, Hasher},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use reconciler_core::{
    id::{Fence, ProviderName, Uuid},
    observed::ProviderMetadata,
};
use tokio::sync::Notify;

use super::{
    dedup::Ledger,
    notice::Notice,
    report::ReportSink,
    throttle::{permits::Permits, provider::ThrottledProvider},
};
use crate::plugin::Preflight;

/// Reads the fence that is in force now; it neither waits nor fails.
pub type FenceReader = Arc<dyn Fn() -> Fence + Send + Sync>;

/// What the dispatcher's tasks have in common.
pub(crate) struct Shared {
    pub(super) run: Uuid,
    pub(super) fence: FenceReader,
    pub(super) report: ReportSink,
    pub(super) preflights: Vec<Arc<dyn Preflight>>,
    pub(super) grounds: BTreeMap<ProviderName, Arc<ThrottledProvider>>,
    pub(super) watched: Mutex<HashSet<Mark>>,
    pub(super) parallelism: usize,
    pub(super) permits: Arc<Permits>,
    pub(super) ledger: Mutex<Ledger>,
    pub(super) in_flight: AtomicUsize,
    pub(super) notices: Arc<Mutex<Vec<Notice>>>,
    pub(super) settled: Notify,
    pub(super) closed: AtomicBool,
}

impl Shared {
    /// True if nothing new may begin.
    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::SeqCst)
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A workload of an attempt. Attempts have one at a time, so it is found by its attempt.
#[derive(PartialEq, Eq)]
pub(crate) struct Mark(pub(super) Uuid, pub(super) ProviderMetadata);

impl Hash for Mark {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write(self.0.as_bytes());
    }
}
