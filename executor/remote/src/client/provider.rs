//! Implements [`Provider`] for one host.

use std::{net::IpAddr, sync::Arc, time::Duration};

use executor_plugin::{
    Abilities, AccessError, BoxFuture, Capabilities, EffectContext, Exec, ExecCall, ExecIo, Exit,
    Leased, LogRequest, LogSender, Logs, NodeRef, ProbeCall, Provider, Replaced, ResourceDirectory,
    SessionSink, StartRequest, Stopped, Usage, UsageSample, Warning, Warnings,
};
use executor_util::mutex::locked;
use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, ExitStatus, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};

use super::{
    host::{Host, RemoteProvider},
    session::Session,
    streams,
};
use crate::wire::calls::{Call, Effect, GROUP_FACT, Query, Supplies};

/// The time that a host gets to finish its background work when the driver exits.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// The pause before a failed watch is repeated.
const WATCH_RETRY: Duration = Duration::from_millis(200);

type Effected<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

impl Host {
    async fn list(&self, run: Uuid) -> Result<Listing, EffectFailure> {
        let session = self.session(run, None).await?;
        let quiet = self.creating.try_write().is_ok().then(|| *locked(&self.creates));
        let list = || session.call(Call::Query(Query::List), Supplies::default());
        let mut listing = list().await.map_err(|error| self.failure(error))?;
        if let Listing::Complete(owned) | Listing::Partial(owned, _) = &listing
            && owned.iter().filter(|it| self.introduce(&session, &it.slot.group)).count() > 0
        {
            listing = list().await.map_err(|error| self.failure(error))?;
        }
        let is_empty = listing == Listing::Complete(Vec::new());
        self.update_hold(&session, is_empty && quiet.is_some()).await;
        // It is submitted under the lock, so that the record of a later create is written after it.
        let removal = {
            let creates = locked(&self.creates);
            let is_unused = is_empty
                && quiet == Some(*creates)
                && matches!(self.record.read(), Ok(Some(record)) if !record.confirmed);
            is_unused.then(|| self.record.remove())
        };
        if let Some(removal) = removal {
            drop(removal.await);
        }
        Ok(listing)
    }

    async fn inspect(
        &self,
        run: Uuid,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&LeaseFacts>,
    ) -> Result<Inspection, EffectFailure> {
        let session = self.session(run, lease.map(|lease| &lease.handle)).await?;
        loop {
            let query = Query::Inspect(slot.clone(), attempt, lease.cloned());
            let found = session.call(Call::Query(query), Supplies::default()).await;
            let found = found.map_err(|error| self.failure(error))?;
            let is_present = matches!(found, Inspection::Present { .. });
            if !(is_present && self.introduce(&session, &slot.group)) {
                return Ok(found);
            }
        }
    }

    fn introduce_group_of(&self, session: &Session, lease: &LeaseFacts) {
        if let Some(group) = lease.handle.get(GROUP_FACT).and_then(|name| name.parse().ok()) {
            self.introduce(session, &group);
        }
    }

    /// Waits for an exit, across reconnections. `None` if only inspections can detect it.
    async fn watch(&self, lease: &LeaseFacts, workload: &ProviderMetadata) -> Option<Exit> {
        loop {
            let session = self.connector.next_session(self.run_of(Some(lease)).ok()?).await.ok()?;
            self.check_identity(&session, Some(&lease.handle)).ok()?;
            self.introduce_group_of(&session, lease);
            let query = Call::Query(Query::Watch(lease.clone(), workload.clone()));
            if let Ok(exit) = session.call::<Option<Exit>>(query, Supplies::default()).await {
                let mut exit = exit?;
                if exit.status == ExitStatus::Unknown
                    && workload.get("boot").is_some_and(|boot| boot != session.boot)
                {
                    exit.tail = format!("host {} rebooted", self.name).into();
                }
                return Some(exit);
            }
            tokio::time::sleep(WATCH_RETRY).await;
        }
    }

    /// Sends a call whose result does not matter, if the host is connected.
    fn notify(&self, call: Call) {
        if let Some(Ok(session)) = self.connector.current() {
            drop(session.begin(call, Supplies::default()));
        }
    }
}

impl Provider for RemoteProvider {
    fn abilities(&self) -> Abilities<'_> {
        Abilities {
            logs: Some(self),
            exec: Some(self),
            usage: Some(self),
            warnings: Some(self),
            volumes: Some(self),
            ..Abilities::default()
        }
    }

    fn capabilities(&self) -> &Capabilities {
        &self.0.capabilities
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> Effected<'a, Leased> {
        Box::pin(async move {
            let _creating = self.0.creating.read().await;
            self.0.effect(ctx, Effect::Create(request.clone()), None).await
        })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> Effected<'a, Option<Endpoint>> {
        Box::pin(self.0.effect(ctx, Effect::Lookup(lease.clone()), None))
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(async move {
            let listing = self.0.list(run).await;
            if listing.is_ok() {
                self.0.prune_output().await;
            }
            listing.unwrap_or_else(|failure| Listing::Unknown(failure.message))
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
            let found = self.0.inspect(run, slot, attempt, lease).await;
            found.unwrap_or_else(|failure| Inspection::Unknown { why: failure.message })
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> Effected<'a, ()> {
        locked(&self.0.agent_addresses).remove(&ctx.attempt.uuid);
        Box::pin(async move {
            let destroying = self.0.destroying.read().await;
            self.0.effect::<()>(ctx, Effect::Destroy(lease.clone()), None).await?;
            drop(destroying);
            if self.0.is_up() == Some(false) && self.0.destroying.try_write().is_ok() {
                // This frees the host before `down` returns.
                drop(self.0.list(ctx.run).await);
            }
            Ok(())
        })
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> Effected<'a, ProviderMetadata> {
        Box::pin(self.0.effect(ctx, Effect::Start(start.clone()), Some(sink)))
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> Effected<'a, ()> {
        Box::pin(async move { self.stop_workload(ctx, lease, workload, grace).await.map(drop) })
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> Effected<'a, Stopped> {
        Box::pin(self.0.effect(ctx, Effect::Stop(lease.clone(), workload.clone(), grace), None))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> Effected<'a, ()> {
        Box::pin(self.0.effect(ctx, Effect::Complete(lease.clone(), workload.clone()), None))
    }

    fn run_hook<'a>(&'a self, ctx: &'a EffectContext, run: &'a HookRun) -> Effected<'a, ()> {
        Box::pin(self.0.effect(ctx, Effect::Hook(run.clone()), None))
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        Box::pin(async move {
            let (query, supplies) =
                (Query::Probe(Box::new(call.clone())), self.0.supplies(Some(&call.request)));
            let answer = self.0.query(Some(&call.lease), query, supplies).await;
            answer.unwrap_or_else(|failure| ProbeAnswer::Unknown(failure.message))
        })
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(async move {
            let query = Query::PortAddress(lease.clone(), endpoint.clone(), port);
            self.0.query(Some(lease), query, Supplies::default()).await.map_err(|it| it.message)?
        })
    }

    fn host_address<'a>(&'a self, spec: &'a NodeSpec) -> Effected<'a, IpAddr> {
        let query = Query::HostAddress(Box::new(spec.clone()));
        Box::pin(async move { self.0.query(None, query, Supplies::default()).await? })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let (host, lease, workload) = (Arc::clone(&self.0), lease.clone(), workload.clone());
        Some(Box::pin(async move {
            let mut closed = host.is_closed.subscribe();
            let exit = tokio::select! {
                exit = host.watch(&lease, &workload) => exit,
                _ = closed.wait_for(|closed| *closed) => None,
            };
            drop(host);
            match exit {
                Some(exit) => exit,
                None => std::future::pending().await,
            }
        }))
    }

    fn forget(&self, slot: &LogicalNodeId, fence: Fence) {
        locked(&self.0.serving).remove(slot);
        self.0.notify(Call::Forget(slot.clone(), fence));
    }

    fn serves(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        locked(&self.0.serving).insert(slot.clone(), attempt);
        self.0.notify(Call::Serves(slot.clone(), attempt));
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.0.resources.get_or_init(|| resources);
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let connector = &self.0.connector;
            if let (Some(Ok(session)), Some(run)) = (connector.current(), connector.run()) {
                let finish = async {
                    // This removes the record of a host whose last lease was just destroyed.
                    drop(self.0.list(run).await);
                    session.call::<()>(Call::Close, Supplies::default()).await
                };
                drop(tokio::time::timeout(CLOSE_TIMEOUT, finish).await);
            }
            // The session ends with its last user, because a person's command outlives the driver.
            self.0.is_closed.send_replace(true);
        })
    }
}

impl Logs for RemoteProvider {
    fn stream<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(streams::logs(&self.0, request.clone(), sink))
    }

    fn tail<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(async move {
            if let Some(Ok(session)) = self.0.connector.current() {
                self.0.introduce_group_of(&session, lease);
            }
            let query = Query::LastLines(lease.clone());
            self.0.query(Some(lease), query, Supplies::default()).await.unwrap_or_default()
        })
    }
}

impl Exec for RemoteProvider {
    fn run<'a>(
        &'a self,
        call: &'a ExecCall,
        io: ExecIo,
    ) -> BoxFuture<'a, Result<ExitStatus, AccessError>> {
        Box::pin(streams::exec(&self.0, call, io))
    }
}

impl Usage for RemoteProvider {
    fn sample<'a>(
        &'a self,
        nodes: &'a [NodeRef],
    ) -> BoxFuture<'a, Result<Vec<Option<UsageSample>>, AccessError>> {
        Box::pin(async move {
            let (lease, query) = (nodes.first().map(|it| &it.lease), Query::Usage(nodes.to_vec()));
            let samples = self.0.query(lease, query, Supplies::default()).await;
            samples.map_err(|failure| AccessError::Failed(failure.message))?
        })
    }
}

impl Warnings for RemoteProvider {
    fn current(&self, _run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        Box::pin(async move { self.0.query(None, Query::Warnings, Supplies::default()).await.ok() })
    }

    fn written(&self, nodes: Vec<Replaced>) -> BoxFuture<'_, Vec<Warning>> {
        Box::pin(async move {
            let unknown = Replaced::unknown(&nodes);
            let found = self.0.query(None, Query::Written(nodes), Supplies::default()).await;
            found.unwrap_or_else(|failure| {
                tracing::warn!("cannot list the files of nodes: {}", failure.message);
                unknown
            })
        })
    }

    fn listeners(
        &self,
        lease: LeaseFacts,
        workload: ProviderMetadata,
    ) -> BoxFuture<'_, Option<Vec<std::net::SocketAddr>>> {
        let query = Query::Listeners(lease, workload);
        Box::pin(async move { self.0.query(None, query, Supplies::default()).await.ok()? })
    }
}
