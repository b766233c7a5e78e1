//! Implements the two plugin traits for a namespace of a cluster.

use std::{net::IpAddr, sync::Arc, time::Duration};

use executor_kit::volumes::Volumes;
use executor_output::Archive;
use executor_plugin::{
    Abilities, AccessError, Backend, BoxFuture, Capabilities, EffectContext, Exec, ExecCall,
    ExecIo, Exit, Leased, LogRequest, LogSender, Logs, NodeRef, ProbeCall, ProviderPlugin,
    ProvisionPlugin, Replaced, ResourceDirectory, SessionSink, StartRequest, Stopped, Usage,
    UsageSample, Warning, Warnings,
};
use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, ExitStatus, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::Notify;

use super::{
    access::{exec, forward, logs, probe, usage, written},
    api::error::invalid,
    config::options::Options,
    context::Cluster,
    lease::{
        identity::{locate, pod_name},
        inspect,
        lifecycle::{self, Lease},
    },
    names,
    pod::remove::remove_named,
    resource::{network::Networks, service::Services, volume},
    set::lifecycle as set,
    workload::{hook, session, watch},
};

type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

pub(super) fn capabilities(options: &Options) -> Capabilities {
    Capabilities {
        listing_period: options.list_interval,
        images: true,
        resources: true,
        hooks: true,
        probes: true,
        agents: true,
        secrets: true,
        ..Capabilities::new("kubernetes")
    }
}

pub(super) struct KubernetesPlugin {
    cluster: Arc<Cluster>,
    volumes: Volumes,
    networks: Networks,
    services: Services,
}

impl KubernetesPlugin {
    pub(super) fn new(cluster: Cluster) -> Self {
        let cluster = Arc::new(cluster);
        Self {
            volumes: Volumes::new(volume::store(&cluster)),
            networks: Networks(Arc::clone(&cluster)),
            services: Services(Arc::clone(&cluster)),
            cluster,
        }
    }
}

impl ProviderPlugin for KubernetesPlugin {
    fn abilities(&self) -> Abilities<'_> {
        Abilities {
            warnings: Some(self),
            images: Some(&self.cluster.images),
            volumes: Some(&self.volumes),
            networks: Some(&self.networks),
            services: Some(&self.services),
            ..Abilities::default()
        }
    }

    fn capabilities(&self) -> Capabilities {
        capabilities(&self.cluster.options)
    }

    fn is_cheap_to_inspect(&self) -> bool {
        true
    }

    fn backend(&self) -> Option<&dyn Backend> {
        Some(self.cluster.as_ref())
    }

    fn check_fence(&self, fence: Fence) -> Result<(), EffectFailure> {
        self.cluster.admit(fence)
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> Effect<'a, Leased> {
        Box::pin(async move {
            let _locks = volume::attach(&self.volumes, request, true).await?;
            Box::pin(lifecycle::create(&self.cluster, ctx, request)).await
        })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
    ) -> Effect<'a, Option<Endpoint>> {
        Box::pin(async move { Ok(Some(Lease::read(&self.cluster, ctx).await?.identity.endpoint)) })
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        let listing = inspect::list(&self.cluster, run);
        Box::pin(async move {
            listing.await.unwrap_or_else(|why| Listing::Unknown(why.to_string().into()))
        })
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        _lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            let inspection = inspect::inspect(&self.cluster, run, slot, attempt.uuid).await;
            inspection.unwrap_or_else(|why| Inspection::Unknown { why: why.to_string().into() })
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> Effect<'a, ()> {
        Box::pin(lifecycle::destroy(&self.cluster, ctx, lease))
    }

    fn proxy_close_delay(&self) -> Option<Duration> {
        self.cluster.forwards_ports().then_some(forward::CLOSE_DELAY)
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        _endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(async move { Ok(forward::address(&self.cluster, lease, port).await?) })
    }

    fn host_address<'a>(&'a self, _spec: &'a NodeSpec) -> Effect<'a, IpAddr> {
        let unset = || invalid("it is a pod, and its provider has no `driver_address`");
        Box::pin(std::future::ready(self.cluster.options.driver_address.ok_or_else(unset)))
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.volumes.set_records(&resources);
        self.cluster.resources.get_or_init(|| resources);
    }
}

impl ProvisionPlugin for KubernetesPlugin {
    fn workload_abilities(&self) -> Abilities<'_> {
        Abilities { logs: Some(self), exec: Some(self), usage: Some(self), ..Abilities::default() }
    }

    fn start_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> Effect<'a, ProviderMetadata> {
        Box::pin(async move {
            let _locks = volume::attach(&self.volumes, &start.request, false).await?;
            Box::pin(session::start(&self.cluster, ctx, start, sink)).await
        })
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> Effect<'a, Stopped> {
        Box::pin(remove_named(&self.cluster, ctx, pod_name(lease), grace))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
    ) -> Effect<'a, ()> {
        Box::pin(set::hand_over(&self.cluster, ctx, pod_name(lease)))
    }

    fn run_hook<'a>(&'a self, ctx: &'a EffectContext, run: &'a HookRun) -> Effect<'a, ()> {
        Box::pin(async move {
            let _locks = volume::attach(&self.volumes, &run.request, false).await?;
            Box::pin(hook::run(&self.cluster, ctx, run)).await
        })
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        Box::pin(probe::run(&self.cluster, call))
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let (run, pod) = locate(lease, Some(workload))?;
        Some(Box::pin(watch::exit(Arc::clone(&self.cluster), run, pod)))
    }

    fn remove_logs(&self, slot: &LogicalNodeId, _fence: Fence) {
        self.cluster.cache.forget(&names::label(&slot.to_string()));
        if let Err(error) = Archive::new(&self.cluster.env.state_dir, slot).remove() {
            tracing::warn!(%error, %slot, "cannot remove the output of previous attempts");
        }
    }
}

impl Logs for KubernetesPlugin {
    fn stream<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(async move { logs::send(&self.cluster, request, &sink).await })
    }

    fn tail<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(logs::tail(&self.cluster, pod_name(lease), names::NODE))
    }
}

impl Exec for KubernetesPlugin {
    fn run<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        let (pod, terminal) = (pod_name(&call.node.lease), call.terminal);
        Box::pin(async move {
            if let Some(port) = call.forward_to {
                let served =
                    crate::access::tunnel::serve(&self.cluster, &call.node, port, io).await;
                return served.map(|()| ExitStatus::Code(0)).map_err(AccessError::failed);
            }
            let argv = &crate::access::probe::arguments_of(call).map_err(AccessError::failed)?;
            let command = exec::Command { pod, argv, env: &call.env, terminal, grace: call.grace };
            exec::run(&self.cluster, &command, io).await.map_err(AccessError::failed)
        })
    }
}

impl Usage for KubernetesPlugin {
    fn sample<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        Box::pin(usage::read(&self.cluster, nodes))
    }
}

impl Warnings for KubernetesPlugin {
    fn current(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        let warnings = inspect::warnings(&self.cluster, run);
        Box::pin(async move { tokio::time::timeout(Duration::from_secs(5), warnings).await.ok()? })
    }

    fn written(&self, nodes: Vec<Replaced>) -> BoxFuture<'_, Vec<Warning>> {
        Box::pin(written::of_nodes(&self.cluster, nodes))
    }

    fn listeners(
        &self,
        lease: LeaseFacts,
        _workload: ProviderMetadata,
    ) -> BoxFuture<'_, Option<Vec<std::net::SocketAddr>>> {
        Box::pin(async move { written::listeners(&self.cluster, pod_name(&lease)).await })
    }

    fn stale(&self) -> Option<Arc<Notify>> {
        Some(self.cluster.cache.troubles_changed())
    }
}
