//! Implements the two plugin traits for local processes.
//!
//! A call that writes files or waits runs on a blocking thread. A call that has
//! started runs to completion even if its caller stops waiting, so no effect is left half done.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use executor_os::identity::Process;
use executor_plugin::{
    Abilities, AccessError, BoxFuture, Capabilities, EffectContext, Exec, ExecCall, ExecIo, Exit,
    Fencing, Gpus, Leased, LogRequest, LogSender, Logs, NodeRef, Preparation, Prepare, ProbeCall,
    ProviderEnv, ProviderPlugin, ProvisionPlugin, Replaced, ResourceDirectory, SessionSink,
    StageSink, StartRequest, Stopped, Usage, UsageSample, Warning, Warnings, gpus, permit::Permit,
};
use executor_util::task::spawn_blocking;
use reconciler_model::{
    effect::{EffectFailure, ExitStatus, FailureClass, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, GpuSurvey, GpuSurveys, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::{Notify, oneshot};

use super::{
    bootstrap::{attach, exec, hook, probe, session, stop, watch::watch},
    context::ProcessContext,
    error::Problem,
    factory::Options,
    lease::{inspect, lifecycle},
    logs::{archive, files},
    source,
};

/// Exits are watched, so a listing only finds changes that nothing reported.
const LISTING_PERIOD: Duration = Duration::from_mins(1);

/// Creates lease directories and runs processes in them.
#[derive(Debug)]
pub(super) struct ProcessPlugin {
    provider: Arc<ProcessContext>,
    /// The devices that the file lists.
    gpus: Option<Vec<u32>>,
}

pub(super) const fn capabilities() -> Capabilities {
    Capabilities {
        kind: "process",
        version: 1,
        fencing: Fencing::Enforced,
        visibility: Duration::ZERO,
        listing_period: LISTING_PERIOD,
        rate: None,
        images: false,
        resources: true,
        hooks: true,
        probes: true,
        agents: true,
        secrets: true,
        mounts: Vec::new(),
    }
}

impl ProcessPlugin {
    pub(super) fn new(env: ProviderEnv, options: Options) -> Self {
        let Options { log_max_bytes, gpus, inherits_env } = options;
        let mut provider = ProcessContext::new(env, log_max_bytes);
        if inherits_env {
            provider.inherited.add_all();
        }
        crate::lease::torn::clear(&provider);
        Self { gpus, provider: Arc::new(provider) }
    }

    /// Runs an effect that may wait for a workload or a command, on a thread of its own.
    fn effect<'a, T: Send + 'static>(
        &self,
        job: impl FnOnce(&ProcessContext) -> Result<T, EffectFailure> + Send + 'static,
    ) -> BoxFuture<'a, Result<T, EffectFailure>> {
        Box::pin(effect_result(on_blocking_thread(&self.provider, job)))
    }

    /// Runs an effect that never waits on a small pool, so that many at once do not compete for the
    /// CPU.
    fn quick_effect<'a, T: Send + 'static>(
        &self,
        job: impl FnOnce(&ProcessContext) -> Result<T, EffectFailure> + Send + 'static,
    ) -> BoxFuture<'a, Result<T, EffectFailure>> {
        let (provider, (sender, result)) = (Arc::clone(&self.provider), oneshot::channel());
        self.provider.effect_pool.run(move || drop(sender.send(job(&provider))));
        Box::pin(effect_result(result))
    }
}

/// Awaits an effect. One that panicked may have been partly applied.
async fn effect_result<T>(
    result: oneshot::Receiver<Result<T, EffectFailure>>,
) -> Result<T, EffectFailure> {
    result.await.unwrap_or_else(|_| Err(Problem::Crashed.ambiguous()))
}

fn on_blocking_thread<T: Send + 'static>(
    provider: &Arc<ProcessContext>,
    job: impl FnOnce(&ProcessContext) -> T + Send + 'static,
) -> oneshot::Receiver<T> {
    let provider = Arc::clone(provider);
    let (sender, result) = oneshot::channel();
    drop(spawn_blocking(move || {
        // The caller may have stopped waiting.
        drop(sender.send(job(&provider)));
    }));
    result
}

impl ProviderPlugin for ProcessPlugin {
    fn abilities(&self) -> Abilities<'_> {
        Abilities {
            volumes: Some(&self.provider.volumes),
            prepare: Some(self),
            warnings: Some(self),
            gpus: Some(self),
            ..Abilities::default()
        }
    }

    fn is_cheap_to_inspect(&self) -> bool {
        true
    }

    fn capabilities(&self) -> Capabilities {
        capabilities()
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.provider.volumes.set_records(&resources);
    }

    fn recognizes(&self, lease: &LeaseFacts) -> bool {
        super::lease::files::parse_lease_name(lease.id.as_str()).is_some()
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        let sets_up = source::key_of(&request.spec).is_some();
        let (ctx, request) = (ctx.clone(), request.clone());
        let job = move |provider: &ProcessContext| lifecycle::create(provider, &ctx, &request);
        if sets_up { self.effect(job) } else { self.quick_effect(job) }
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        let ctx = ctx.clone();
        self.quick_effect(move |provider| {
            let (dir, owner) = provider.owned(&ctx).map_err(|problem| problem.definite())?;
            match owner {
                Some(owner) => Ok(Some(owner.endpoint())),
                None => Err(Problem::NoLease(dir.path().to_owned()).definite()),
            }
        })
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        let result = on_blocking_thread(&self.provider, move |provider| {
            if provider.sources.root().exists() {
                provider.written.stale.notify_one();
            }
            inspect::list(provider, run)
        });
        Box::pin(async move { result.await.unwrap_or_else(|_| Listing::Unknown(crashed())) })
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        // This process destroyed the lease, so there is no need to read the disk.
        if self.provider.has_released(attempt.uuid) {
            return Box::pin(std::future::ready(Inspection::Absent));
        }
        // Waking another thread would cost more than these reads.
        if self.provider.follows_effect(attempt.uuid)
            && let Some(found) = inspect::inspect_plain(&self.provider, run, slot, attempt)
        {
            return Box::pin(std::future::ready(found));
        }
        let (slot, leased) = (slot.clone(), lease.is_some());
        let job = move |provider: &ProcessContext| {
            inspect::inspect(provider, run, &slot, attempt, leased)
        };
        let result = on_blocking_thread(&self.provider, job);
        Box::pin(
            async move { result.await.unwrap_or_else(|_| Inspection::Unknown { why: crashed() }) },
        )
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let (is_over, ctx) = (self.provider.attempt_lock(ctx.attempt.uuid).is_over(), ctx.clone());
        let job = move |provider: &ProcessContext| lifecycle::destroy(provider, &ctx);
        if is_over { self.quick_effect(job) } else { self.effect(job) }
    }

    fn promote_data(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.provider.data.promote(slot, attempt.uuid);
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        let swept = on_blocking_thread(&self.provider, |provider| provider.sweeper.sweep());
        Box::pin(async move {
            self.provider.data.flush().await;
            // If this panics, the next listing removes what is left.
            swept.await.unwrap_or_default();
        })
    }
}

impl ProvisionPlugin for ProcessPlugin {
    fn workload_abilities(&self) -> Abilities<'_> {
        Abilities { logs: Some(self), exec: Some(self), usage: Some(self), ..Abilities::default() }
    }

    fn start_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let (ctx, start) = (ctx.clone(), start.clone());
        let verifies = !start.request.spec.boot.verify.is_empty();
        let job = move |provider: &ProcessContext| session::start(provider, &ctx, &start, &sink);
        if verifies { self.effect(job) } else { self.quick_effect(job) }
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>> {
        let (ctx, known) = (ctx.clone(), Process::from_handle(workload));
        self.effect(move |provider| stop::cancel(provider, &ctx, known.as_ref(), grace))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let (provider, attempt) = (&self.provider, ctx.attempt.uuid);
        if provider.running(attempt).is_some() && provider.fence.current() == Some(ctx.fence) {
            provider.attempt_lock(attempt).note_effect();
            return Box::pin(std::future::ready(Ok(())));
        }
        let ctx = ctx.clone();
        self.quick_effect(move |provider| session::complete(provider, &ctx))
    }

    fn run_hook<'a>(
        &'a self,
        ctx: &'a EffectContext,
        run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let (ctx, run) = (ctx.clone(), run.clone());
        self.effect(move |provider| hook::run(provider, &ctx, &run))
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        let call = call.clone();
        let result =
            on_blocking_thread(&self.provider, move |provider| probe::run(provider, &call));
        Box::pin(async move { result.await.unwrap_or_else(|_| ProbeAnswer::Unknown(crashed())) })
    }

    fn remove_logs(&self, slot: &LogicalNodeId, fence: Fence) {
        let admitted = self.provider.admit(fence);
        if let Err(problem) = admitted.and_then(|()| archive::forget(&self.provider, slot)) {
            tracing::warn!(problem = %problem.message(), "cannot remove the output of previous attempts");
        }
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let watched = watch(&self.provider, lease, workload)?;
        Some(Box::pin(watched))
    }
}

fn crashed() -> Redacted {
    Problem::Crashed.message()
}

impl Prepare for ProcessPlugin {
    fn prepare<'a>(
        &'a self,
        permit: &'a Permit,
        request: &'a Preparation,
        report: &'a StageSink,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let permit = permit.clone();
        let request = request.clone();
        let report = Arc::clone(report);
        self.effect(move |provider| {
            let prepared = source::prepare(provider, &permit, &request, &report);
            // This machine is always reached, whatever its disk reports.
            prepared.map_err(|it| EffectFailure { class: FailureClass::Workload, ..it.definite() })
        })
    }
}

impl Warnings for ProcessPlugin {
    fn current(&self, _run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        let found = on_blocking_thread(&self.provider, |provider| {
            let found = provider.written.warnings(&provider.env.state_dir);
            found.inspect_err(|error| tracing::debug!(%error, "cannot read the releases")).ok()
        });
        Box::pin(async move { found.await.ok().flatten() })
    }

    fn written(&self, nodes: Vec<Replaced>) -> BoxFuture<'_, Vec<Warning>> {
        let unknown = Replaced::unknown(&nodes);
        let found = on_blocking_thread(&self.provider, move |provider| {
            let found = crate::source::written::of_nodes(&provider.env.state_dir, &nodes);
            found.inspect_err(|error| tracing::warn!(%error, "cannot list the files of nodes")).ok()
        });
        Box::pin(async move { found.await.ok().flatten().unwrap_or(unknown) })
    }

    fn listeners(
        &self,
        _lease: LeaseFacts,
        workload: ProviderMetadata,
    ) -> BoxFuture<'_, Option<Vec<SocketAddr>>> {
        let found = on_blocking_thread(&self.provider, move |_| {
            executor_os::listeners::of_tree(&Process::from_handle(&workload)?)
        });
        Box::pin(async move { found.await.ok().flatten() })
    }

    fn stale(&self) -> Option<Arc<Notify>> {
        Some(Arc::clone(&self.provider.written.stale))
    }
}

impl Logs for ProcessPlugin {
    fn stream<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        let state_dir = &self.provider.env.state_dir;
        let list = || files::log_paths(state_dir, &request.slot);
        Box::pin(async move { executor_logs::send_files(state_dir, list, request, &sink).await })
    }

    fn tail<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        let lease = lease.id.clone();
        let result = on_blocking_thread(&self.provider, move |provider| {
            let dir = provider.leased(lease.as_str());
            dir.map(|dir| files::tail(&dir, &provider.env.secrets)).unwrap_or_default()
        });
        Box::pin(async move { result.await.unwrap_or_default() })
    }
}

impl Exec for ProcessPlugin {
    fn run<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        if call.attaches {
            return Box::pin(attach::run(&self.provider, call, io));
        }
        Box::pin(exec::run(&self.provider, call, io))
    }
}

impl Usage for ProcessPlugin {
    fn sample<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        let owned = nodes.to_vec();
        let result = on_blocking_thread(&self.provider, move |provider| {
            super::tree::usage(provider, &owned).map_err(|problem| problem.message())
        });
        Box::pin(async move {
            let mut samples =
                result.await.unwrap_or_else(|_| Err(crashed())).map_err(AccessError::Failed)?;
            gpus::measure(nodes, &mut samples).await;
            Ok(samples)
        })
    }
}

impl Gpus for ProcessPlugin {
    fn memory(&self, _run: Uuid) -> BoxFuture<'_, reconciler_model::observed::GpuMemory> {
        Box::pin(async move { [(None, gpus::memory(self.gpus.as_deref()).await)].into() })
    }

    fn survey(&self, _run: Uuid) -> BoxFuture<'_, GpuSurveys> {
        Box::pin(async move {
            let mut survey = gpus::survey_visible(self.gpus.as_deref()).await;
            if survey == GpuSurvey::Unsupported {
                survey = GpuSurvey::Failed("nvidia-smi is not on the PATH".into());
            }
            [(None, survey)].into()
        })
    }
}
