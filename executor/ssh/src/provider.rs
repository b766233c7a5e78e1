//! The `ssh` provider, which passes each call to the host that it concerns.

use std::{
    collections::BTreeMap,
    io,
    net::IpAddr,
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use executor_kit::{
    fence_file::{FenceError, FenceFile},
    image_locks::Locks,
};
use executor_plugin::{
    Abilities, AccessError, BoxFuture, Capabilities, EffectContext, Exec, ExecCall, ExecIo, Exit,
    ImageStore, Leased, LogRequest, LogSender, Logs, NodeRef, Preparation, Prepare, ProbeCall,
    Provider, ProviderEnv, Replaced, ResourceDirectory, SessionSink, Sites, StageSink,
    StartRequest, Stopped, Usage, UsageSample, Warning, Warnings,
    journal_copy::{CopyInfo, CopyOutcome, JournalCopy},
    permit::Permit,
};
use executor_remote::host_of;
use executor_volume::create_private_dir;
use reconciler_model::{
    desired::NodeSpec,
    effect::{
        Certainty, EffectFailure, ExitStatus, FailureClass, HookRun, Inspection, Listing,
        NodeRequest,
    },
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    image::StoredImage,
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata, conditions::Disk},
    redact::Redacted,
    standing_order::Order,
    tree::CollectTree as _,
};
use tokio::sync::{Notify, broadcast};

use super::{
    gather::{self, Arrival},
    hosts::{Host, Hosts},
    storage::Storage,
};

type Effected<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

/// It has no [`Backend`](executor_plugin::Backend): each host has an identity of its own, so hosts
/// can be added and removed.
pub(super) struct SshProvider {
    hosts: Hosts,
    storage: Storage,
    capabilities: Capabilities,
    images: Locks,
    state_dir: PathBuf,
    /// The hosts enforce the fence. This copy lets a restored journal start above it.
    fence: FenceFile,
    arrivals: broadcast::Sender<Arrival>,
    /// The hosts' warnings are read again after each listing.
    listed: Arc<Notify>,
    run: OnceLock<Uuid>,
}

impl SshProvider {
    pub(super) fn new(
        hosts: Hosts,
        capabilities: Capabilities,
        images: Locks,
        env: &ProviderEnv,
    ) -> Self {
        Self {
            storage: Storage(hosts.clone()),
            hosts,
            capabilities,
            images,
            state_dir: env.state_dir.clone(),
            fence: FenceFile::open(&env.state_dir),
            arrivals: broadcast::Sender::new(1_024),
            listed: Arc::default(),
            run: OnceLock::new(),
        }
    }

    fn record_fence(&self, fence: Fence) -> Result<(), EffectFailure> {
        let failure = |class, why: &dyn std::fmt::Display| EffectFailure {
            certainty: Certainty::Definite,
            class,
            message: why.to_string().into(),
        };
        if !self.fence.is_open() {
            create_private_dir(&self.state_dir)
                .map_err(|error| failure(FailureClass::Unavailable, &error))?;
        }
        self.fence.admit(fence, true).map_err(|error| {
            let is_stale = matches!(error, FenceError::Stale(_));
            failure(if is_stale { FailureClass::Fenced } else { FailureClass::Unavailable }, &error)
        })
    }

    /// Performs an effect on the host of `lease`.
    fn effect<'a, T: Send + 'a>(
        &'a self,
        ctx: &EffectContext,
        lease: &LeaseFacts,
        effect: impl FnOnce(&'a dyn Provider) -> Effected<'a, T>,
    ) -> Effected<'a, T> {
        match self.record_fence(ctx.fence).and_then(|()| self.hosts.of_lease(lease)) {
            Ok(host) => effect(host.provider.as_ref()),
            Err(failure) => Box::pin(std::future::ready(Err(failure))),
        }
    }

    fn provider_of(&self, lease: &LeaseFacts) -> Result<&dyn Provider, Redacted> {
        self.hosts.of_lease(lease).map(|host| host.provider.as_ref()).map_err(|it| it.message)
    }
}

impl Sites for SshProvider {
    fn states(&self) -> BTreeMap<String, Option<Redacted>> {
        self.hosts
            .iter()
            .map(|host| (host.name.to_string(), host.remote.unreachable()))
            .collect_tree()
    }

    fn locate(&self, attempt: AttemptId, site: &str) {
        self.hosts.locate(attempt.uuid, Some(site));
    }

    fn confirm_replaced(&self, force: bool) -> io::Result<Vec<String>> {
        let changed: Vec<_> = self.hosts.iter().filter(|host| host.remote.has_changed()).collect();
        self.hosts.iter().filter(|_| force).try_for_each(|host| host.remote.confirm())?;
        Ok(changed.iter().map(|host| host.name.to_string()).collect())
    }

    fn held(&self) -> BTreeMap<String, Redacted> {
        let held = |host: &Host| Some((host.name.to_string(), host.remote.held()?));
        self.hosts.iter().filter_map(held).collect_tree()
    }

    fn connect_all(&self, run: Uuid) -> BoxFuture<'_, ()> {
        let connect = move |host: Host| async move { host.remote.connect(run).await };
        Box::pin(async move { drop(self.hosts.each(connect).await) })
    }

    fn disks<'a>(&'a self, site: &'a str, paths: Vec<PathBuf>) -> BoxFuture<'a, Option<Vec<Disk>>> {
        Box::pin(async move { self.hosts.get(site)?.remote.disks(*self.run.get()?, paths).await })
    }

    fn repair_relays<'a>(
        &'a self,
        _permit: &'a Permit,
        site: &'a str,
        run: Uuid,
    ) -> BoxFuture<'a, Option<Result<(), Redacted>>> {
        Box::pin(async move { self.hosts.get(site)?.tunnels.repair_relays(run).await })
    }

    fn has_address<'a>(
        &'a self,
        site: &'a str,
        run: Uuid,
        address: &'a str,
    ) -> BoxFuture<'a, Option<bool>> {
        Box::pin(async move { self.hosts.get(site)?.tunnels.has_address(run, address).await })
    }

    fn forwards<'a>(&'a self, site: &'a str) -> BoxFuture<'a, Option<bool>> {
        Box::pin(async move { self.hosts.get(site)?.tunnels.forwards().await })
    }

    fn forget_former(&self) {
        let declared: Vec<_> = self.hosts.iter().map(|host| &host.remote).collect();
        executor_remote::RemoteProvider::forget_all_but(&declared);
    }

    fn keep_journal<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        copy: &'a JournalCopy,
        replaces: Option<CopyInfo>,
    ) -> BoxFuture<'a, Result<CopyOutcome, Redacted>> {
        Box::pin(async move {
            let host = self.hosts.named(Some(site)).map_err(|failure| failure.message)?;
            host.remote.keep_journal(permit, copy, replaces).await
        })
    }

    fn fetch_snapshot<'a>(&'a self, run: Uuid, id: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            for host in self.hosts.iter() {
                if host.remote.fetch_snapshot(run, id).await {
                    return true;
                }
            }
            false
        })
    }

    fn fetch_file<'a>(
        &'a self,
        run: Uuid,
        path: &'a std::path::Path,
        is_right: &'a (dyn Fn(&[u8]) -> bool + Sync),
    ) -> BoxFuture<'a, Option<Vec<u8>>> {
        Box::pin(async move {
            for host in self.hosts.iter() {
                // Most hosts are no driver's server, and lack it.
                if let Ok(content) = host.remote.read_file(run, path).await
                    && is_right(&content)
                {
                    return Some(content);
                }
            }
            None
        })
    }

    fn renew_orders<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        run: Uuid,
    ) -> BoxFuture<'a, Result<bool, Redacted>> {
        Box::pin(async move {
            let host = self.hosts.named(Some(site)).map_err(|failure| failure.message)?;
            host.remote.renew_orders(permit, run).await
        })
    }

    fn give_orders<'a>(
        &'a self,
        permit: &'a Permit,
        site: &'a str,
        run: Uuid,
        mut orders: Vec<Order>,
    ) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async move {
            let host = self.hosts.named(Some(site)).map_err(|failure| failure.message)?;
            self.record_fence(permit.fence()).map_err(|failure| failure.message)?;
            for order in &mut orders {
                // An order is of use without the pin, since its container has the image already.
                if let Ok(pinned) = self.images.pin(&order.request).await {
                    order.request = pinned;
                }
            }
            host.remote.give_orders(permit, run, orders).await
        })
    }

    fn free_held(&self) -> BoxFuture<'_, Result<(), Redacted>> {
        Box::pin(async move {
            for host in self.hosts.iter().filter(|host| host.remote.held().is_some()) {
                host.remote.free().await?;
            }
            Ok(())
        })
    }
}

impl ImageStore for SshProvider {
    fn images(&self, run: Uuid) -> BoxFuture<'_, Vec<Result<StoredImage, AccessError>>> {
        Box::pin(super::images::list(&self.hosts, &self.images, run))
    }

    fn remove_image<'a>(
        &'a self,
        run: Uuid,
        image: &'a StoredImage,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(super::images::remove(&self.hosts, run, image))
    }
}

impl Prepare for SshProvider {
    fn prepare<'a>(
        &'a self,
        permit: &'a Permit,
        request: &'a Preparation,
        report: &'a StageSink,
    ) -> Effected<'a, ()> {
        Box::pin(async move {
            self.hosts.of_spec(&request.spec)?.remote.prepare(permit, request, report).await
        })
    }
}

impl Provider for SshProvider {
    fn abilities(&self) -> Abilities<'_> {
        Abilities {
            logs: Some(self),
            exec: Some(self),
            usage: Some(self),
            warnings: Some(self),
            images: Some(&self.images),
            image_store: Some(self),
            volumes: Some(&self.storage),
            hosts: Some(self),
            prepare: Some(self),
            gpus: Some(&self.hosts),
            tunnels: Some(&self.hosts),
            gateways: Some(&self.hosts),
            ..Abilities::default()
        }
    }

    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn recognizes(&self, lease: &LeaseFacts) -> bool {
        host_of(lease).is_some()
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> Effected<'a, Leased> {
        Box::pin(async move {
            self.record_fence(ctx.fence)?;
            let host = self.hosts.of_spec(&request.spec)?;
            self.hosts.locate(ctx.attempt.uuid, Some(&host.name));
            let leased = host.provider.create_lease(ctx, &self.images.pin(request).await?).await?;
            // Usually nobody follows the logs.
            drop(self.arrivals.send((ctx.slot.clone(), Arc::clone(&host.name))));
            self.hosts.locate(ctx.attempt.uuid, None);
            Ok(leased)
        })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> Effected<'a, Option<Endpoint>> {
        self.effect(ctx, lease, |host| host.lookup_endpoint(ctx, lease))
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        self.run.get_or_init(|| run);
        Box::pin(async move {
            let listing = gather::list(&self.hosts, run).await;
            self.listed.notify_one();
            listing
        })
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            let located = self.hosts.located(attempt.uuid);
            let Some(name) = lease.and_then(host_of).or(located.as_deref()) else {
                return gather::search(&self.hosts, run, slot, attempt).await;
            };
            match self.hosts.named(Some(name)) {
                Ok(host) => host.provider.inspect(run, slot, attempt, lease).await,
                Err(failure) => Inspection::Unknown { why: failure.message },
            }
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> Effected<'a, ()> {
        self.hosts.locate(ctx.attempt.uuid, None);
        self.effect(ctx, lease, |host| host.destroy_lease(ctx, lease))
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> Effected<'a, ProviderMetadata> {
        Box::pin(async move {
            let mut pinned = start.clone();
            pinned.request = self.images.pin(&start.request).await?;
            self.effect(ctx, &start.lease, |host| host.start_bootstrap(ctx, &pinned, sink)).await
        })
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> Effected<'a, ()> {
        self.effect(ctx, lease, |host| host.cancel_bootstrap(ctx, lease, workload, grace))
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> Effected<'a, Stopped> {
        self.effect(ctx, lease, |host| host.stop_workload(ctx, lease, workload, grace))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> Effected<'a, ()> {
        self.effect(ctx, lease, |host| host.complete_bootstrap(ctx, lease, workload))
    }

    fn run_hook<'a>(&'a self, ctx: &'a EffectContext, run: &'a HookRun) -> Effected<'a, ()> {
        Box::pin(async move {
            let mut pinned = run.clone();
            pinned.request = self.images.pin(&run.request).await?;
            self.effect(ctx, &run.lease, |host| host.run_hook(ctx, &pinned)).await
        })
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        match self.provider_of(&call.lease) {
            Ok(host) => host.probe(call),
            Err(why) => Box::pin(std::future::ready(ProbeAnswer::Unknown(why))),
        }
    }

    fn relay(&self) -> Option<Duration> {
        self.hosts.iter().filter_map(|host| host.provider.relay()).max()
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(async move { self.provider_of(lease)?.port_address(lease, endpoint, port).await })
    }

    fn host_address<'a>(&'a self, spec: &'a NodeSpec) -> Effected<'a, IpAddr> {
        Box::pin(async move {
            let host = self.hosts.of_spec(spec)?;
            if let Some(run) = self.run.get() {
                host.remote.connect(*run).await?;
            }
            host.provider.host_address(spec).await
        })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        self.provider_of(lease).ok()?.watch(lease, workload)
    }

    fn forget(&self, slot: &LogicalNodeId, fence: Fence) {
        self.hosts.iter().for_each(|host| host.provider.forget(slot, fence));
    }

    fn serves(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.hosts.iter().for_each(|host| host.provider.serves(slot, attempt));
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.hosts.iter().for_each(|host| host.provider.set_resources(resources.clone()));
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.hosts.each(|host| async move { host.provider.close().await }).await;
        })
    }
}

impl Logs for SshProvider {
    fn stream<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(gather::logs(&self.hosts, request, sink, self.arrivals.subscribe()))
    }

    fn tail<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        match self.provider_of(lease) {
            Ok(host) => host.last_lines(lease),
            Err(_) => Box::pin(std::future::ready(Redacted::default())),
        }
    }
}

impl Exec for SshProvider {
    fn run<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        Box::pin(async move {
            self.provider_of(&call.node.lease).map_err(AccessError::Failed)?.exec(call, io).await
        })
    }
}

impl Usage for SshProvider {
    fn sample<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        Box::pin(async move { Ok(gather::usage(&self.hosts, nodes).await) })
    }
}

async fn written_on(host: Host, mut nodes: Vec<Replaced>) -> Vec<Warning> {
    nodes.retain(|node| {
        let own = node.lease.as_ref().and_then(host_of).or(node.request.spec.site());
        own == Some(&*host.name)
    });
    if nodes.is_empty() { Vec::new() } else { host.remote.written(nodes).await }
}

impl Warnings for SshProvider {
    fn current(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        Box::pin(async move {
            let ask = |host: Host| async move { host.provider.warnings(run).await };
            let found = self.hosts.each(ask).await.into_iter();
            Some(found.filter_map(|(_, warnings)| warnings.flatten()).flatten().collect())
        })
    }

    fn written(&self, nodes: Vec<Replaced>) -> BoxFuture<'_, Vec<Warning>> {
        Box::pin(async move {
            let found = self.hosts.each(|host| written_on(host, nodes.clone())).await;
            found.into_iter().filter_map(|(_, warnings)| warnings).flatten().collect()
        })
    }

    fn listeners(
        &self,
        lease: LeaseFacts,
        workload: ProviderMetadata,
    ) -> BoxFuture<'_, Option<Vec<std::net::SocketAddr>>> {
        Box::pin(async move {
            self.hosts.of_lease(&lease).ok()?.remote.listeners(lease, workload).await
        })
    }

    fn stale(&self) -> Option<Arc<Notify>> {
        Some(Arc::clone(&self.listed))
    }
}
