//! The simulated providers. They apply each call to the resources unless the scenario injects a
//! fault.
//!
//! `strict` rejects stale fences and reports workload exits. `lax` does neither, and shows new
//! resources only after a delay. `own` is strict and has hosts, and `rented` is lax and has a price.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use executor_plugin::{
    Abilities, BoxFuture, Capabilities, EffectContext, Exit, Fencing, Leased, ProbeCall, Provider,
    RentedMachines, ResourceHandler, SessionObservation, SessionSink, Sites, StartRequest,
};
use reconciler_core::{
    cost::Money,
    desired::GroupKind,
    effect::{
        CommandKind, EffectFailure, ExitStatus, FailureClass, Inspection, LeaseRevision, Listing,
        NodeRequest, WorkloadState,
    },
    id::{AttemptId, LogicalNodeId, ResourceKind, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProbeAnswer, ProviderMetadata, SessionStage},
    redact::Redacted,
};

use super::{
    attachments::SimHandler,
    config::{ConfigFile, HOURLY_DOLLARS, RENTED, has_wrong_probe},
    effect::{ApplyContext, Target},
    faults::answer,
    hosts::{OWN, SimHosts},
    machines::{SimMachines, stop_after_ms},
    observation::{inspect_attempt, listing},
    resources::{
        Healing, Origin, Resource, Resources, doubt, endpoint, handle, lease_id, refusal,
        session_of,
    },
    work::Worker,
};
use crate::{
    bugs::defects::Defect,
    invariants::deploys::proof::Listed,
    scenario::{
        fleet::PROVIDER_NAMES,
        model::{EffectFault, ListingFault},
    },
    simulation::{SharedSim, Simulation},
};

/// A provider as used by one driver.
pub(crate) struct SimProvider {
    shared: SharedSim,
    process: usize,
    name: &'static str,
    capabilities: Capabilities,
    handler: SimHandler,
    is_cluster: bool,
    has_databases: bool,
    has_gpu: bool,
    worker: Worker,
    /// Set for the provider that has hosts.
    hosts: Option<SimHosts>,
    /// Set if its leases are machines that can stop.
    machines: Option<SimMachines>,
    defect: Option<Defect>,
}

/// Returns true for a provider that rejects stale fences, reports exits and shows a lease at once.
pub(crate) fn is_strict(name: &str) -> bool {
    name == "strict" || name == OWN
}

pub(crate) fn capabilities(name: &'static str) -> Capabilities {
    let strict = is_strict(name);
    Capabilities {
        fencing: if strict { Fencing::Enforced } else { Fencing::Advisory },
        visibility: if strict { Duration::ZERO } else { Duration::from_secs(5) },
        listing_period: Duration::from_secs(if strict { 30 } else { 15 }),
        probes: true,
        ..Capabilities::new(name)
    }
}

impl SimProvider {
    pub(crate) fn new(shared: SharedSim, process: usize, name: &'static str) -> Self {
        let (images, defect) = shared.with(|sim| (sim.config.is_some(), sim.defect));
        let secrets = shared.with(|sim| sim.setup().is_some_and(|setup| setup.has_secret));
        let has_gpu = shared.with(|sim| sim.setup().is_some_and(|setup| setup.gpu_job.is_some()));
        let capabilities =
            Capabilities { images, secrets, resources: has_gpu, ..capabilities(name) };
        let handler = SimHandler { shared: shared.clone(), process };
        let hosts = (name == OWN).then(|| SimHosts {
            shared: shared.clone(),
            process,
            located: Mutex::default(),
        });
        let has_machines = name == RENTED && shared.with(|sim| stop_after_ms(sim)).is_some();
        let machines = has_machines.then(|| SimMachines { shared: shared.clone(), process });
        let worker = Worker { shared: shared.clone(), process };
        let is_cluster = shared
            .with(|sim| sim.setup().is_some_and(|setup| setup.cluster.as_deref() == Some(name)));
        let has_databases =
            shared.with(|sim| sim.setup().is_some_and(|setup| setup.database.is_some()));
        Self {
            shared,
            process,
            name,
            capabilities,
            handler,
            is_cluster,
            has_databases,
            has_gpu,
            worker,
            hosts,
            machines,
            defect,
        }
    }

    /// The facts of a new lease for `request`.
    fn lease_handle(&self, request: &NodeRequest) -> ProviderMetadata {
        let site = request.spec.site().map(|site| (ProviderMetadata::SITE.into(), site.into()));
        let mut facts = site.into_iter().collect();
        if self.name == RENTED {
            let dollar = match self.defect {
                Some(Defect::PriceUnderstated) => 100_000,
                Some(Defect::PriceOverstated) => 2_000_000,
                _ => 1_000_000,
            };
            Money::from_micros(HOURLY_DOLLARS * dollar).store_as_price(&mut facts);
            if self.machines.is_some() {
                if !self.shared.with(|sim| sim.setup().is_some_and(|setup| setup.cannot_stop)) {
                    facts.insert(ProviderMetadata::STOPPABLE.into(), "true".into());
                }
                facts.insert(ProviderMetadata::REUSABLE.into(), "true".into());
                if self.defect != Some(Defect::StopAfterUnreported) {
                    let limit = self.shared.with(|sim| super::machines::stop_after_ms(sim));
                    facts.extend(
                        limit.map(|ms| (ProviderMetadata::STOP_AFTER.into(), ms.to_string())),
                    );
                }
            }
            if self.machines.is_some() || request.slot.group.as_str() == super::training::TRAIN {
                facts.insert(ProviderMetadata::RESTARTS_IN_PLACE.into(), "2".into());
            }
        }
        let has_files = self.shared.with(|sim| {
            sim.defect != Some(Defect::FilesUnreported)
                && sim.setup().is_some_and(|it| it.has_files(&request.slot))
        });
        let handle = ProviderMetadata::new(facts);
        if has_files { handle.with_files() } else { handle }
    }

    /// The terms of a workload that starts now, if this is a cluster.
    fn healing(&self, request: &NodeRequest) -> Option<Healing> {
        if !self.is_cluster {
            return None;
        }

        self.shared.with(|sim| {
            let mut attempts = sim.disk.record(&request.slot)?.attempts();
            let policy = &attempts.find(|record| record.attempt == request.attempt)?.policy;
            let has_wrong_probe = has_wrong_probe(policy);
            let is_reported = self.defect != Some(Defect::HealingUnreported);
            (policy.kind == GroupKind::Service).then_some(Healing { has_wrong_probe, is_reported })
        })
    }

    async fn list(&self) -> Listing {
        let listing_fault = self.shared.with(|sim| sim.resources.listing_fault(self.name));
        if let Some(ListingFault::Slow(seconds)) = listing_fault {
            let listing = self.shared.with(|sim| listing(sim, self.name, listing_fault));
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            return listing;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
        self.shared.with(|sim| listing(sim, self.name, listing_fault))
    }

    /// Runs one effect, from request to response.
    async fn effect<T>(
        &self,
        ctx: &EffectContext,
        kind: CommandKind,
        target: Target<'_>,
        claim: impl FnOnce() -> T + Send,
        act: impl FnOnce(&mut Resources, &ApplyContext<'_>) -> Result<T, EffectFailure> + Send,
    ) -> Result<T, EffectFailure> {
        let Some(turn) = self.shared.enter(self.process, ctx, kind, self.name, target) else {
            return std::future::pending().await;
        };
        if self.defect == Some(Defect::EffectDoubled) {
            self.shared.enter(self.process, ctx, kind, self.name, target);
        }
        let act = |resources: &mut Resources, context: &ApplyContext<'_>| {
            if resources.is_down(target.host()) {
                return Err(refusal(FailureClass::Unavailable));
            }
            fenced(resources, context)?;
            // A late effect on a node misses once that has left its machine. A destroy would not.
            if let Target::Lease(lease) = target
                && kind != CommandKind::DestroyLease
                && resources.id_of(ctx.attempt.uuid) != lease.id.as_str()
            {
                return Err(refusal(FailureClass::NotFound));
            }
            // These need a login. A failed stop is ambiguous, as on a real machine.
            let lease = resources.of_attempt(ctx.attempt.uuid);
            if lease.is_some_and(|lease| lease.is_stopped) {
                match kind {
                    CommandKind::CancelBootstrap => return Err(doubt()),
                    CommandKind::StartBootstrap | CommandKind::BootstrapConvergenceObserved => {
                        return Err(refusal(FailureClass::Unavailable));
                    }
                    CommandKind::CreateLease
                    | CommandKind::LookupEndpoint
                    | CommandKind::DestroyLease => {}
                }
            }
            act(resources, context)
        };
        let at = turn.call;
        tokio::time::sleep(Duration::from_millis(turn.there)).await;
        let result = match turn.effect_fault {
            None | Some(EffectFault::Late) => self.shared.apply(at, act),
            Some(EffectFault::Refused(class)) => Err(refusal(class)),
            Some(EffectFault::LostUndone) => Err(doubt()),
            Some(EffectFault::LostDone) => self.shared.apply(at, act).and(Err(doubt())),
            Some(EffectFault::DeniedDone) => {
                let done = self.shared.apply(at, act);
                self.shared.misreported(at);
                done.and(Err(refusal(FailureClass::Unavailable)))
            }
            Some(EffectFault::ClaimedUndone) => {
                self.shared.misreported(at);
                Ok(claim())
            }
            Some(EffectFault::Crashed(done)) => {
                if done {
                    drop(self.shared.apply(at, act));
                    // A panic counts as a definite failure. At worst it leaves an orphan.
                    self.shared.misreported(at);
                }
                self.shared.answer::<T>(at, &Err(doubt()));
                std::panic::resume_unwind(Box::new("injected by the scenario"));
            }
        };
        tokio::time::sleep(Duration::from_millis(turn.back)).await;
        let is_cut_off = self.shared.with(|sim| sim.resources.is_down(target.host()));
        let result = result.and_then(|done| if is_cut_off { Err(doubt()) } else { Ok(done) });
        self.shared.answer(at, &result);
        if self.defect == Some(Defect::RetriedBlindly) && result.is_err() {
            tokio::time::sleep(Duration::from_millis(1)).await;
            self.shared.enter(self.process, ctx, kind, self.name, target);
        }
        result
    }
}

/// Rejects a fence lower than the highest one seen, if the provider enforces fences.
fn fenced(resources: &mut Resources, context: &ApplyContext<'_>) -> Result<(), EffectFailure> {
    let call = context.call;
    if !is_strict(&call.provider) {
        return Ok(());
    }
    let highest = resources.highest.entry(call.provider.clone()).or_default();
    if call.fence < *highest {
        return Err(refusal(FailureClass::Fenced));
    }
    *highest = call.fence;
    Ok(())
}

fn create(
    resources: &mut Resources,
    context: &ApplyContext<'_>,
    revision: LeaseRevision,
    handle: ProviderMetadata,
) -> Leased {
    let call = context.call;
    let id = lease_id(call.attempt.uuid);
    // A repeated request returns the existing resource.
    let resource = resources.leases.entry(id.clone()).or_insert_with(|| Resource {
        provider: call.provider.clone(),
        slot: call.slot.clone(),
        attempt: call.attempt.uuid,
        fence: call.fence,
        revision: Some(revision),
        session: None,
        exit: None,
        visible_at: context.now + context.hidden_ms,
        origin: if context.known { Origin::Ours } else { Origin::Stray },
        is_stopped: false,
        evictions: 0,
        evicted_at: None,
        healing: None,
        handle,
    });
    Leased { lease: resource.facts(&id), endpoint: None }
}

impl Provider for SimProvider {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn abilities(&self) -> Abilities<'_> {
        let hosts = self.hosts.as_ref().map(|hosts| hosts as &dyn Sites);
        let machines = self.machines.as_ref().map(|machines| machines as &dyn RentedMachines);
        Abilities {
            hosts,
            machines,
            gateways: hosts.and(Some(&self.worker)),
            prepare: Some(&self.worker),
            warnings: self.has_databases.then_some(&self.worker),
            gpus: self.has_gpu.then_some(&self.worker),
            services: self.is_cluster.then_some(&self.handler),
            ..Abilities::default()
        }
    }

    fn resource_handler(&self, _kind: ResourceKind) -> Option<&dyn ResourceHandler> {
        Some(&self.handler)
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        let id = LeaseId::new(&lease_id(ctx.attempt.uuid));
        let handle = self.lease_handle(request);
        let lease = LeaseFacts { id, fence: ctx.fence, handle: handle.clone() };
        let claim = move || Leased { lease, endpoint: None };
        let (kind, of) = (CommandKind::CreateLease, LeaseRevision::new(request.revision));
        Box::pin(self.effect(ctx, kind, Target::New(request), claim, move |resources, context| {
            Ok(create(resources, context, of, handle))
        }))
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        let kind = CommandKind::LookupEndpoint;
        let port = self.shared.with(|sim| super::gateways::port_of(sim, ctx.attempt.uuid));
        Box::pin(self.effect(
            ctx,
            kind,
            Target::Lease(lease),
            || None,
            move |resources, context| {
                let resource = resources.leases.get(lease.id.as_str());
                match resource
                    .filter(|resource| resource.visible_at <= context.now && !resource.is_stopped)
                {
                    Some(_) => Ok(Some(endpoint(port))),
                    None if resources.leases.contains_key(lease.id.as_str()) => Ok(None),
                    None => Err(refusal(FailureClass::NotFound)),
                }
            },
        ))
    }

    fn list_owned(&self, _run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(async move {
            let asked_at = self.shared.with(|sim| sim.now());
            let found = self.list().await;
            let has_failed = matches!(found, Listing::Unknown(_));
            let is_complete = matches!(found, Listing::Complete(_));
            self.shared.with(|sim| {
                let arrived_at = sim.now();
                let (process, provider) = (self.process, self.name);
                sim.history.answers.listings.push(Listed {
                    process,
                    provider,
                    asked_at,
                    arrived_at,
                    has_failed,
                    is_complete,
                });
            });

            if has_failed && self.defect == Some(Defect::FailedListingHidden) {
                return Listing::Partial(Vec::new(), Redacted::default());
            }
            found
        })
    }

    fn inspect<'a>(
        &'a self,
        _run: Uuid,
        _slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(30)).await;
            let is_hidden = self.defect != Some(Defect::OutageIsAbsence)
                && self.hosts.as_ref().is_some_and(|hosts| hosts.hide(attempt, lease));
            self.shared.with(|sim| {
                let found = inspect_attempt(sim, attempt, is_hidden);
                if let Inspection::Present { workload: WorkloadState::Running { .. }, .. } = found {
                    let now = sim.now();
                    sim.history.answers.running.insert((self.process, attempt.uuid), now);
                }
                found
            })
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let kind = CommandKind::DestroyLease;
        Box::pin(self.effect(
            ctx,
            kind,
            Target::Lease(lease),
            || (),
            |resources, _| {
                let gone = resources.leases.remove(lease.id.as_str());
                if let Some(gone) = &gone {
                    let entry = (lease.id.to_string(), gone.clone());
                    resources.removed.insert(gone.slot.to_string(), entry);
                }
                if let Some(gone) = gone
                    && self.defect.is_some_and(Defect::leaks_leases)
                {
                    let hidden = Resource { visible_at: u64::MAX, ..gone };
                    resources.leases.insert(lease.id.to_string(), hidden);
                }
                Ok(())
            },
        ))
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let session = start.session.get();
        let kind = CommandKind::StartBootstrap;
        let healing = self.healing(&start.request);
        let work = self.effect(
            ctx,
            kind,
            Target::Lease(&start.lease),
            move || handle(session),
            move |resources, _| {
                let resource = resources.leases.get_mut(start.lease.id.as_str());
                let resource = resource.ok_or_else(|| refusal(FailureClass::NotFound))?;
                // Do not restart a session that is running or has ended.
                if resource.session.is_none_or(|known| known < session) {
                    (resource.session, resource.exit) = (Some(session), None);
                    resource.healing = healing;
                }
                Ok(resource.workload_handle(resource.session.unwrap_or(session)))
            },
        );
        sink(SessionObservation { seq: 1, stage: SessionStage::Created, line: None });
        Box::pin(work)
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        _grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let kind = CommandKind::CancelBootstrap;
        Box::pin(self.effect(
            ctx,
            kind,
            Target::Lease(lease),
            || (),
            |resources, _| {
                let ended = session_of(workload);
                let resource = resources.leases.get_mut(lease.id.as_str());
                // Leave a newer session alone.
                if let Some(resource) =
                    resource.filter(|t| ended == 0 || t.session.is_some_and(|s| s <= ended))
                {
                    (resource.session, resource.exit) = (None, None);
                }
                Ok(())
            },
        ))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let kind = CommandKind::BootstrapConvergenceObserved;
        Box::pin(self.effect(
            ctx,
            kind,
            Target::Lease(lease),
            || (),
            |resources, _| {
                let there = resources.leases.contains_key(lease.id.as_str());
                if there { Ok(()) } else { Err(refusal(FailureClass::NotFound)) }
            },
        ))
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        let skew = self.shared.with(|sim| sim.skew);
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(10)).await;
            self.shared.with(|sim| answer(sim, self.process, call, skew))
        })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        if !is_strict(self.name) {
            return None;
        }
        let (shared, process) = (self.shared.clone(), self.process);
        let (id, session) = (lease.id.to_string(), session_of(workload));
        Some(Box::pin(async move {
            let mut changes = shared.with(|sim| sim.resources.changes.subscribe());
            loop {
                if let Some(status) = shared.with(|sim| ended(sim, process, &id, session)) {
                    return Exit { status, tail: Redacted::default() };
                }
                if changes.changed().await.is_err() || shared.is_dead(process) {
                    return std::future::pending().await;
                }
            }
        }))
    }
}

/// Reports the exit status of a session's workload to a driver, if it has exited.
fn ended(sim: &mut Simulation, process: usize, id: &str, session: u64) -> Option<ExitStatus> {
    let resource = sim.resources.leases.get(id).filter(|it| !sim.resources.is_down(it.host()))?;
    let status = resource.exit.clone().filter(|_| resource.session == Some(session))?;
    let attempt = resource.attempt;
    sim.truth.report_unready(attempt, process, sim.now());
    // After an exit, it no longer matters whether the start was confirmed.
    let last = sim.history.calls.iter().rfind(|call| call.attempt.uuid == attempt);
    if last.is_some_and(|call| call.kind == CommandKind::BootstrapConvergenceObserved) {
        sim.history.ambiguous_since.remove(&attempt);
    }
    Some(status)
}

pub(crate) fn sim_providers(
    shared: &SharedSim,
    process: usize,
) -> std::collections::BTreeMap<reconciler_core::id::ProviderName, Arc<dyn Provider>> {
    let entry = |name: &'static str| {
        let provider: Arc<dyn Provider> = Arc::new(SimProvider::new(shared.clone(), process, name));
        (name.parse().expect("a valid provider name"), provider)
    };
    let declared = shared.with(|sim| sim.config.as_ref().map(ConfigFile::provider_names));
    declared.map_or_else(|| PROVIDER_NAMES.map(entry).into(), |names| names.map(entry).collect())
}
