//! Implements the two plugin traits for a Docker Engine.

use std::{collections::BTreeSet, net::IpAddr, sync::Arc, time::Duration};

use executor_docker_engine::{container::container_state::started_of, error::Problem};
use executor_docker_storage::{volume, written};
use executor_plugin::{
    Abilities, AccessError, BoxFuture, Capabilities, EffectContext, Exec, ExecCall, ExecIo, Exit,
    Fencing, Gpus, ImageRequest, ImageResponse, Images, Leased, LogRequest, LogSender, Logs,
    NodeRef, ProbeCall, ProviderPlugin, ProvisionPlugin, PullProgress, Replaced, ResourceDirectory,
    SessionSink, StartRequest, Stopped, Usage, UsageSample, Warning, Warnings, gpus,
};
use executor_util::task;
use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, ExitStatus, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, RevisionDigest, Uuid},
    observed::{Endpoint, GpuSurvey, GpuSurveys, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::Notify;

use super::{
    bootstrap::{exec, hook, probe, session},
    config::options::Options,
    context::DockerContext,
    engine::events,
    lease::{inspect, lifecycle, mounts},
    logs,
    logs::tail::tail,
    warnings,
};

/// The interval between routine listings. Exits arrive as engine events.
const LISTING_PERIOD: Duration = Duration::from_secs(30);
/// The time that the engine's proxy may take, on a busy machine, to find that nothing listens in a
/// container.
const PROXY_CLOSE_DELAY: Duration = Duration::from_millis(250);
/// Raise this when the same spec gives a different result.
const VERSION: u32 = 1;

pub(super) fn capabilities(options: &Options) -> Capabilities {
    Capabilities {
        kind: "docker",
        version: VERSION,
        fencing: Fencing::Advisory,
        // A container appears in listings as soon as its creation has returned.
        visibility: Duration::ZERO,
        listing_period: options.list_interval.unwrap_or(LISTING_PERIOD),
        rate: None,
        images: true,
        resources: true,
        hooks: true,
        probes: true,
        agents: true,
        secrets: true,
        mounts: mounts::describe(options),
    }
}

/// Creates containers on one Docker Engine and runs workloads in them.
#[derive(Debug)]
pub(crate) struct DockerPlugin {
    provider: Arc<DockerContext>,
}

impl DockerPlugin {
    pub(super) fn new(provider: DockerContext) -> Self {
        Self { provider: Arc::new(provider) }
    }

    /// Updates the tags of locked images in the background.
    fn update_pins(&self) {
        let provider = Arc::clone(&self.provider);
        task::spawn(async move { provider.pins.update(&provider).await });
    }
}

impl ProviderPlugin for DockerPlugin {
    fn abilities(&self) -> Abilities<'_> {
        Abilities {
            warnings: Some(self),
            images: Some(self),
            gpus: Some(self),
            image_store: Some(self.provider.as_ref()),
            image_loader: Some(self.provider.as_ref()),
            volumes: Some(&self.provider.storage.volumes),
            networks: Some(self.provider.as_ref()),
            names: Some(self.provider.as_ref()),
            host_name: Some(self.provider.as_ref()),
            ..Abilities::default()
        }
    }

    fn is_cheap_to_inspect(&self) -> bool {
        true
    }

    fn capabilities(&self) -> Capabilities {
        capabilities(&self.provider.options)
    }

    fn backend(&self) -> Option<&dyn executor_plugin::Backend> {
        Some(self.provider.as_ref())
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.provider.storage.volumes.set_records(&resources);
        self.provider.resources.get_or_init(|| resources);
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        Box::pin(async move {
            let _volumes = volume::attach(&self.provider.storage, request, None).await?;
            Box::pin(lifecycle::create(&self.provider, ctx, request)).await
        })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        Box::pin(async move {
            let lookup = async {
                let id = lease.id.as_str();
                let found = self.provider.inspect(id, ctx.deadline).await?;
                let container = found.ok_or_else(|| Problem::NoLease(id.to_owned()))?;
                let identity = container.identity_of(ctx.run, &ctx.slot, ctx.attempt.uuid)?;
                Ok(Some(self.provider.endpoint(&identity)))
            };
            let lookup: Result<_, Problem> = lookup.await;
            lookup.map_err(|problem| problem.failure())
        })
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        // This retries a failed update, and covers an image that the first node of its revision
        // locked.
        self.update_pins();
        Box::pin(inspect::list(&self.provider, run))
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(inspect::inspect(&self.provider, run, slot, attempt, lease))
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(lifecycle::destroy(&self.provider, ctx, lease))
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(super::config::port_address::find(&self.provider, lease, endpoint, port))
    }

    fn promote_data(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.provider.storage.data.promote(slot, attempt.uuid);
    }

    fn host_address<'a>(
        &'a self,
        spec: &'a NodeSpec,
    ) -> BoxFuture<'a, Result<IpAddr, EffectFailure>> {
        let address = super::config::host_address::find(&self.provider, spec);
        Box::pin(async move { address.await.map_err(|problem| problem.failure()) })
    }

    fn proxy_close_delay(&self) -> Option<Duration> {
        (!self.provider.options.is_on_host()).then_some(PROXY_CLOSE_DELAY)
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.provider.exit_waiters.close();
        self.provider.terminals.close();
        Box::pin(async {
            self.provider.storage.data.ledgers.flush().await;
            self.provider.pins.update(&self.provider).await;
        })
    }
}

impl ProvisionPlugin for DockerPlugin {
    fn workload_abilities(&self) -> Abilities<'_> {
        Abilities { logs: Some(self), exec: Some(self), usage: Some(self), ..Abilities::default() }
    }

    fn start_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            let _volumes =
                volume::attach(&self.provider.storage, &start.request, Some(&start.lease)).await?;
            Box::pin(session::start(&self.provider, ctx, start, sink)).await
        })
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>> {
        Box::pin(session::cancel(&self.provider, ctx, lease, grace))
    }

    fn run_hook<'a>(
        &'a self,
        ctx: &'a EffectContext,
        run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            let _volumes =
                volume::attach(&self.provider.storage, &run.request, Some(&run.lease)).await?;
            Box::pin(hook::run(&self.provider, ctx, run)).await
        })
    }

    fn probe<'a>(&'a self, request: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        Box::pin(probe::run(&self.provider, request))
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let started = started_of(workload).map(str::to_owned);
        let id = lease.id.as_str().to_owned();
        Some(Box::pin(events::watch(&self.provider, id, started)))
    }

    fn remove_logs(&self, slot: &LogicalNodeId, _fence: Fence) {
        logs::forget(&self.provider, slot);
    }
}

impl Logs for DockerPlugin {
    fn stream<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(async move { logs::send(&self.provider, request, &sink).await })
    }

    fn tail<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(tail(&self.provider, lease.id.as_str()))
    }
}

impl Exec for DockerPlugin {
    fn run<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        Box::pin(exec::run(&self.provider, call, io))
    }
}

impl Usage for DockerPlugin {
    fn sample<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        Box::pin(async move {
            let mut samples = super::usage::read(&self.provider, nodes).await?;
            if self.has_local_gpus() {
                gpus::measure(nodes, &mut samples).await;
            }
            Ok(samples)
        })
    }
}

impl DockerPlugin {
    /// True if `nvidia-smi` on this machine sees the GPUs that containers get.
    fn has_local_gpus(&self) -> bool {
        matches!(self.provider.engine.host, executor_docker_engine::host::Host::Unix(_))
            && self.provider.options.gpu_driver.as_deref().is_none_or(|driver| driver == "nvidia")
    }
}

impl Gpus for DockerPlugin {
    fn memory(&self, _run: Uuid) -> BoxFuture<'_, reconciler_model::observed::GpuMemory> {
        Box::pin(async move {
            let listed = self.provider.options.gpus.as_deref();
            if self.has_local_gpus() {
                [(None, gpus::memory(listed).await)].into()
            } else {
                [].into()
            }
        })
    }

    fn survey(&self, _run: Uuid) -> BoxFuture<'_, GpuSurveys> {
        Box::pin(async move {
            let survey = match &self.provider.options.gpus {
                listed if self.has_local_gpus() => gpus::survey_visible(listed.as_deref()).await,
                Some(listed) => GpuSurvey::Found(listed.clone()),
                None => GpuSurvey::Unsupported,
            };
            [(None, survey)].into()
        })
    }
}

impl Images for DockerPlugin {
    fn resolve<'a>(&'a self, request: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        let response = self.provider.images.handle(&self.provider.engine, request);
        Box::pin(async move { response.await.map_err(|problem| problem.failure()) })
    }

    fn digests<'a>(
        &'a self,
        image: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<String>, EffectFailure>> {
        Box::pin(super::images::digests(&self.provider.engine, image, id))
    }

    fn retain(&self, run: Uuid, in_use: &BTreeSet<RevisionDigest>) {
        self.provider.pins.want(run, in_use.clone());
        self.update_pins();
    }

    fn progress(&self) -> Vec<PullProgress> {
        self.provider.images.pulls()
    }
}

impl Warnings for DockerPlugin {
    fn current(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        Box::pin(async move { warnings::collect(&self.provider, run).await.ok() })
    }

    fn written(&self, nodes: Vec<Replaced>) -> BoxFuture<'_, Vec<Warning>> {
        Box::pin(written::of_nodes(&self.provider.storage, nodes))
    }

    fn listeners(
        &self,
        lease: LeaseFacts,
        _workload: ProviderMetadata,
    ) -> BoxFuture<'_, Option<Vec<std::net::SocketAddr>>> {
        Box::pin(async move {
            let (engine, id) = (&self.provider.engine, lease.id.as_str());
            let limit = executor_docker_engine::Engine::inspect_deadline();
            let found = engine.get(format!("/containers/{id}/json"), limit).await.ok()?;

            // On the host's network, it would be the addresses of every program.
            if !engine.host.is_here() || found["HostConfig"]["NetworkMode"] == "host" {
                return None;
            }
            executor_os::listeners::of_container(found["State"]["Pid"].as_i64()?, id)
        })
    }

    fn stale(&self) -> Option<Arc<Notify>> {
        Some(Arc::clone(&self.provider.storage.warnings_stale))
    }
}
