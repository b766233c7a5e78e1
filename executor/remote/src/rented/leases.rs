//! Wraps the plugin that rents machines: waits for sshd, and reports the node's endpoint and
//! workload in place of the SSH address.
//!
//! Only that plugin decides whether a machine exists, and destroying one never depends on SSH.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use executor_plugin::{
    Abilities, Backend, BoxFuture, Capabilities, EffectContext, Leased, Provider as _,
    ProviderPlugin, ResourceDirectory, Warning, Warnings,
};
use executor_util::{mutex::locked, task::SpawnBoxed as _};
use reconciler_model::{
    drift::DriftKind,
    effect::{
        Certainty, EffectFailure, FailureClass, HookSight, Inspection, Listing, NodeRequest,
        WorkloadState,
    },
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts},
    redact::Redacted,
};
use tokio::{sync::Notify, task::JoinSet, time::timeout};

use super::{
    logs,
    machine::{Machine, Notes, Owner, Record, without_setup},
    machines::Machines,
    workloads::not_prepared,
};
use crate::{
    link::{LinkError, LinkErrorKind, Target},
    tunnel::CLOSE_DELAY,
};

/// How long a lookup waits for a login and an upload. Both continue for the next lookup.
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(15);
/// How long a new machine may refuse logins before the reason is shown.
const QUIET_BOOT: Duration = Duration::from_secs(45);

type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;
/// What a machine reports: the endpoint, the workload and the last hook.
type Found = (Option<Endpoint>, WorkloadState, HookSight);

pub(super) struct Leases {
    pub(super) renter: Arc<dyn ProviderPlugin>,
    pub(super) machines: Arc<Machines>,
    /// When each attempt that waits for sshd was first tried.
    pub(super) booting: Mutex<BTreeMap<Uuid, Instant>>,
    stale: Arc<Notify>,
}

fn target(lease: &LeaseFacts, ssh: &Endpoint) -> Result<Target, LinkError> {
    Target::new(lease.handle.get("ssh_user"), &ssh.host, ssh.ports.get("ssh").copied())
        .map_err(|why| LinkError::unusable(format!("{} has no SSH address: {why}", lease.id)))
}

/// The address that the lease names, or that the machine has on the interface which it names.
async fn peer_address(
    machine: &Machine,
    lease: &LeaseFacts,
) -> Result<Option<String>, EffectFailure> {
    let Some(interface) = lease.handle.get(super::PEER_INTERFACE) else {
        return Ok(lease.handle.get("peer_address").map(str::to_owned));
    };
    let program = machine.connection.link.ensure_binary().await.map_err(|error| error.failure())?;
    let found =
        machine.last_line(r#"echo; "$1" on-node address "$2""#, &[&program, interface]).await;
    let found = found.map_err(|message| EffectFailure { message, ..not_prepared() })?;
    Ok(found.parse::<std::net::IpAddr>().is_ok().then_some(found))
}

fn is_stopped(lease: &LeaseFacts) -> bool {
    lease.handle.get(reconciler_model::observed::ProviderMetadata::STOPPED).is_some()
}

/// The machine exists, whatever it says about its node.
async fn found(machines: &Machines, machine: &Machine, inspection: Option<Inspection>) -> Found {
    match inspection {
        Some(Inspection::Present { lease, endpoint, workload, hook }) => {
            let endpoint = endpoint.filter(|_| machine.record.notes.failed_setup.is_none());
            let is_new = machine.record.node.is_none();
            let saved = if is_new { machines.save_node(machine, lease).await.ok() } else { None };
            (endpoint, saved.as_ref().unwrap_or(machine).journaled_state(workload), hook)
        }
        Some(Inspection::Absent) => (None, WorkloadState::Absent, HookSight::Nothing),
        Some(Inspection::Unknown { .. }) | None => {
            (None, WorkloadState::Unknown, HookSight::Untold)
        }
    }
}

impl Leases {
    pub(super) fn new(renter: Arc<dyn ProviderPlugin>, machines: Arc<Machines>) -> Self {
        let stale = renter.abilities().warnings.and_then(Warnings::stale).unwrap_or_default();
        Self { renter, machines, booting: Mutex::default(), stale }
    }

    /// Records the SSH address of an attempt, if `ssh` has one, and returns its machine.
    async fn locate(
        &self,
        (run, slot, attempt): (Uuid, &LogicalNodeId, AttemptId),
        lease: &LeaseFacts,
        ssh: Option<&Endpoint>,
    ) -> Result<Option<Machine>, LinkError> {
        let other = self.machines.of_lease(&lease.id, None);
        if let Some(Machine { record, .. }) = other.filter(|other| other.record.attempt != attempt)
        {
            if record.inherited.is_some() && self.machines.request(attempt.uuid).is_none() {
                // This attempt has passed the machine on.
                return Ok(None);
            }
            // A machine that vanished unnoticed may have left its id to this one.
            self.machines.remove(record.attempt.uuid).await;
        }
        let known = self.machines.get(attempt.uuid).filter(|it| it.record.lease == lease.id);
        let Some(ssh) = ssh else { return Ok(known) };
        let notes = known.as_ref().map(|it| it.record.notes.clone()).unwrap_or_default();
        let inherited = known.as_ref().and_then(|known| known.record.inherited.clone());
        let (slot, node) = (slot.clone(), known.and_then(|it| it.record.node.clone()));
        let (target, lease) = (target(lease, ssh)?, lease.id.clone());
        self.machines
            .save(Record { run, slot, attempt, lease, target, node, notes, inherited })
            .await
            .map(Some)
    }

    async fn lookup(
        &self,
        ctx: &EffectContext,
        lease: &LeaseFacts,
    ) -> Result<Option<Endpoint>, EffectFailure> {
        let ssh = self.renter.lookup_endpoint(&self.machines.for_renter(ctx, lease), lease).await?;
        let located = self.locate((ctx.run, &ctx.slot, ctx.attempt), lease, ssh.as_ref()).await;
        let machine = located.map_err(|error| error.failure())?.filter(|_| ssh.is_some());
        let Some(machine) = machine else { return Ok(None) };
        let since = *locked(&self.booting).entry(ctx.attempt.uuid).or_insert_with(Instant::now);
        match timeout(LOOKUP_TIME_MAX, machine.connection.link.ensure_binary()).await {
            Ok(Ok(_)) => {}
            Err(_) => return Ok(None),
            Ok(Err(error)) => {
                // Until a login works, the address may still lead to the previous tenant.
                if error.kind == LinkErrorKind::Denied && machine.record.node.is_none() {
                    machine.connection.link.discard().await;
                }
                // A machine may start sshd before it has the user's key.
                let may_pass =
                    matches!(error.kind, LinkErrorKind::Unreachable | LinkErrorKind::Denied);
                let is_booting = may_pass && since.elapsed() < QUIET_BOOT;
                return if is_booting { Ok(None) } else { Err(error.failure()) };
            }
        }
        locked(&self.booting).remove(&ctx.attempt.uuid);
        // The driver would take "not found" to mean that the machine is gone.
        self.create_node(ctx, lease, &machine).await.map_err(|failure| {
            let is_missing = failure.class == FailureClass::NotFound;
            let class = if is_missing { FailureClass::Unavailable } else { failure.class };
            EffectFailure { class, ..failure }
        })
    }

    async fn create_node(
        &self,
        ctx: &EffectContext,
        rented: &LeaseFacts,
        machine: &Machine,
    ) -> Result<Option<Endpoint>, EffectFailure> {
        if let Some(message) = machine.record.notes.failed_setup.clone() {
            return Err(EffectFailure { class: FailureClass::Workload, message, ..not_prepared() });
        }
        machine.connection.remote.connect(ctx.run).await?;
        let Some(request) = self.machines.request(ctx.attempt.uuid) else {
            let (endpoint, ..) = found(&self.machines, machine, machine.inspect().await).await;
            return endpoint.map(Some).ok_or_else(not_prepared);
        };
        let machine = &self.machines.remove_former_node(ctx, machine).await?;
        let peer_address =
            if request.spec.is_together() { peer_address(machine, rented).await? } else { None };
        let provider = &machine.connection.provider;
        let save = |failed_setup, node: LeaseFacts| {
            let notes = Notes { peer_address: peer_address.clone(), failed_setup };
            let updated = Machine {
                record: Arc::new(Record { notes, ..Record::clone(&machine.record) }),
                ..machine.clone()
            };
            async move { self.machines.save_node(&updated, node).await.map_err(|error| error.failure()) }
        };
        match provider.create_lease(ctx, &request).await {
            Ok(Leased { lease, endpoint }) => save(None, lease).await.map(|_| endpoint),
            Err(failure) if failure.class == FailureClass::Workload => {
                if let Ok(bare) = provider.create_lease(ctx, &without_setup(request)).await {
                    save(Some(failure.message.clone()), bare.lease).await?;
                }
                Err(failure)
            }
            Err(failure) => Err(failure),
        }
    }

    /// Saves the output of a reachable machine and removes its node, in case it is used again.
    async fn clear(&self, ctx: &EffectContext, machine: &Machine) {
        let is_reachable = machine.connection.remote.unreachable().is_none();
        if let Some(node) = machine.record.node.as_ref().filter(|_| is_reachable) {
            logs::save(&self.machines, machine).await;
            drop(machine.connection.provider.destroy_lease(ctx, node).await);
        }
    }

    async fn list(&self, run: Uuid) -> Listing {
        let mut listing = self.renter.list_owned(run).await;
        let (Listing::Complete(owned) | Listing::Partial(owned, _)) = &mut listing else {
            return listing;
        };
        let mut inspections = JoinSet::new();
        for (index, one) in owned.iter_mut().enumerate() {
            let ssh = one.endpoint.take();
            self.machines.translate(one);
            self.machines.allow_restarts(&mut one.lease);
            if matches!(one.workload, WorkloadState::Exited { .. }) || is_stopped(&one.lease) {
                continue;
            }
            one.workload = WorkloadState::Unknown;
            // Orphans and machines that still boot are not contacted.
            let known = self.machines.get(one.attempt).filter(|it| it.record.lease == one.lease.id);
            let Some(known) = known.filter(|it| it.record.node.is_some()) else { continue };
            let attempt = (run, &one.slot, known.record.attempt);
            let located = self.locate(attempt, &one.lease, ssh.as_ref()).await;
            let machine = located.ok().flatten().unwrap_or(known);
            inspections.spawn_boxed(async move { (index, machine.inspect().await, machine) });
        }
        while let Some(joined) = inspections.join_next().await {
            if let Ok((index, inspection, machine)) = joined
                && let Some(one) = owned.get_mut(index)
            {
                (one.endpoint, one.workload, _) = found(&self.machines, &machine, inspection).await;
            }
        }
        self.stale.notify_one();
        listing
    }
}

impl ProviderPlugin for Leases {
    fn abilities(&self) -> Abilities<'_> {
        Abilities { warnings: Some(self), machines: Some(self), ..self.renter.abilities() }
    }

    fn capabilities(&self) -> Capabilities {
        self.renter.capabilities()
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> Effect<'a, Leased> {
        Box::pin(async move {
            let is_repeated = self.machines.request(ctx.attempt.uuid).is_some();
            self.machines.save_request(request).await.map_err(|error| error.failure())?;
            let leased = self.renter.create_lease(ctx, request).await;
            let is_refused = leased.as_ref().is_err_and(|it| it.certainty == Certainty::Definite);
            if is_refused && !is_repeated && self.machines.get(ctx.attempt.uuid).is_none() {
                self.machines.remove(ctx.attempt.uuid).await;
            }
            let mut lease = leased?.lease;
            self.machines.allow_restarts(&mut lease);
            Ok(Leased { lease, endpoint: None })
        })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> Effect<'a, Option<Endpoint>> {
        Box::pin(self.lookup(ctx, lease))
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
            let own = known.map_or_else(
                || self.machines.get(attempt.uuid),
                |lease| self.machines.of_attempt(attempt.uuid, lease),
            );
            let record = own.map(|machine| machine.record);
            let asking = Owner { slot: slot.clone(), attempt };
            let first = record.as_ref().map_or(asking, |record| record.rented_for());
            let recorded = record.map_or(attempt, |record| record.attempt);
            let mut inspection = self.renter.inspect(run, &first.slot, first.attempt, known).await;
            if inspection == Inspection::Absent && known.is_some() {
                self.machines.remove(recorded.uuid).await;
            }
            let Inspection::Present { lease, endpoint, workload, hook } = &mut inspection else {
                return inspection;
            };
            let ssh = endpoint.take();
            self.machines.allow_restarts(lease);
            if matches!(workload, WorkloadState::Exited { .. }) || is_stopped(lease) {
                return inspection;
            }
            if recorded != attempt || self.machines.request(attempt.uuid).is_some() {
                (*workload, *hook) = (WorkloadState::Absent, HookSight::Nothing);
                return inspection;
            }
            let machine = self.locate((run, slot, attempt), known.unwrap_or(lease), ssh.as_ref());
            (*endpoint, *workload, *hook) = match machine.await {
                Ok(Some(machine)) => found(&self.machines, &machine, machine.inspect().await).await,
                Ok(None) | Err(_) => (None, WorkloadState::Unknown, HookSight::Untold),
            };
            inspection
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> Effect<'a, ()> {
        Box::pin(async move {
            self.renter.check_fence(ctx.fence)?;
            // The lease may be a duplicate of the attempt's own.
            let attempt = ctx.attempt.uuid;
            let machine = self.machines.of_attempt(attempt, lease);
            if machine.as_ref().is_some_and(|it| it.record.lease != lease.id) {
                return self.renter.destroy_lease(ctx, lease).await;
            }
            if let Some(machine) = &machine {
                drop(timeout(logs::SAVE_TIME_MAX, self.clear(ctx, machine)).await);
                machine.connection.provider.close_tunnels().await;
            }
            let of_renter = self.machines.for_renter(ctx, lease);
            self.renter.destroy_lease(&of_renter, lease).await?;
            // Otherwise the inspection that confirms this needs the record, and removes it.
            if of_renter.attempt == ctx.attempt {
                self.machines.remove(attempt).await;
            }
            locked(&self.booting).remove(&attempt);
            Ok(())
        })
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        Box::pin(async move {
            let (machine, node) = self.machines.node(lease, None).map_err(|it| it.message)?;
            machine.connection.provider.port_address(&node, endpoint, port).await
        })
    }

    fn proxy_close_delay(&self) -> Option<Duration> {
        Some(CLOSE_DELAY)
    }

    fn check_fence(&self, fence: Fence) -> Result<(), EffectFailure> {
        self.renter.check_fence(fence)
    }

    fn backend(&self) -> Option<&dyn Backend> {
        self.renter.backend()
    }

    fn recognizes(&self, lease: &LeaseFacts) -> bool {
        self.renter.recognizes(lease)
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.renter.set_resources(self.machines.resources.get_or_init(|| resources).clone());
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.renter.close()
    }
}

impl Warnings for Leases {
    fn current(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        Box::pin(async move {
            let unreachable = |machine: Machine| {
                let Record { slot, lease, node, .. } = &*machine.record;
                let why = machine.connection.remote.unreachable().filter(|_| node.is_some())?;
                let (expected, found) = ("reachable".to_owned(), "unknown".to_owned());
                let warning = Warning::new(slot.clone(), lease.clone(), DriftKind::Unhealthy);
                Some(Warning { reason: why.to_string(), expected, found, ..warning })
            };
            let mut all = match self.renter.abilities().warnings {
                Some(warnings) => warnings.current(run).await?,
                None => Vec::new(),
            };
            all.extend(self.machines.all().into_iter().filter_map(unreachable));
            Some(all)
        })
    }

    fn stale(&self) -> Option<Arc<Notify>> {
        Some(Arc::clone(&self.stale))
    }
}
