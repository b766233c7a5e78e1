//! A scripted provider that counts its calls, and a dispatcher around it.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use executor_dispatch::{Dispatcher, Report, Settings};
use executor_plugin::{
    BoxFuture, Capabilities, EffectContext, Exit, Fencing, Leased, Provider, Rate,
    SessionObservation, SessionSink, StartRequest,
};
use executor_secret::Secrets;
use executor_testing::{FENCE, RUN, attempt, lease, name, request};
use reconciler_core::{
    durable::Durable,
    effect::{
        EffectFailure, EffectReport, ExitStatus, Inspection, Intent, Listing, NodeManagerCommand,
        NodeRequest, idempotency_key,
    },
    id::{AttemptId, Fence, LogicalNodeId, OperationId, ProviderName, SessionId, StepId, Uuid},
    observed::{Endpoint, LeaseFacts, ProviderMetadata, SessionStage},
    redact::Redacted,
    time::{Millis, Timestamp},
};
use tokio::sync::mpsc;

/// The behaviour of the next effects.
#[derive(Clone)]
pub(crate) enum Behaviour {
    Succeed,
    Fail(EffectFailure),
    Take(Duration),
    Panic,
}

/// A scripted provider.
pub(crate) struct Fake {
    capabilities: Capabilities,
    behaviour: Mutex<Behaviour>,
    pub(crate) effects: AtomicUsize,
    pub(crate) finished: AtomicUsize,
    pub(crate) listings: AtomicUsize,
    in_flight: AtomicUsize,
    pub(crate) max_in_flight: AtomicUsize,
    pub(crate) order: Mutex<Vec<LogicalNodeId>>,
}

impl Fake {
    pub(crate) fn new(behaviour: Behaviour, rate: Option<Rate>) -> Arc<Self> {
        Arc::new(Self {
            capabilities: Capabilities {
                kind: "fake",
                version: 1,
                fencing: Fencing::Advisory,
                visibility: Duration::from_secs(5),
                listing_period: Duration::from_secs(15),
                rate,
                images: false,
                resources: false,
                hooks: false,
                probes: false,
                agents: false,
                secrets: false,
                mounts: Vec::new(),
            },
            behaviour: Mutex::new(behaviour),
            effects: AtomicUsize::new(0),
            finished: AtomicUsize::new(0),
            listings: AtomicUsize::new(0),
            in_flight: AtomicUsize::new(0),
            max_in_flight: AtomicUsize::new(0),
            order: Mutex::default(),
        })
    }

    pub(crate) fn count(&self) -> usize {
        self.effects.load(Ordering::SeqCst)
    }

    pub(crate) fn behave(&self, behaviour: Behaviour) {
        *self.behaviour.lock().expect("the lock is not poisoned") = behaviour;
    }

    async fn act(&self, slot: &LogicalNodeId) -> Result<(), EffectFailure> {
        self.effects.fetch_add(1, Ordering::SeqCst);
        self.order.lock().expect("the lock is not poisoned").push(slot.clone());
        let now = self.in_flight.fetch_add(1, Ordering::SeqCst) + 1;
        self.max_in_flight.fetch_max(now, Ordering::SeqCst);
        let behaviour = self.behaviour.lock().expect("the lock is not poisoned").clone();
        let result = match behaviour {
            Behaviour::Succeed => Ok(()),
            Behaviour::Fail(failure) => Err(failure),
            Behaviour::Take(time) => {
                tokio::time::sleep(time).await;
                Ok(())
            }
            Behaviour::Panic => panic!("scripted panic"),
        };
        self.in_flight.fetch_sub(1, Ordering::SeqCst);
        self.finished.fetch_add(1, Ordering::SeqCst);
        result
    }
}

impl Provider for Fake {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        Box::pin(async move {
            self.act(&ctx.slot).await?;
            Ok(Leased { lease: lease(), endpoint: None })
        })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        Box::pin(async move { self.act(&ctx.slot).await.map(|()| None) })
    }

    fn list_owned(&self, _run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(async move {
            self.listings.fetch_add(1, Ordering::SeqCst);
            tokio::time::sleep(Duration::from_millis(50)).await;
            Listing::Complete(Vec::new())
        })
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
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(self.act(&ctx.slot))
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            let stage = SessionStage::SwactorStarting;
            sink(SessionObservation { seq: 1, stage, line: None });
            self.act(&ctx.slot).await.map(|()| ProviderMetadata::default())
        })
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
        _grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(self.act(&ctx.slot))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(self.act(&ctx.slot))
    }

    fn watch(
        &self,
        _lease: &LeaseFacts,
        _workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        Some(Box::pin(async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            Exit { status: ExitStatus::Code(0), tail: Redacted::default() }
        }))
    }
}

/// A dispatcher with a fence that the test controls and a queue of its reports.
pub(crate) struct Fixture {
    pub(crate) dispatcher: Dispatcher,
    pub(crate) reports: mpsc::UnboundedReceiver<Report>,
    pub(crate) fence: Arc<AtomicU64>,
}

impl Fixture {
    pub(crate) fn over(provider: &Arc<Fake>, parallelism: usize) -> Self {
        let provider: Arc<dyn Provider> = Arc::<Fake>::clone(provider);
        Self::over_all(BTreeMap::from([(name("fake"), provider)]), parallelism)
    }

    pub(crate) fn over_all(
        providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
        parallelism: usize,
    ) -> Self {
        Self::with_callback(providers, parallelism, || {})
    }

    /// A dispatcher that calls `on_report` synchronously for each report.
    pub(crate) fn with_callback(
        providers: BTreeMap<ProviderName, Arc<dyn Provider>>,
        parallelism: usize,
        on_report: impl Fn() + Send + Sync + 'static,
    ) -> Self {
        let (tx, reports) = mpsc::unbounded_channel();
        let fence = Arc::new(AtomicU64::new(FENCE.get()));
        let read = Arc::clone(&fence);
        let dispatcher = Dispatcher::new(
            Settings {
                run: RUN,
                parallelism,
                secrets: Secrets::default(),
                metered: BTreeSet::new(),
                now: Arc::new(|| Timestamp::ZERO),
            },
            providers,
            Arc::new(move || Fence::new(read.load(Ordering::SeqCst))),
            Arc::new(move |report| {
                on_report();
                tx.send(report).expect("the test listens");
            }),
        );
        Self { dispatcher, reports, fence }
    }

    /// The next report, which must be that of an effect.
    pub(crate) async fn effect(&mut self) -> EffectReport {
        match self.next().await {
            Report::Effect(report) => report,
            other @ (Report::Session { .. }
            | Report::Listed { .. }
            | Report::Looked { .. }
            | Report::Probed { .. }
            | Report::Said { .. }
            | Report::Exited { .. }) => panic!("{other:?} is not the report of an effect"),
        }
    }

    pub(crate) async fn next(&mut self) -> Report {
        within(Duration::from_mins(10), self.reports.recv()).await.expect("a report")
    }

    /// True if no report arrives within an hour of paused time.
    pub(crate) async fn is_silent(&mut self) -> bool {
        tokio::time::timeout(Duration::from_hours(1), self.reports.recv()).await.is_err()
    }
}

/// Awaits `work`, and panics after `bound`.
pub(crate) async fn within<T>(bound: Duration, work: impl Future<Output = T>) -> T {
    tokio::time::timeout(bound, work).await.expect("timed out")
}

pub(crate) fn create(slot: &LogicalNodeId) -> NodeManagerCommand {
    NodeManagerCommand::CreateLease(request(slot))
}

pub(crate) fn start(slot: &LogicalNodeId) -> NodeManagerCommand {
    NodeManagerCommand::StartBootstrap {
        request: Box::new(request(slot)),
        lease: lease(),
        endpoint: Endpoint::default(),
        session: SessionId::new(1),
        timeout: Millis::from_secs(5),
    }
}

pub(crate) fn destroy() -> NodeManagerCommand {
    NodeManagerCommand::DestroyLease(lease())
}

/// A sealed intent for `step`, as the journal would return it.
pub(crate) fn durable(
    step: u64,
    slot: &LogicalNodeId,
    command: NodeManagerCommand,
) -> Durable<Intent> {
    let (operation, step) = (OperationId::new(1), StepId::new(step));
    let attempt = attempt(slot);
    let intent = Intent {
        operation,
        step,
        fence: FENCE,
        slot: slot.clone(),
        attempt,
        provider: name("fake"),
        key: idempotency_key(attempt.uuid, command.kind(), ""),
        action: command.into(),
        timeout: Millis::from_secs(10),
        admission: None,
    };
    Durable::seal(intent, operation, step, FENCE)
}
