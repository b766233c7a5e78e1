//! `DockerPlugin`: each call of the seam, handed to the part that does it.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use reconciler_core::{
    effect::{EffectFailure, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, RevisionDigest, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::Notify;

use super::{
    bootstrap::{hook, probe, session},
    context::DockerContext,
    engine::events,
    error::Problem,
    lease::{container_state::started_of, inspect, lifecycle, mounts},
    logs,
    logs::tail::tail,
    warnings,
};
use crate::plugin::{
    BoxFuture, Capabilities, EffectContext, Exit, Fencing, ImageRequest, ImageResponse, Leased,
    ProbeCall, ProviderPlugin, ProvisionPlugin, SessionSink, StartRequest, Stopped, Warning,
};

/// How often an engine is listed without any other reason; its events tell the rest.
const LISTING_PERIOD: Duration = Duration::from_secs(30);
/// How long the engine's proxy may take, on a busy machine, to find that nothing listens in a container.
const RELAY: Duration = Duration::from_millis(250);
/// Rises when what the provider does with the same spec changes.
const VERSION: u32 = 1;

/// What every docker provider can do.
pub(super) const fn capabilities() -> Capabilities {
    Capabilities {
        kind: "docker",
        version: VERSION,
        fencing: Fencing::Advisory,
        // An engine lists what it has made as soon as it has said so.
        visibility: Duration::ZERO,
        listing_period: LISTING_PERIOD,
        rate: None,
        images: true,
        resources: true,
        hooks: true,
        probes: true,
        agents: true,
        secrets: true,
        mounts: Vec::new(),
    }
}

/// Nodes as containers of one Docker Engine.
#[derive(Debug)]
pub(crate) struct DockerPlugin {
    ground: Arc<DockerContext>,
}

impl DockerPlugin {
    pub(super) fn new(ground: DockerContext) -> Self {
        Self { ground: Arc::new(ground) }
    }

    /// Updates the tags of locked images in the background.
    fn update_pins(&self) {
        let ground = Arc::clone(&self.ground);
        tokio::spawn(async move { ground.pins.update(&ground).await });
    }
}

impl ProviderPlugin for DockerPlugin {
    fn is_cheap_to_inspect(&self) -> bool {
        true
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities { mounts: mounts::told(&self.ground.options), ..capabilities() }
    }

    fn backend(&self) -> Option<&dyn crate::plugin::Backend> {
        Some(self.ground.as_ref())
    }

    fn image<'a>(&'a self, ask: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        let answer = self.ground.images.answer(&self.ground.engine, ask);
        Box::pin(async move { answer.await.map_err(|problem| problem.failure()) })
    }

    fn retain_images(&self, run: Uuid, in_use: &BTreeSet<RevisionDigest>) {
        self.ground.pins.want(run, in_use.clone());
        self.update_pins();
    }

    fn warnings(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        Box::pin(async move { warnings::collect(&self.ground, run).await.ok() })
    }

    fn warnings_stale(&self) -> Option<Arc<Notify>> {
        Some(Arc::clone(&self.ground.warnings_stale))
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        Box::pin(lifecycle::create(&self.ground, ctx, request))
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        Box::pin(async move {
            let look = async {
                let id = lease.id.as_str();
                let found = self.ground.inspect(id, ctx.deadline).await?;
                let container = found.ok_or_else(|| Problem::NoLease(id.to_owned()))?;
                let mark = container.mark_of(ctx.run, &ctx.slot, ctx.attempt.uuid)?;
                Ok(Some(self.ground.endpoint(&mark.ports)))
            };
            let look: Result<_, Problem> = look.await;
            look.map_err(|problem| problem.failure())
        })
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        // This retries a failed update, and covers an image that the first node of its revision locked.
        self.update_pins();
        Box::pin(inspect::list(&self.ground, run))
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(inspect::inspect(&self.ground, run, slot, attempt, lease))
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(lifecycle::destroy(&self.ground, ctx, lease))
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(super::config::port_address::find(&self.ground, lease, endpoint, port))
    }

    fn promote_data(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.ground.data.promote(slot, attempt.uuid);
    }

    fn proxy_close_delay(&self) -> Option<Duration> {
        (!self.ground.options.is_on_host()).then_some(RELAY)
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.ground.wakes.close();
        Box::pin(self.ground.pins.update(&self.ground))
    }
}

impl ProvisionPlugin for DockerPlugin {
    fn start_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(session::start(&self.ground, ctx, start, sink))
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>> {
        Box::pin(session::cancel(&self.ground, ctx, lease, grace))
    }

    fn run_hook<'a>(
        &'a self,
        ctx: &'a EffectContext,
        run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(hook::run(&self.ground, ctx, run))
    }

    fn probe<'a>(&'a self, ask: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        Box::pin(probe::ask(&self.ground, ask))
    }

    fn log_tail<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(tail(&self.ground, lease.id.as_str()))
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let started = started_of(workload).map(str::to_owned);
        let id = lease.id.as_str().to_owned();
        Some(Box::pin(events::watch(&self.ground, id, started)))
    }

    fn remove_logs(&self, slot: &LogicalNodeId, _fence: Fence) {
        logs::forget(&self.ground, slot);
    }
}
