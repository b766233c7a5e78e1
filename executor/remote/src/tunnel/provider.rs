//! Wraps the provider of one host, and translates between the addresses there and those here.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use executor_plugin::{
    BoxFuture, EffectContext, FailedProbe, Leased, NodeRef, Provider, ProviderEnv, Tunnels,
};
use executor_util::task;
use reconciler_model::{
    desired::JoinMode,
    effect::{Certainty, EffectFailure, Listing, NodeRequest, WorkloadState},
    id::Uuid,
    observed::{Endpoint, LeaseFacts},
    redact::Redacted,
    tree::CollectTree as _,
};
use tokio::{sync::OnceCell, task::JoinHandle};

use super::{
    host::HostTunnels,
    record::{LOOPBACK, Record},
};
use crate::wire::calls::Query;
use crate::{
    RemoteProvider,
    link::{Link, LinkError},
};

/// The time in which `ssh` closes a connection that nothing on the host listens for.
pub(crate) const CLOSE_DELAY: Duration = Duration::from_millis(400);

/// How long an exiting driver waits for tunnels to open.
const REOPEN_TIME_MAX: Duration = Duration::from_secs(10);

/// A [`RemoteProvider`] whose nodes can be reached from this machine, and can reach it.
pub struct Tunnelled {
    pub(super) remote: RemoteProvider,
    pub(super) host: Arc<HostTunnels>,
    /// The host's address, if nodes are reached there and not through tunnels.
    direct: Option<OnceCell<Arc<str>>>,
    keeper: OnceLock<JoinHandle<()>>,
    standby: super::standby::StandbyTunnels,
}

impl Tunnelled {
    /// `name` identifies the host within its provider.
    pub fn new(remote: RemoteProvider, link: Link, name: &str, env: &ProviderEnv) -> Self {
        let direct = link.is_direct().then(OnceCell::new);
        let host = Arc::new(HostTunnels::new(link, name, env.secrets.clone()));
        Self {
            remote,
            host,
            direct,
            keeper: OnceLock::new(),
            standby: super::standby::StandbyTunnels::default(),
        }
    }

    /// Starts the relays again that have ended. `None` if the host has no tunnels, or is not connected.
    pub async fn repair_relays(&self, run: Uuid) -> Option<Result<(), Redacted>> {
        if self.host.attempts_with_tunnels().is_empty() {
            return None;
        }
        let dead: Vec<String> =
            self.remote.query_now(run, Query::DeadRelays(self.host.open_relays().await)).await?;
        self.host.note_dead_relays(&dead).await;
        Some(self.host.open_all().await.map_err(|error| error.to_string().into()))
    }

    /// `None` while the host is not connected.
    pub async fn has_address(&self, run: Uuid, name: &str) -> Option<bool> {
        self.remote.query_now(run, Query::HasAddress(name.to_owned())).await
    }

    /// False if the host refuses the tunnels that its nodes need. `None` while it is not connected.
    pub async fn forwards(&self) -> Option<bool> {
        if self.direct.is_some() {
            return Some(true);
        }
        if self.remote.unreachable().is_some() {
            return None;
        }
        self.host.forwards().await
    }

    /// Closes all tunnels without reaching the host, which is about to be destroyed.
    pub(crate) async fn close_tunnels(&self) {
        self.host.close_all().await;
    }

    /// Puts the current tunnels of an attempt into its lease.
    pub(crate) fn describe_tunnels(&self, attempt: Uuid, lease: &mut LeaseFacts) {
        self.host.store().get(attempt).unwrap_or_default().add_to(lease);
    }

    /// Keeps the recorded tunnels open from now on.
    pub(super) fn keep_open(&self) {
        self.keeper.get_or_init(|| task::spawn(Arc::clone(&self.host).keep_open()));
    }

    /// Leaves the tunnels open for the services that use them. A short-lived driver may exit before
    /// they were reopened in the background.
    pub(super) async fn leave_open(&self) {
        if self.keeper.get().is_some() && self.remote.unreachable().is_none() {
            drop(tokio::time::timeout(REOPEN_TIME_MAX, self.host.open_all()).await);
        }
        self.stop_keeping();
    }

    fn stop_keeping(&self) {
        if let Some(keeper) = self.keeper.get() {
            keeper.abort();
        }
    }

    async fn direct_host(&self) -> Option<Arc<str>> {
        let name = || async { self.host.forwarder.link.host_name().await.into() };
        Some(Arc::clone(self.direct.as_ref()?.get_or_init(name).await))
    }

    /// Records tunnels to a lease's endpoint, and returns the endpoint as this machine sees it.
    pub(super) async fn expose(
        &self,
        attempt: Uuid,
        lease: &mut LeaseFacts,
        endpoint: Option<Endpoint>,
    ) -> Result<Option<Endpoint>, LinkError> {
        let direct = self.direct_host().await;
        let before = self.host.store().get(attempt);
        let record = self
            .host
            .update(attempt, |record| {
                record.lease = Some(lease.id.clone());
                // The journal keeps the first endpoint, so that one stays.
                if let Some(endpoint) = endpoint
                    && record.endpoint.is_none()
                {
                    if direct.is_none() {
                        for port in endpoint.ports.values() {
                            HostTunnels::add_port(record, &endpoint.host, *port)?;
                        }
                    }
                    record.endpoint = Some(endpoint);
                }
                Ok(())
            })
            .await?;
        if before.as_ref() != Some(&record) {
            self.host.open_soon();
        }
        record.add_to(lease);
        Ok(seen_from_here(&record, direct))
    }

    /// The endpoint of an attempt as its host sees it.
    pub(super) fn on_host(&self, attempt: Uuid, lease: &LeaseFacts, seen: &Endpoint) -> Endpoint {
        let recorded = self.host.store().get(attempt).or_else(|| Record::of(lease));
        let same_ports = || Endpoint { host: LOOPBACK.into(), ports: Arc::clone(&seen.ports) };
        recorded.and_then(|record| record.endpoint).unwrap_or_else(same_ports)
    }

    pub(super) fn node_on_host(&self, node: &NodeRef) -> NodeRef {
        let (mut node, attempt) = (node.clone(), node.request.attempt.uuid);
        node.endpoint = node.endpoint.as_ref().map(|it| self.on_host(attempt, &node.lease, it));
        node
    }

    pub(super) async fn create(
        &self,
        ctx: &EffectContext,
        request: &NodeRequest,
    ) -> Result<Leased, EffectFailure> {
        self.keep_open();
        let attempt = ctx.attempt.uuid;
        self.host.set_abandoned(attempt, false).await;
        let created = async {
            self.route_agent(request).await?;
            self.remote.create_lease(ctx, request).await
        };
        let Leased { mut lease, endpoint } = match created.await {
            Ok(leased) => leased,
            Err(failure) => {
                let is_new = self.host.store().get(attempt).is_some_and(|it| it.lease.is_none());
                // An attempt that is left behind on a lost host is never inspected, so the host's
                // next listing has to close its tunnels.
                self.host.set_abandoned(attempt, is_new).await;
                if is_new && failure.certainty == Certainty::Definite {
                    drop(self.host.close(attempt).await);
                }
                return Err(failure);
            }
        };
        let exposed = self.expose(attempt, &mut lease, endpoint).await;
        let ambiguous =
            |it: LinkError| EffectFailure { certainty: Certainty::Ambiguous, ..it.failure() };
        Ok(Leased { lease, endpoint: exposed.map_err(ambiguous)? })
    }

    /// Gives the agent of a node an address at which it reaches the driver.
    pub(super) async fn route_agent(&self, request: &NodeRequest) -> Result<(), EffectFailure> {
        let listener = (request.spec.join == JoinMode::Agent).then(|| self.host.agent_listener());
        let Some(driver) = listener.flatten() else { return Ok(()) };
        let address = self.route(request, None, driver).await?;
        self.remote.set_agent_address(request.attempt.uuid, address.to_string());
        Ok(())
    }

    /// Translates a listing, and closes the tunnels of leases that are proven to be gone.
    pub(super) async fn list(&self, run: Uuid) -> Listing {
        self.keep_open();
        let asked = Instant::now();
        let mut listing = self.remote.list_owned(run).await;
        let (Listing::Complete(owned) | Listing::Partial(owned, _)) = &mut listing else {
            return listing;
        };
        let direct = self.direct_host().await;
        let running =
            owned.iter().filter(|one| matches!(one.workload, WorkloadState::Running { .. }));
        self.host.share_relays(running.map(|one| (one.attempt, &one.lease.id)));
        for one in owned.iter_mut() {
            // An orphan gets no local ports. An inspection gives them to a lease that is adopted.
            let record = self.host.store().get(one.attempt).unwrap_or_default();
            one.endpoint = seen_from_here(&record, direct.clone());
            record.add_to(&mut one.lease);
        }
        let listed: BTreeSet<_> = owned.iter().map(|one| one.attempt).collect_tree();
        if matches!(listing, Listing::Complete(_)) {
            let expected = self.host.store().expected_at(asked);
            for gone in expected.into_iter().filter(|attempt| !listed.contains(attempt)) {
                drop(self.host.close(gone).await);
            }
        }
        listing
    }

    /// Where a probe reaches a port that it names by number.
    pub(super) async fn numbered_port(
        &self,
        lease: &LeaseFacts,
        endpoint: &Endpoint,
        port: u16,
    ) -> Result<(String, u16), Redacted> {
        let attempt = self.host.attempt_of(&lease.id);
        let attempt = attempt.ok_or_else(|| self.host.forwarder.broken().why())?;
        let endpoint = self.on_host(attempt, lease, endpoint);
        let (host, port) = self.remote.port_address(lease, &endpoint, port).await?;
        if let Some(host) = self.direct_host().await {
            return Ok((host.to_string(), port));
        }
        let record = self.host.update(attempt, |record| HostTunnels::add_port(record, &host, port));
        let local = record.await.map_err(|error| error.why())?.local_port(&host, port);
        self.host.open(attempt).await.map_err(|error| error.why())?;
        Ok((LOOPBACK.to_owned(), local.unwrap_or_default()))
    }
}

fn seen_from_here(record: &Record, direct: Option<Arc<str>>) -> Option<Endpoint> {
    // A node keeps the kind of address that it was created with.
    match direct.filter(|_| record.to_node.is_empty()) {
        Some(host) => record.endpoint.clone().map(|endpoint| Endpoint { host, ..endpoint }),
        None => record.local_endpoint(),
    }
}

impl Tunnels for Tunnelled {
    fn route<'a>(
        &'a self,
        request: &'a NodeRequest,
        lease: Option<&'a LeaseFacts>,
        target: SocketAddr,
    ) -> BoxFuture<'a, Result<SocketAddr, EffectFailure>> {
        Box::pin(async move {
            if self.direct.is_some() && !target.ip().is_loopback() {
                return Ok(target);
            }
            self.keep_open();
            if let Some(lease) = lease {
                self.host.recover(request.attempt.uuid, lease);
            }
            let ip: IpAddr = match request.spec.shape.image {
                Some(_) => {
                    self.remote.connect(request.run).await?;
                    self.remote.host_address(&request.spec).await?
                }
                None => Ipv4Addr::LOCALHOST.into(),
            };
            let routed = self.host.route((request.run, request.attempt.uuid), ip, target).await;
            routed.map_err(|error| error.failure())
        })
    }

    fn reach<'a>(&'a self, node: &'a NodeRef) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async move { self.standby.open(&self.host, node).await.map_err(|it| it.why()) })
    }

    fn release<'a>(&'a self, node: &'a NodeRef) -> BoxFuture<'a, ()> {
        Box::pin(self.standby.close(&self.host, node))
    }

    fn check<'a>(&'a self, probe: FailedProbe<'a>) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(async move {
            self.keep_open();
            let attempt = probe.request.attempt.uuid;
            self.host.recover(attempt, probe.lease);
            if let Some(why) = self.remote.unreachable() {
                return Err(why);
            }
            self.host.check_open(attempt, probe.began).await.map_err(|error| error.why())?;
            // Through an open tunnel, any other failure was the host's answer.
            if probe.timed_out || self.direct.is_some() {
                self.host.check_host().await.map_err(|error| error.why())?;
            } else {
                self.host.check_forwarding().await.map_err(|error| error.why())?;
            }
            Ok(())
        })
    }
}

impl Drop for Tunnelled {
    fn drop(&mut self) {
        self.stop_keeping();
    }
}
