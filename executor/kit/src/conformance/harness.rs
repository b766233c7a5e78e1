//! The harness that the checks use: test nodes, provider calls with a timeout, and polling.

use std::{
    future::Future,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use executor_plugin::{
    EffectContext, Leased, Provider, SessionObservation, SessionSink, StartRequest, permit::Permit,
};
use reconciler_model::{
    desired::{BootSpec, JoinMode, NodeSpec},
    effect::{
        ActionKind, Certainty, CommandKind, EffectFailure, Inspection, Listing, NodeRequest,
        OwnedLease, idempotency_key,
    },
    id::{
        AttemptId, AttemptOrdinal, Fence, Generation, LogicalNodeId, OperationId, RevisionDigest,
        SessionId, StepId, Uuid,
    },
    observed::{Endpoint, LeaseFacts, LeaseId, ProviderMetadata},
};

use super::{
    options::SuiteOptions,
    report::{Verdict, failed, skipped},
};

/// The shortest and the longest delay between polls.
const POLL_MIN: Duration = Duration::from_millis(20);
const POLL_MAX: Duration = Duration::from_secs(5);

/// Waits before the next poll. The delay grows, because a cloud limits the rate of requests.
pub(super) async fn pause(begun: Instant) {
    tokio::time::sleep((begun.elapsed() / 10).clamp(POLL_MIN, POLL_MAX)).await;
}

/// The spec of a test node with `command` as its workload.
pub fn node_spec(options: &SuiteOptions, command: &[String]) -> NodeSpec {
    NodeSpec {
        role: "conformance".to_owned(),
        provider: options.provider.clone(),
        shape: options.shape.clone(),
        boot: BootSpec { command: command.to_vec(), ..BootSpec::default() },
        join: JoinMode::None,
    }
}

/// One test attempt.
#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) slot: LogicalNodeId,
    pub(super) attempt: AttemptId,
    pub(super) request: NodeRequest,
}

/// The provider under test, with the suite's options.
pub(super) struct Harness {
    pub(super) provider: Arc<dyn Provider>,
    pub(super) options: SuiteOptions,
    /// `None` outside a driver.
    permit: Option<Permit>,
    /// False while every create has failed for certain.
    pub(super) may_have_created: AtomicBool,
    steps: AtomicU64,
    reports: Arc<Mutex<Vec<SessionObservation>>>,
}

impl Harness {
    pub(super) fn new(
        provider: Arc<dyn Provider>,
        options: SuiteOptions,
        permit: Option<Permit>,
    ) -> Self {
        Self {
            provider,
            options,
            permit,
            may_have_created: AtomicBool::new(false),
            steps: AtomicU64::new(0),
            reports: Arc::default(),
        }
    }

    /// The attempt for slot `index` of the test group, with `command` as its workload.
    pub(super) fn node(&self, index: u32, command: &[String]) -> Node {
        let slot = LogicalNodeId::new(self.options.group.clone(), index);
        let attempt =
            AttemptId::derive(self.options.run, &slot, Generation::new(1), AttemptOrdinal::new(1));
        let spec = node_spec(&self.options, command);
        let revision: RevisionDigest = spec.revision();
        let request = NodeRequest {
            run: self.options.run,
            slot: slot.clone(),
            attempt,
            revision,
            spec: Arc::new(spec),
        };
        Node { slot, attempt, request }
    }

    /// The context for a call. The same command for the same node always gets the same idempotency
    /// key.
    pub(super) fn context(
        &self,
        node: &Node,
        kind: impl Into<ActionKind>,
        fence: Fence,
    ) -> EffectContext {
        let step = self.steps.fetch_add(1, Ordering::Relaxed).saturating_add(1);
        EffectContext {
            run: self.options.run,
            slot: node.slot.clone(),
            attempt: node.attempt,
            operation: OperationId::new(1),
            step: StepId::new(step),
            key: idempotency_key(node.attempt.uuid, kind, "conformance"),
            fence,
            deadline: Instant::now() + self.options.bound,
        }
    }

    /// A lease that was never created.
    pub(super) fn unknown_lease(&self) -> LeaseFacts {
        LeaseFacts {
            id: LeaseId::new("conformance-unknown"),
            fence: self.options.fence,
            handle: ProviderMetadata::default(),
        }
    }

    pub(super) async fn create(
        &self,
        node: &Node,
        fence: Fence,
    ) -> Verdict<Result<Leased, EffectFailure>> {
        let ctx = self.context(node, CommandKind::CreateLease, fence);
        let call = self.provider.create_lease(&ctx, &node.request);
        let result = self.bounded("create_lease", call).await;
        if !matches!(&result, Ok(Err(failure)) if failure.certainty == Certainty::Definite) {
            self.may_have_created.store(true, Ordering::Relaxed);
        }
        result
    }

    pub(super) async fn start(
        &self,
        node: &Node,
        lease: &LeaseFacts,
        endpoint: &Endpoint,
    ) -> Verdict<ProviderMetadata> {
        self.start_session(node, lease, endpoint, SessionId::new(1)).await
    }

    /// Starts the workload of one session. Each session has its own idempotency key.
    pub(super) async fn start_session(
        &self,
        node: &Node,
        lease: &LeaseFacts,
        endpoint: &Endpoint,
        session: SessionId,
    ) -> Verdict<ProviderMetadata> {
        let kind = CommandKind::StartBootstrap;
        let key = idempotency_key(node.attempt.uuid, kind, &format!("conformance {session}"));
        let ctx = EffectContext { key, ..self.context(node, kind, self.options.fence) };
        let start = StartRequest {
            request: node.request.clone(),
            lease: lease.clone(),
            endpoint: endpoint.clone(),
            session,
            timeout: self.options.bound,
        };
        let reports = Arc::clone(&self.reports);
        reports.lock().unwrap_or_else(PoisonError::into_inner).clear();
        let sink: SessionSink = Arc::new(move |report| {
            reports.lock().unwrap_or_else(PoisonError::into_inner).push(report);
        });
        let call = self.provider.start_bootstrap(&ctx, &start, sink);
        must("start_bootstrap", self.bounded("start_bootstrap", call).await?)
    }

    /// The reports of the last session.
    pub(super) fn reports(&self) -> Vec<SessionObservation> {
        self.reports.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) async fn cancel(
        &self,
        node: &Node,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
        fence: Fence,
    ) -> Verdict<Result<(), EffectFailure>> {
        let ctx = self.context(node, CommandKind::CancelBootstrap, fence);
        let grace = self.options.grace;
        let call = self.provider.cancel_bootstrap(&ctx, lease, workload, grace);
        self.bounded("cancel_bootstrap", call).await
    }

    pub(super) async fn destroy(
        &self,
        node: &Node,
        lease: &LeaseFacts,
        fence: Fence,
    ) -> Verdict<Result<(), EffectFailure>> {
        let ctx = self.context(node, CommandKind::DestroyLease, fence);
        self.bounded("destroy_lease", self.provider.destroy_lease(&ctx, lease)).await
    }

    pub(super) async fn inspect(
        &self,
        node: &Node,
        lease: Option<&LeaseFacts>,
    ) -> Verdict<Inspection> {
        let call = self.provider.inspect(self.options.run, &node.slot, node.attempt, lease);
        self.bounded("inspect", call).await
    }

    /// Inspects until `wanted` returns true. On timeout, fails with the last result.
    pub(super) async fn inspect_until(
        &self,
        node: &Node,
        lease: Option<&LeaseFacts>,
        what: &str,
        wanted: impl Fn(&Inspection) -> bool,
    ) -> Verdict<Inspection> {
        let begun = Instant::now();
        loop {
            let inspection = self.inspect(node, lease).await?;
            if wanted(&inspection) {
                return Ok(inspection);
            }
            if begun.elapsed() >= self.options.bound {
                return failed(format!("inspect should show {what}; it showed {inspection:?}"));
            }
            pause(begun).await;
        }
    }

    /// Lists the test run's leases. Fails unless the listing is complete.
    pub(super) async fn list(&self) -> Verdict<Vec<OwnedLease>> {
        let listing = self.provider.list_owned(self.options.run);
        match self.bounded("list_owned", listing).await? {
            Listing::Complete(leases) => Ok(leases),
            Listing::Partial(_, why) => {
                failed(format!("list_owned returned a partial listing: {why}"))
            }
            Listing::Unknown(why) => failed(format!("list_owned could not list: {why}")),
        }
    }

    /// Lists until `wanted` returns true, allowing for the provider's visibility delay.
    pub(super) async fn list_until(
        &self,
        what: &str,
        wanted: impl Fn(&[OwnedLease]) -> bool,
    ) -> Verdict<Vec<OwnedLease>> {
        let timeout = self.options.bound.max(self.provider.capabilities().visibility);
        let begun = Instant::now();
        loop {
            let listed = self.list().await?;
            if wanted(&listed) {
                return Ok(listed);
            }
            if begun.elapsed() >= timeout {
                return failed(format!("list_owned should show {what}; it showed {listed:?}"));
            }
            pause(begun).await;
        }
    }

    /// Awaits a call, and fails if it exceeds the suite's timeout.
    pub(super) async fn bounded<T>(
        &self,
        what: &str,
        call: impl Future<Output = T> + Send,
    ) -> Verdict<T> {
        if let Some(Err(revoked)) = self.permit.as_ref().map(Permit::check) {
            return failed(format!("{what} was not called: {revoked}"));
        }
        let bound = self.options.bound;
        match tokio::time::timeout(bound, call).await {
            Ok(value) => Ok(value),
            Err(_) => failed(format!("{what} did not respond within {} s", bound.as_secs_f32())),
        }
    }
}

/// Unwraps the result of a call that must succeed.
pub(super) fn must<T>(what: &str, result: Result<T, EffectFailure>) -> Verdict<T> {
    match result {
        Ok(value) => Ok(value),
        Err(failure) => failed(format!("{what} should succeed; it failed: {}", describe(&failure))),
    }
}

pub(super) fn describe(failure: &EffectFailure) -> String {
    format!("{:?}, {:?}: {}", failure.class, failure.certainty, failure.message)
}

/// Counts the leases of `attempt` in `listed`.
pub(super) fn count(listed: &[OwnedLease], attempt: Uuid) -> usize {
    listed.iter().filter(|lease| lease.attempt == attempt).count()
}

/// The facts about the test node that the checks have collected so far.
#[derive(Debug, Default)]
pub(super) struct Observed {
    pub(super) lease: Option<LeaseFacts>,
    pub(super) endpoint: Option<Endpoint>,
    pub(super) workload: Option<ProviderMetadata>,
}

impl Observed {
    pub(super) fn lease(&self) -> Verdict<&LeaseFacts> {
        self.lease.as_ref().map_or_else(|| skipped("no lease was created"), Ok)
    }

    pub(super) fn endpoint(&self) -> Verdict<&Endpoint> {
        self.endpoint.as_ref().map_or_else(|| skipped("no endpoint is known"), Ok)
    }

    pub(super) fn workload(&self) -> Verdict<&ProviderMetadata> {
        self.workload.as_ref().map_or_else(|| skipped("no workload was started"), Ok)
    }
}
