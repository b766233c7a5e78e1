//! A provider whose responses count only if they come from the backend of its leases.
//!
//! The backend is checked before an effect, so that none goes to the wrong place. It is checked
//! again after every response that claims an absence, because it can change at any moment.

use std::{
    collections::BTreeSet,
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{
    Abilities, AccessError, Backend, BoxFuture, Capabilities, EffectContext, Exec, ExecCall,
    ExecIo, Exit, ImageRequest, ImageResponse, Leased, LogRequest, LogSender, Logs, NodeRef,
    ProbeCall, Provider, ResourceDirectory, ResourceHandler, SessionSink, StartRequest, Stopped,
    Usage, UsageSample, Warning,
};
use reconciler_core::{
    desired::NodeSpec,
    effect::{EffectFailure, ExitStatus, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, ResourceKind, RevisionDigest, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::Notify;

use super::{
    checks::{Guarded, PAUSE},
    record::unstamped,
};

fn unstamp(node: &mut NodeRef) {
    node.lease = unstamped(&node.lease);
}

impl Provider for Guarded {
    /// Every field is named, so that a new ability does not compile until it is placed here. One that
    /// takes a lease, or changes anything at the backend, has to be wrapped.
    fn abilities(&self) -> Abilities<'_> {
        let provider = &self.0.provider;
        let own = provider.abilities();
        let is_here = self.0.check_machine().is_ok();
        Abilities {
            logs: Some(self),
            exec: Some(self),
            usage: Some(self),
            image_store: provider.image_store().map(|store| if is_here { store } else { self }),
            volumes: self.resource_handler(ResourceKind::Volume),
            networks: self.resource_handler(ResourceKind::Network),
            services: self.resource_handler(ResourceKind::Service),
            hosts: provider.sites(),
            tunnels: if is_here { provider.tunnels() } else { Some(self) },
            prepare: own.prepare.and(Some(self)),
            gateways: own.gateways.and(Some(self)),
            machines: own.machines.and(Some(self)),
            // These only read, or act on what the backend has labelled as this run's.
            warnings: own.warnings,
            images: own.images,
            offers: own.offers,
            names: own.names,
            host_name: own.host_name,
            gpus: own.gpus,
            // Only the server on an SSH host calls this, within a preparation.
            image_loader: own.image_loader,
            non_exhaustive: (),
        }
    }

    fn capabilities(&self) -> &Capabilities {
        self.0.provider.capabilities()
    }

    fn is_cheap_to_inspect(&self) -> bool {
        self.0.provider.is_cheap_to_inspect()
    }

    fn backend(&self) -> Option<&dyn Backend> {
        self.0.provider.backend()
    }

    fn recognizes(&self, lease: &LeaseFacts) -> bool {
        self.0.provider.recognizes(lease)
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        Box::pin(self.create(ctx, request))
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        let call = async move { self.0.provider.lookup_endpoint(ctx, &unstamped(lease)).await };
        Box::pin(self.effect(lease, false, call))
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(self.list(run))
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            let (guard, began, own) = (&self.0, Instant::now(), lease.map(unstamped));
            if let Err(mismatch) = guard.check_machine() {
                return Inspection::Unknown { why: guard.reason(&mismatch) };
            }
            if guard.is_gone().await {
                return Inspection::Absent;
            }
            let mut inspection = guard.provider.inspect(run, slot, attempt, own.as_ref()).await;
            let vouched = match &mut inspection {
                Inspection::Unknown { .. } => return inspection,
                Inspection::Absent => guard.vouch(began).await,
                Inspection::Present { lease: found, .. } => {
                    guard.note_reported(began);
                    if guard.check().is_err() {
                        guard.refresh(began).await;
                    }
                    guard.binding().wanted_record().stamp(found);
                    Ok(())
                }
            };
            vouched
                .and_then(|()| guard.check_lease(lease))
                .map_or_else(|why| Inspection::Unknown { why }, |()| inspection)
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        // The lease is forgotten only after an inspection, which is verified.
        let call = async move { self.0.provider.destroy_lease(ctx, &unstamped(lease)).await };
        Box::pin(self.effect(lease, false, call))
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let own = StartRequest { lease: unstamped(&start.lease), ..start.clone() };
        let call = async move { self.0.provider.start_bootstrap(ctx, &own, sink).await };
        Box::pin(self.effect(&start.lease, false, call))
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move { self.stop_workload(ctx, lease, workload, grace).await.map(drop) })
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>> {
        let own = unstamped(lease);
        let call = async move { self.0.provider.stop_workload(ctx, &own, workload, grace).await };
        Box::pin(self.effect(lease, true, call))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let own = unstamped(lease);
        let call = async move { self.0.provider.complete_bootstrap(ctx, &own, workload).await };
        Box::pin(self.effect(lease, false, call))
    }

    fn run_hook<'a>(
        &'a self,
        ctx: &'a EffectContext,
        run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let own = HookRun { lease: unstamped(&run.lease), ..run.clone() };
        let call = async move { self.0.provider.run_hook(ctx, &own).await };
        Box::pin(self.effect(&run.lease, false, call))
    }

    fn probe<'a>(&'a self, request: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        Box::pin(async move {
            let own = ProbeCall { lease: unstamped(&request.lease), ..request.clone() };
            let began = Instant::now();
            let answer = self.0.provider.probe(&own).await;
            if !matches!(answer, ProbeAnswer::Failed(_)) {
                return answer;
            }
            self.0.vouch(began).await.map_or_else(ProbeAnswer::Unknown, |()| answer)
        })
    }

    fn host_address<'a>(
        &'a self,
        spec: &'a NodeSpec,
    ) -> BoxFuture<'a, Result<IpAddr, EffectFailure>> {
        self.0.provider.host_address(spec)
    }

    fn relay(&self) -> Option<Duration> {
        self.0.provider.relay()
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        let own = unstamped(lease);
        Box::pin(async move { self.0.provider.port_address(&own, endpoint, port).await })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let (guard, lease, workload) = (Arc::clone(&self.0), unstamped(lease), workload.clone());
        guard.check_machine().ok()?;
        let mut end = guard.provider.watch(&lease, &workload)?;
        Some(Box::pin(async move {
            loop {
                let exit = end.await;
                // An exit without a status may only mean that another backend does not know the
                // lease.
                if exit.status != ExitStatus::Unknown || guard.vouch(Instant::now()).await.is_ok() {
                    return exit;
                }
                tokio::time::sleep(Duration::from_millis(PAUSE.get())).await;
                let again = guard.provider.watch(&lease, &workload);
                end = again.unwrap_or_else(|| Box::pin(std::future::ready(exit)));
            }
        }))
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.0.provider.set_resources(resources);
    }

    fn serves(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.0.provider.serves(slot, attempt);
    }

    fn forget(&self, slot: &LogicalNodeId, fence: Fence) {
        self.0.provider.forget(slot, fence);
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.0.provider.close()
    }

    // The provider may override these released methods instead of returning an ability.

    fn confirm_sites(&self, force: bool) -> std::io::Result<Vec<String>> {
        self.0.provider.confirm_sites(force)
    }

    fn image<'a>(&'a self, request: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        self.0.provider.image(request)
    }

    fn image_digests<'a>(
        &'a self,
        image: &'a str,
        id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<String>, EffectFailure>> {
        self.0.provider.image_digests(image, id)
    }

    fn pulls(&self) -> Vec<executor_plugin::PullProgress> {
        self.0.provider.pulls()
    }

    fn retain_images(&self, run: Uuid, in_use: &BTreeSet<RevisionDigest>) {
        self.0.provider.retain_images(run, in_use);
    }

    fn warnings(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        self.0.provider.warnings(run)
    }

    fn warnings_stale(&self) -> Option<Arc<Notify>> {
        self.0.provider.warnings_stale()
    }

    fn resource_handler(&self, kind: ResourceKind) -> Option<&dyn ResourceHandler> {
        let has_some = self.0.provider.resource_handler(kind).is_some() || self.0.was_gone();
        has_some.then_some(self)
    }
}

impl Logs for Guarded {
    fn stream<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(async move {
            let mut request = request.clone();
            request.attempts.iter_mut().for_each(unstamp);
            self.0.provider.logs(&request, sink).await
        })
    }

    fn tail<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(async move { self.0.provider.last_lines(&unstamped(lease)).await })
    }
}

impl Exec for Guarded {
    fn run<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        Box::pin(async move {
            let mut call = call.clone();
            self.admit(Some(&call.node.lease))
                .await
                .map_err(|failure| AccessError::Failed(failure.message))?;
            unstamp(&mut call.node);
            self.0.provider.exec(&call, io).await
        })
    }
}

impl Usage for Guarded {
    fn sample<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        Box::pin(async move {
            let mut nodes = nodes.to_vec();
            nodes.iter_mut().for_each(unstamp);
            self.0.provider.usage(&nodes).await
        })
    }
}
