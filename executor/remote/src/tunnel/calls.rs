//! Passes each call to the provider of the host, with the addresses that are valid there.

use std::{net::IpAddr, time::Duration};

use executor_plugin::{
    Abilities, AccessError, Backend, BoxFuture, Capabilities, EffectContext, Exec, ExecCall,
    ExecIo, Exit, Leased, ProbeCall, Provider, ResourceDirectory, SessionSink, StartRequest,
    Stopped,
};
use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, ExitStatus, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};

use super::{
    provider::{CLOSE_DELAY, Tunnelled},
    record::Record,
};

type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

impl Provider for Tunnelled {
    fn abilities(&self) -> Abilities<'_> {
        Abilities { exec: Some(self), tunnels: Some(self), ..self.remote.abilities() }
    }

    fn relay(&self) -> Option<Duration> {
        Some(CLOSE_DELAY)
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> Effect<'a, Leased> {
        Box::pin(self.create(ctx, request))
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> Effect<'a, Option<Endpoint>> {
        Box::pin(async move {
            self.host.recover(ctx.attempt.uuid, lease);
            let endpoint = self.remote.lookup_endpoint(ctx, lease).await?;
            let exposed = self.expose(ctx.attempt.uuid, &mut lease.clone(), endpoint).await;
            exposed.map_err(|error| error.failure())
        })
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(self.list(run))
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        known: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            self.keep_open();
            let mut inspection = self.remote.inspect(run, slot, attempt, known).await;
            let done = match &mut inspection {
                Inspection::Present { lease, endpoint, .. } => {
                    if let Some(known) = known {
                        self.host.recover(attempt.uuid, known);
                    }
                    let exposed = self.expose(attempt.uuid, lease, endpoint.take()).await;
                    exposed.map(|exposed| *endpoint = exposed)
                }
                Inspection::Absent => {
                    if self.host.may_share_relays(attempt.uuid) {
                        drop(self.list(run).await);
                    }
                    self.host.close(attempt.uuid).await
                }
                Inspection::Unknown { .. } => {
                    // An earlier driver may have died before it saw the creation fail.
                    let is_new = self
                        .host
                        .store()
                        .get(attempt.uuid)
                        .is_some_and(|record| record.lease.is_none());
                    if is_new {
                        self.host.set_abandoned(attempt.uuid, true).await;
                    }
                    Ok(())
                }
            };
            done.map_or_else(|error| Inspection::Unknown { why: error.why() }, |()| inspection)
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> Effect<'a, ()> {
        Box::pin(async move {
            self.host.recover(ctx.attempt.uuid, lease);
            self.host.close(ctx.attempt.uuid).await.map_err(|error| error.failure())?;
            self.remote.destroy_lease(ctx, lease).await
        })
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> Effect<'a, ProviderMetadata> {
        Box::pin(async move {
            self.keep_open();
            let attempt = ctx.attempt.uuid;
            self.host.recover(attempt, &start.lease);
            self.route_agent(&start.request).await?;
            self.host.open(attempt).await.map_err(|error| error.failure())?;
            let endpoint = self.on_host(attempt, &start.lease, &start.endpoint);
            self.remote
                .start_bootstrap(ctx, &StartRequest { endpoint, ..start.clone() }, sink)
                .await
        })
    }

    fn run_hook<'a>(&'a self, ctx: &'a EffectContext, run: &'a HookRun) -> Effect<'a, ()> {
        let endpoint = self.on_host(ctx.attempt.uuid, &run.lease, &run.endpoint);
        Box::pin(
            async move { self.remote.run_hook(ctx, &HookRun { endpoint, ..run.clone() }).await },
        )
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(self.numbered_port(lease, endpoint, port))
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.leave_open().await;
            self.remote.close().await;
        })
    }

    // The remaining calls use no address.

    fn capabilities(&self) -> &Capabilities {
        self.remote.capabilities()
    }

    fn backend(&self) -> Option<&dyn Backend> {
        self.remote.backend()
    }

    fn recognizes(&self, lease: &LeaseFacts) -> bool {
        self.remote.recognizes(lease)
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> Effect<'a, ()> {
        self.remote.cancel_bootstrap(ctx, lease, workload, grace)
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> Effect<'a, Stopped> {
        self.remote.stop_workload(ctx, lease, workload, grace)
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> Effect<'a, ()> {
        self.remote.complete_bootstrap(ctx, lease, workload)
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        self.remote.probe(call)
    }

    fn host_address<'a>(&'a self, spec: &'a NodeSpec) -> Effect<'a, IpAddr> {
        self.remote.host_address(spec)
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        // A new driver watches every running node, so none is left without its tunnels.
        if let Some(attempt) = Record::of(lease).and_then(|record| record.attempt) {
            self.host.recover(attempt, lease);
            self.keep_open();
        }
        self.remote.watch(lease, workload)
    }

    fn forget(&self, slot: &LogicalNodeId, fence: Fence) {
        self.remote.forget(slot, fence);
    }

    fn serves(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.remote.serves(slot, attempt);
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.remote.set_resources(resources);
    }
}

impl Exec for Tunnelled {
    fn run<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        let call = ExecCall { node: self.node_on_host(&call.node), ..call.clone() };
        Box::pin(async move { self.remote.exec(&call, io).await })
    }
}
