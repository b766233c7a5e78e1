//! Passes each call of a provider to the plugin that it concerns.

use std::{collections::BTreeSet, future::ready, net::IpAddr, sync::Arc, time::Duration};

use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, ExitStatus, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, ResourceKind, RevisionDigest, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::Notify;

use crate::traits::{
    Abilities, AccessError, Backend, BoxFuture, Capabilities, EffectContext, ExecCall, ExecIo,
    Exit, ImageRequest, ImageResponse, Leased, LogRequest, LogSender, NodeRef, ProbeCall, Provider,
    ProviderPlugin, ProvisionPlugin, ResourceDirectory, ResourceHandler, SessionSink, StartRequest,
    Stopped, UsageSample, Warning, WorkloadQuery,
};

/// A [`Provider`] made of a [`ProviderPlugin`] and a [`ProvisionPlugin`].
///
/// Most calls go to one of the two plugins. These involve both:
///
/// - **Inspection.** The provider plugin alone decides whether the machine exists. If it does, the
///   provision plugin may add the state of the workload. Listings are not merged.
/// - **Fencing.** An effect of the provision plugin runs only if
///   [`check_fence`](ProviderPlugin::check_fence) accepts its fence.
/// - **Capabilities.** The provision plugin extends those of the provider plugin.
/// - **Abilities.** It has those of both. If both have the same one, the provision plugin's is used.
///
/// One value may be both plugins:
///
/// ```
/// use std::sync::Arc;
///
/// use executor_plugin::{CompositeProvider, Provider, ProviderPlugin, ProvisionPlugin};
///
/// fn provider(plugin: impl ProviderPlugin + ProvisionPlugin + 'static) -> Arc<dyn Provider> {
///     let plugin = Arc::new(plugin);
///     Arc::new(CompositeProvider::new(Arc::clone(&plugin), plugin))
/// }
/// ```
#[derive(Debug)]
pub struct CompositeProvider<M: ?Sized, W: ?Sized> {
    machines: Arc<M>,
    workloads: Arc<W>,
    capabilities: Capabilities,
}

impl<M: ProviderPlugin + ?Sized, W: ProvisionPlugin + ?Sized> CompositeProvider<M, W> {
    /// Creates a provider that gets its machines from `machines` and runs `workloads` on them.
    pub fn new(machines: Arc<M>, workloads: Arc<W>) -> Self {
        let mut capabilities = machines.capabilities();
        workloads.extend_capabilities(&mut capabilities);
        Self { machines, workloads, capabilities }
    }

    /// Starts `effect` if the provider plugin accepts the fence.
    fn fenced<'a, T: Send + 'a>(
        &self,
        ctx: &EffectContext,
        effect: impl FnOnce() -> BoxFuture<'a, Result<T, EffectFailure>>,
    ) -> BoxFuture<'a, Result<T, EffectFailure>> {
        match self.machines.check_fence(ctx.fence) {
            Ok(()) => effect(),
            Err(failure) => Box::pin(ready(Err(failure))),
        }
    }
}

impl<M: ProviderPlugin + ?Sized, W: ProvisionPlugin + ?Sized> Provider for CompositeProvider<M, W> {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn abilities(&self) -> Abilities<'_> {
        self.workloads.workload_abilities().or(self.machines.abilities())
    }

    fn is_cheap_to_inspect(&self) -> bool {
        self.machines.is_cheap_to_inspect()
    }

    fn backend(&self) -> Option<&dyn Backend> {
        self.machines.backend()
    }

    fn recognizes(&self, lease: &LeaseFacts) -> bool {
        self.machines.recognizes(lease)
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        self.machines.create_lease(ctx, request)
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        self.machines.lookup_endpoint(ctx, lease)
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        self.machines.list_owned(run)
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        let machine = self.machines.inspect(run, slot, attempt, lease);
        Box::pin(async move {
            let mut inspection = machine.await;
            if let Inspection::Present { lease, endpoint, workload, hook } = &mut inspection {
                let query =
                    WorkloadQuery { run, slot, attempt, lease, endpoint: endpoint.as_ref() };
                match self.workloads.inspect_workload(query).await {
                    Ok(Some(found)) => (*workload, *hook) = (found.workload, found.hook),
                    Ok(None) => {}
                    Err(why) => return Inspection::Unknown { why },
                }
            }
            inspection
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        self.machines.destroy_lease(ctx, lease)
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        self.fenced(ctx, || self.workloads.start_workload(ctx, start, sink))
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let stopped = self.stop_workload(ctx, lease, workload, grace);
        Box::pin(async move { stopped.await.map(drop) })
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>> {
        self.fenced(ctx, || self.workloads.stop_workload(ctx, lease, workload, grace))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        self.fenced(ctx, || self.workloads.complete_bootstrap(ctx, lease, workload))
    }

    fn run_hook<'a>(
        &'a self,
        ctx: &'a EffectContext,
        run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        self.fenced(ctx, || self.workloads.run_hook(ctx, run))
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        self.workloads.probe(call)
    }

    fn host_address<'a>(
        &'a self,
        spec: &'a NodeSpec,
    ) -> BoxFuture<'a, Result<IpAddr, EffectFailure>> {
        self.machines.host_address(spec)
    }

    fn relay(&self) -> Option<Duration> {
        self.machines.proxy_close_delay()
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        self.machines.port_address(lease, endpoint, port)
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        self.workloads.watch(lease, workload)
    }

    fn forget(&self, slot: &LogicalNodeId, fence: Fence) {
        if self.machines.check_fence(fence).is_ok() {
            self.workloads.remove_logs(slot, fence);
        }
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.machines.set_resources(resources);
    }

    fn serves(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.machines.promote_data(slot, attempt);
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.workloads.close().await;
            self.machines.close().await;
        })
    }

    // A plugin may override these released methods instead of returning an ability. New abilities
    // have no such method.

    fn logs<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        match self.abilities().logs {
            Some(logs) => logs.stream(request, sink),
            None => self.workloads.logs(request, sink),
        }
    }

    fn exec<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        match self.abilities().exec {
            Some(exec) => exec.run(call, io),
            None => self.workloads.exec(call, io),
        }
    }

    fn usage<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        match self.abilities().usage {
            Some(usage) => usage.sample(nodes),
            None => self.workloads.usage(nodes),
        }
    }

    fn last_lines<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        match self.abilities().logs {
            Some(logs) => logs.tail(lease),
            None => self.workloads.log_tail(lease),
        }
    }

    fn image<'a>(&'a self, request: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        match self.abilities().images {
            Some(images) => images.resolve(request),
            None => self.machines.image(request),
        }
    }

    fn image_digests<'a>(
        &'a self,
        image: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<String>, EffectFailure>> {
        match self.abilities().images {
            Some(images) => images.digests(image, id),
            None => self.machines.image_digests(image, id),
        }
    }

    fn retain_images(&self, run: Uuid, in_use: &BTreeSet<RevisionDigest>) {
        match self.abilities().images {
            Some(images) => images.retain(run, in_use),
            None => self.machines.retain_images(run, in_use),
        }
    }

    fn pulls(&self) -> Vec<crate::traits::PullProgress> {
        match self.abilities().images {
            Some(images) => images.progress(),
            None => self.machines.pulls(),
        }
    }

    fn warnings(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        match self.abilities().warnings {
            Some(warnings) => warnings.current(run),
            None => self.machines.warnings(run),
        }
    }

    fn warnings_stale(&self) -> Option<Arc<Notify>> {
        match self.abilities().warnings {
            Some(warnings) => warnings.stale(),
            None => self.machines.warnings_stale(),
        }
    }

    fn image_store(&self) -> Option<&dyn crate::traits::ImageStore> {
        self.abilities().image_store.or_else(|| self.machines.image_store())
    }

    fn tunnels(&self) -> Option<&dyn crate::traits::Tunnels> {
        self.abilities().tunnels.or_else(|| self.workloads.tunnels())
    }

    fn resource_handler(&self, kind: ResourceKind) -> Option<&dyn ResourceHandler> {
        self.abilities().handler(kind).or_else(|| self.machines.resource_handler(kind))
    }
}
