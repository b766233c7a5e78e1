//! A provider that responds immediately, ends workloads on request and timestamps its calls.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant, SystemTime},
};

use executor::plugin::{
    BoxFuture, Capabilities, EffectContext, Exit, Fencing, Leased, Provider, SessionSink,
    StartRequest,
};
use reconciler_core::{
    effect::{
        Certainty, EffectFailure, ExitStatus, FailureClass, Inspection, Listing, NodeRequest,
        OwnedLease,
    },
    id::{AttemptId, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
};
use tokio::sync::{mpsc, oneshot};

pub(crate) struct InstantProvider {
    capabilities: Capabilities,
    /// The leases that listings return.
    owned: Vec<OwnedLease>,
    watched: Mutex<BTreeMap<LeaseId, oneshot::Sender<()>>>,
    /// The number of upcoming creates to refuse.
    refusals: AtomicU32,
    /// The wall-clock time of each slot's latest lease.
    leased: Mutex<BTreeMap<LogicalNodeId, SystemTime>>,
    calls: mpsc::UnboundedSender<Instant>,
}

impl InstantProvider {
    /// Creates a provider that lists `owned`. The receiver gets the time of each create and
    /// destroy.
    pub(crate) fn new(owned: Vec<OwnedLease>) -> (Arc<Self>, mpsc::UnboundedReceiver<Instant>) {
        let (calls, receiver) = mpsc::unbounded_channel();
        let capabilities = Capabilities {
            kind: "instant",
            version: 1,
            fencing: Fencing::Advisory,
            visibility: Duration::ZERO,
            listing_period: Duration::from_hours(1),
            rate: None,
            images: false,
            resources: false,
            hooks: false,
            probes: false,
            agents: false,
            secrets: false,
            mounts: Vec::new(),
        };
        let (watched, leased) = (Mutex::default(), Mutex::default());
        let refusals = AtomicU32::new(0);
        (Arc::new(Self { capabilities, owned, watched, refusals, leased, calls }), receiver)
    }

    /// Ends the workload of a lease. Returns false if it is not watched yet.
    pub(crate) fn end(&self, lease: &LeaseId) -> bool {
        self.watched().remove(lease).is_some_and(|sender| sender.send(()).is_ok())
    }

    /// Ends every workload that is watched.
    pub(crate) fn end_all(&self) {
        for sender in std::mem::take(&mut *self.watched()).into_values() {
            // The watcher may already be gone.
            sender.send(()).unwrap_or_default();
        }
    }

    /// Makes the next `n` creates fail definitely.
    pub(crate) fn refuse(&self, n: u32) {
        self.refusals.store(n, Ordering::Relaxed);
    }

    /// The time of the slot's latest lease.
    pub(crate) fn leased_at(&self, slot: &LogicalNodeId) -> Option<SystemTime> {
        self.leased.lock().unwrap_or_else(PoisonError::into_inner).get(slot).copied()
    }

    fn refuses(&self) -> bool {
        let less = |n: u32| n.checked_sub(1);
        self.refusals.fetch_update(Ordering::Relaxed, Ordering::Relaxed, less).is_ok()
    }

    fn watched(&self) -> MutexGuard<'_, BTreeMap<LeaseId, oneshot::Sender<()>>> {
        self.watched.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn called(&self) {
        // The receiver is dropped after the measurement.
        self.calls.send(Instant::now()).unwrap_or_default();
    }
}

/// The lease ID of an attempt.
pub(crate) fn lease_id(slot: &LogicalNodeId, attempt: AttemptId) -> LeaseId {
    LeaseId::new(&format!("{slot}.{}", attempt.ordinal))
}

impl Provider for InstantProvider {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        self.called();
        if self.refuses() {
            let failure = EffectFailure {
                certainty: Certainty::Definite,
                class: FailureClass::Unavailable,
                message: "refused".into(),
            };
            return Box::pin(async move { Err(failure) });
        }
        let mut leased = self.leased.lock().unwrap_or_else(PoisonError::into_inner);
        leased.insert(ctx.slot.clone(), SystemTime::now());
        drop(leased);
        let id = lease_id(&ctx.slot, ctx.attempt);
        let lease = LeaseFacts { id, fence: ctx.fence, handle: ProviderMetadata::default() };
        Box::pin(async move { Ok(Leased { lease, endpoint: Some(Endpoint::default()) }) })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        Box::pin(async { Ok(Some(Endpoint::default())) })
    }

    fn list_owned(&self, _run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(async { Listing::Complete(self.owned.clone()) })
    }

    fn inspect<'a>(
        &'a self,
        _run: Uuid,
        _slot: &'a LogicalNodeId,
        _attempt: AttemptId,
        _lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async { Inspection::Absent })
    }

    fn destroy_lease<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        self.called();
        Box::pin(async { Ok(()) })
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _start: &'a StartRequest,
        _sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let facts = BTreeMap::from([("of".to_owned(), ctx.attempt.uuid.to_string())]);
        Box::pin(async { Ok(ProviderMetadata::new(facts)) })
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
        _grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async { Ok(()) })
    }

    fn complete_bootstrap<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async { Ok(()) })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        _workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let (end, ended) = oneshot::channel();
        self.watched().insert(lease.id.clone(), end);
        Some(Box::pin(async move {
            if ended.await.is_err() {
                // A newer watch replaced this one.
                std::future::pending::<()>().await;
            }
            Exit { status: ExitStatus::Code(0), tail: "".into() }
        }))
    }
}
