//! The provider seam over processes of this machine: hands each call to a thread that may block.
//!
//! Spawning suspends its thread until the program is executed, and every other call touches the file system or
//! waits, so none runs on the reactor. A call that was begun goes on to its end whether or not anybody still
//! waits for it, which keeps its effect whole.

use std::{sync::Arc, time::Duration};

use reconciler_core::{
    effect::{EffectFailure, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::oneshot;

use super::{
    bootstrap::{hook, probe, session, stop, watch::watch},
    context::ProcessContext,
    error::Problem,
    lease::{files::Process, inspect, lifecycle},
    logs::{files, last_failure},
};
use crate::plugin::{
    BoxFuture, Capabilities, EffectContext, Exit, Fencing, Leased, ProbeCall, ProviderEnv,
    ProviderPlugin, ProvisionPlugin, SessionSink, StartRequest, Stopped,
};

/// Exits come by themselves; a listing only finds what nobody told.
const LISTING_PERIOD: Duration = Duration::from_mins(1);

/// Nodes as processes of this machine, each in a session of its own that survives the driver.
#[derive(Debug)]
pub(super) struct ProcessPlugin {
    ground: Arc<ProcessContext>,
}

/// What every process provider can do.
pub(super) const fn capabilities() -> Capabilities {
    Capabilities {
        kind: "process",
        version: 1,
        fencing: Fencing::Enforced,
        visibility: Duration::ZERO,
        listing_period: LISTING_PERIOD,
        rate: None,
        images: false,
        resources: false,
        hooks: true,
        probes: true,
        agents: true,
        secrets: true,
        mounts: Vec::new(),
    }
}

impl ProcessPlugin {
    pub(super) fn new(place: ProviderEnv, log_max_bytes: u64) -> Self {
        Self { ground: Arc::new(ProcessContext::new(place, log_max_bytes)) }
    }

    /// An effect that may wait for something: for a workload to end, or for a command.
    fn effect<'a, T: Send + 'static>(
        &self,
        job: impl FnOnce(&ProcessContext) -> Result<T, EffectFailure> + Send + 'static,
    ) -> BoxFuture<'a, Result<T, EffectFailure>> {
        Box::pin(answered(beside(&self.ground, job)))
    }

    /// An effect that only works: more of them at once than the machine can do would get in each other's way.
    fn brief<'a, T: Send + 'static>(
        &self,
        job: impl FnOnce(&ProcessContext) -> Result<T, EffectFailure> + Send + 'static,
    ) -> BoxFuture<'a, Result<T, EffectFailure>> {
        let (ground, (sender, answer)) = (Arc::clone(&self.ground), oneshot::channel());
        self.ground.briefs.run(move || drop(sender.send(job(&ground))));
        Box::pin(answered(answer))
    }
}

/// What came of an effect; one that broke off may have had a part of it.
async fn answered<T>(
    answer: oneshot::Receiver<Result<T, EffectFailure>>,
) -> Result<T, EffectFailure> {
    answer.await.unwrap_or_else(|_| Err(Problem::Crashed.ambiguous()))
}

/// Does `job` on a thread that may block.
fn beside<T: Send + 'static>(
    ground: &Arc<ProcessContext>,
    job: impl FnOnce(&ProcessContext) -> T + Send + 'static,
) -> oneshot::Receiver<T> {
    let ground = Arc::clone(ground);
    let (sender, answer) = oneshot::channel();
    drop(tokio::task::spawn_blocking(move || {
        // Whoever does not wait any more needs no answer.
        drop(sender.send(job(&ground)));
    }));
    answer
}

impl ProviderPlugin for ProcessPlugin {
    fn is_cheap_to_inspect(&self) -> bool {
        true
    }

    fn capabilities(&self) -> Capabilities {
        capabilities()
    }

    fn recognizes(&self, lease: &LeaseFacts) -> bool {
        super::lease::files::parse_lease_name(lease.id.as_str()).is_some()
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        let (ctx, request) = (ctx.clone(), request.clone());
        self.brief(move |ground| lifecycle::create(ground, &ctx, &request))
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        let ctx = ctx.clone();
        self.brief(move |ground| {
            let (dir, owner) = ground.owned(&ctx).map_err(|problem| problem.definite())?;
            match owner {
                Some(owner) => Ok(Some(owner.endpoint())),
                None => Err(Problem::NoLease(dir.path().to_owned()).definite()),
            }
        })
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        let answer = beside(&self.ground, move |ground| inspect::list(ground, run));
        Box::pin(async move { answer.await.unwrap_or_else(|_| Listing::Unknown(crashed())) })
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        // What this process itself saw go needs no look at the disk.
        if self.ground.has_released(attempt.uuid) {
            return Box::pin(std::future::ready(Inspection::Absent));
        }
        let (slot, leased) = (slot.clone(), lease.is_some());
        let job =
            move |ground: &ProcessContext| inspect::inspect(ground, run, &slot, attempt, leased);
        let answer = beside(&self.ground, job);
        Box::pin(
            async move { answer.await.unwrap_or_else(|_| Inspection::Unknown { why: crashed() }) },
        )
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let (is_over, ctx) = (self.ground.lane(ctx.attempt.uuid).is_over(), ctx.clone());
        let job = move |ground: &ProcessContext| lifecycle::destroy(ground, &ctx);
        if is_over { self.brief(job) } else { self.effect(job) }
    }

    fn promote_data(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.ground.data.promote(slot, attempt.uuid);
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        let swept = beside(&self.ground, |ground| ground.sweeper.sweep());
        // What a panic left is cleared by the next listing.
        Box::pin(async move { swept.await.unwrap_or_default() })
    }
}

impl ProvisionPlugin for ProcessPlugin {
    fn start_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let (ctx, start) = (ctx.clone(), start.clone());
        let verifies = !start.request.spec.boot.verify.is_empty();
        let job = move |ground: &ProcessContext| session::start(ground, &ctx, &start, &sink);
        if verifies { self.effect(job) } else { self.brief(job) }
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>> {
        let (ctx, known) = (ctx.clone(), Process::from_handle(workload));
        self.effect(move |ground| stop::cancel(ground, &ctx, known.as_ref(), grace))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let ctx = ctx.clone();
        self.brief(move |ground| session::complete(ground, &ctx))
    }

    fn run_hook<'a>(
        &'a self,
        ctx: &'a EffectContext,
        run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let (ctx, run) = (ctx.clone(), run.clone());
        self.effect(move |ground| hook::run(ground, &ctx, &run))
    }

    fn probe<'a>(&'a self, ask: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        let ask = ask.clone();
        let answer = beside(&self.ground, move |ground| probe::ask(ground, &ask));
        Box::pin(async move { answer.await.unwrap_or_else(|_| ProbeAnswer::Unknown(crashed())) })
    }

    fn remove_logs(&self, slot: &LogicalNodeId, fence: Fence) {
        let admitted = self.ground.admit(fence);
        if let Err(problem) = admitted.and_then(|()| last_failure::forget(&self.ground, slot)) {
            tracing::warn!(problem = %problem.told(), "cannot remove the output of previous attempts");
        }
    }

    fn log_tail<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        let lease = lease.id.clone();
        let answer = beside(&self.ground, move |ground| {
            let dir = ground.leased(lease.as_str());
            dir.map(|dir| files::tail(&dir, &ground.place.secrets)).unwrap_or_default()
        });
        Box::pin(async move { answer.await.unwrap_or_default() })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let watched = watch(&self.ground, lease, workload)?;
        Some(Box::pin(watched))
    }
}

fn crashed() -> Redacted {
    Problem::Crashed.told()
}
