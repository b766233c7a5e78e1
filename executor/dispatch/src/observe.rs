//! Requests for listings, inspections and workload watches, and slot notifications for providers.

use std::{
    collections::HashSet,
    sync::{Arc, MutexGuard, PoisonError, atomic::Ordering},
    time::Duration,
};

use executor_util::task;
use reconciler_model::{
    effect::{Inspection, Listing},
    id::{AttemptId, Fence, LogicalNodeId, ProviderName, SessionId},
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
};

use super::{
    dispatcher::Dispatcher,
    job::Job,
    report::Report,
    shared::{Shared, WatchKey},
};

impl Dispatcher {
    /// Requests a listing of `provider`, unless one is already queued or running. The result is a
    /// [`Report::Listed`].
    pub fn observe_listing(&self, provider: &ProviderName) {
        let shared = &self.shared;
        if shared.is_closed() {
            return;
        }
        match shared.providers.get(provider) {
            Some(throttled) => {
                if !throttled.listing.swap(true, Ordering::SeqCst) {
                    shared.enqueue(throttled, Job::List);
                }
            }
            None => shared.report_later(Report::Listed {
                provider: provider.clone(),
                listing: Listing::Unknown(Redacted::new("the provider does not exist")),
                visibility: Duration::ZERO,
            }),
        }
    }

    /// The sites of `provider`, if it has any.
    pub fn sites(&self, provider: &ProviderName) -> Option<&dyn executor_plugin::Sites> {
        self.shared.providers.get(provider)?.provider.sites()
    }

    /// Requests an inspection of one attempt. The result is a [`Report::Looked`].
    pub fn inspect(
        &self,
        slot: LogicalNodeId,
        attempt: AttemptId,
        provider: &ProviderName,
        lease: Option<LeaseFacts>,
    ) {
        let shared = &self.shared;
        if shared.is_closed() {
            return;
        }
        match shared.providers.get(provider) {
            Some(throttled) => shared.enqueue(throttled, Job::Inspect { slot, attempt, lease }),
            None => shared.report_later(Report::Looked {
                provider: provider.clone(),
                slot,
                attempt,
                look: Inspection::Unknown { why: Redacted::new("the provider does not exist") },
            }),
        }
    }

    /// Requests the last output lines of a session. If there are any, they arrive as a
    /// [`Report::Said`].
    pub fn last_lines(
        &self,
        of: (LogicalNodeId, AttemptId, SessionId),
        provider: &ProviderName,
        lease: LeaseFacts,
    ) {
        let (shared, (slot, attempt, session)) = (&self.shared, of);
        if let Some(throttled) = shared.providers.get(provider).filter(|_| !shared.is_closed()) {
            shared.enqueue(throttled, Job::LastLines { slot, attempt, session, lease });
        }
    }

    /// Tells every provider to discard what it retains for a removed slot, such as logs. Does
    /// nothing if `fence` is stale.
    pub fn forget(&self, slot: &LogicalNodeId, fence: Fence) {
        let present = (self.shared.fence)();
        if present != fence {
            tracing::warn!(
                %slot, %fence, %present,
                "a newer driver owns the run; keeping the slot's files"
            );
            return;
        }
        for throttled in self.shared.providers.values() {
            throttled.provider.forget(slot, fence);
        }
    }

    /// Tells `provider` that `attempt` now serves `slot`. Does nothing if `fence` is stale.
    pub fn serves(
        &self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        provider: &ProviderName,
        fence: Fence,
    ) {
        if let Some(throttled) = self.shared.providers.get(provider)
            && (self.shared.fence)() == fence
        {
            throttled.provider.serves(slot, attempt);
        }
    }

    /// Watches for a workload's exit, if its provider supports that. The result is a
    /// [`Report::Exited`].
    ///
    /// Does nothing if the workload is already being watched.
    pub fn watch(
        &self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        provider: &ProviderName,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) {
        let Some(throttled) = self.shared.providers.get(provider) else { return };
        let key = || WatchKey(attempt.uuid, workload.clone());
        if self.shared.is_closed() || !self.shared.watched().insert(key()) {
            return;
        }
        let (slot, lease, workload, key) = (slot.clone(), lease.clone(), workload.clone(), key());
        let provider = Arc::clone(&throttled.provider);
        let watched = WatchGuard { shared: Arc::clone(&self.shared), key };
        task::spawn(async move {
            let Some(end) = provider.watch(&lease, &workload) else { return };
            let exit = end.await;
            // Unregister first, because the receiver of the report may ask for a new watch.
            let shared = watched.finish();
            (shared.report)(Report::Exited { slot, attempt, workload, exit });
        });
    }
}

/// Unregisters a watch when it is dropped.
struct WatchGuard {
    shared: Arc<Shared>,
    key: WatchKey,
}

impl WatchGuard {
    /// Unregisters the watch, and returns the state needed to report its result.
    fn finish(self) -> Arc<Shared> {
        Arc::clone(&self.shared)
    }
}

impl Drop for WatchGuard {
    fn drop(&mut self) {
        self.shared.watched().remove(&self.key);
        if std::thread::panicking() {
            tracing::warn!("a workload watch panicked; falling back to inspections");
        }
    }
}

impl Shared {
    fn report_later(self: &Arc<Self>, report: Report) {
        let shared = Arc::clone(self);
        task::spawn(async move { (shared.report)(report) });
    }

    fn watched(&self) -> MutexGuard<'_, HashSet<WatchKey>> {
        self.watched.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
