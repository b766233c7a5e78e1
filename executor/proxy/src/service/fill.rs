//! Fills the placeholders for addresses in a copy of what a provider or an agent is sent. The
//! stored spec and its revision keep the placeholders.

use std::{cell::Cell, collections::BTreeSet, sync::Arc, time::Duration};

use executor_kit::probe::is_loopback;
use executor_plugin::BoxFuture;
use executor_util::{mutex::locked, placeholder::Address, task};
use reconciler_model::{
    desired::GroupKind,
    desired::{BootSpec, ClusterShape},
    effect::{Action, EffectFailure, FailureClass, Intent, NodeManagerCommand, NodeRequest},
    id::Fence,
    id::PlanHash,
    observed::NodeRecord,
    observed::{ClusterState, Endpoint},
    tree::CollectTree as _,
};

use super::{
    addresses::{Addresses, Host, Machine, addresses_in},
    handler::failure,
    routes::{Services, View},
};
use crate::protocol::Command;

/// The longest wait for the addresses of the nodes that `{nodes:…}` lists. The step is then postponed.
const PEERS_WAIT_MAX: Duration = Duration::from_mins(1);

/// The placeholders for addresses in a node's spec and in one more command.
fn used<'a>(boot: &'a BootSpec, argv: &'a [String]) -> impl Iterator<Item = Address<'a>> {
    boot.texts().chain(argv).flat_map(|text| addresses_in(text))
}

/// The node that `action` gives a spec for, with the command of a hook.
fn subject(action: &Action) -> Option<(&NodeRequest, &[String])> {
    match action {
        Action::Hook(run) => Some((&run.request, &run.hook.argv)),
        Action::Command(NodeManagerCommand::CreateLease(request)) => Some((request, &[])),
        Action::Command(NodeManagerCommand::StartBootstrap { request, .. }) => Some((request, &[])),
        Action::Command(_) => None,
    }
}

/// True if `action` has a placeholder for an address or a trial, or is for a node that uses a service or peers.
pub fn has_addresses(action: &Action) -> bool {
    subject(action).is_some_and(|(request, argv)| {
        used(&request.spec.boot, argv).next().is_some()
            || !request.spec.services_used().is_empty()
            || request.spec.is_together()
            || request.spec.boot.env.values().any(|text| {
                executor_util::placeholder::find(text).any(|found| found.matrix_name().is_some())
            })
    })
}

/// Adds the variables about the release and the job, unless the node has its own. They are in no revision.
fn name_release(view: &View, request: &mut NodeRequest) {
    let mut variables = view.desired.release_variables(&request.slot.group, request.revision);
    let record =
        view.observed.record(&request.slot).and_then(|record| record.of_attempt(request.attempt));
    if let Some(record) = record.filter(|record| record.policy.kind == GroupKind::Job) {
        variables.push(("LEVELHEAD_JOB_ID", job_id(view, record)));
        variables.push(("PYTHONUNBUFFERED", "1".to_owned()));

        let faulty = record.job().map_or(&[][..], |job| &job.interruptions.faulty_machines);
        if !faulty.is_empty() {
            Arc::make_mut(&mut request.spec).avoid_machines(faulty);
        }
    }

    let env = &mut Arc::make_mut(&mut request.spec).boot.env;
    for (name, value) in variables {
        env.entry(name.to_owned()).or_insert(value);
    }
}

/// Is the same for all attempts and ranks of one execution of a job, and differs for each trial.
fn job_id(view: &View, record: &NodeRecord) -> String {
    let (group, index) = (&record.slot.group, record.slot.index);
    let trial = if record.spec.is_together() { 0 } else { index };
    let declared = view.desired.origin().job_runs.get(group).copied();
    let execution = match record.job().and_then(|job| job.run).or(declared) {
        Some(run) => format!("{} {} {}", run.born, run.first, run.repetition(record.round)),
        None => format!("{} {}", record.revision, record.round),
    };
    PlanHash::of(format!("{} {group} {trial} {execution}", view.desired.uuid).as_bytes()).short()
}

/// Fills `{matrix:NAME}`. An attempt keeps its values, also if a new run has given its slot to another trial.
fn fill_matrix(view: &View, request: &mut NodeRequest, argv: &mut [String]) {
    let record =
        view.observed.record(&request.slot).and_then(|record| record.of_attempt(request.attempt));
    let own = record
        .and_then(|record| record.job())
        .map(|job| &job.terms.values)
        .filter(|values| !values.is_empty());
    let Some(values) = own.or(view.desired.trial(&request.slot).map(|trial| &trial.values)) else {
        return;
    };
    let boot = &mut Arc::make_mut(&mut request.spec).boot;
    let verify = boot.verify.iter_mut().flat_map(|command| &mut command.argv);
    for text in boot.command.iter_mut().chain(boot.env.values_mut()).chain(verify).chain(argv) {
        *text = executor_util::placeholder::with_matrix(text, values);
    }
}

impl Services {
    /// Like [`Self::fill_action`], for an action without addresses. `None` if it stays as it is.
    #[doc(hidden)]
    pub fn with_release_variables(&self, action: &Action) -> Option<Action> {
        subject(action)?;
        let view = self.view()?;
        let mut filled = action.clone();
        match &mut filled {
            Action::Hook(run) => name_release(&view, &mut run.request),
            Action::Command(NodeManagerCommand::CreateLease(request)) => {
                name_release(&view, request);
            }
            Action::Command(NodeManagerCommand::StartBootstrap { request, .. }) => {
                name_release(&view, request);
            }
            Action::Command(_) => {}
        }
        Some(filled)
    }

    /// Returns a wait for the nodes that `intent` lists, if some of them have no address yet.
    #[doc(hidden)]
    pub fn peers(&self, intent: &Intent) -> Option<BoxFuture<'static, ()>> {
        let (request, argv) =
            subject(&intent.action).filter(|_| !intent.action.stops_workload())?;
        // The reconciler delays a start, but it does not know that a container needs them earlier.
        if intent.action.lease().is_some() || !self.is_container(request) {
            return None;
        }
        used(&request.spec.boot, argv).find(|it| matches!(it, Address::Nodes(..)))?;
        let (request, argv) = (request.clone(), argv.to_vec());
        let is_complete = move |view: &Option<Arc<View>>| {
            let Some(view) = view else { return true };
            !used(&request.spec.boot, &argv).any(|address| match address {
                Address::Nodes(name, port) => view.awaits_nodes(&request, true, name, port),
                Address::Service(..) => false,
            })
        };
        let mut views = self.0.view.subscribe();
        let limit = Duration::from_millis(intent.timeout.get() / 2).min(PEERS_WAIT_MAX);
        (!is_complete(&self.view())).then(|| -> BoxFuture<'static, ()> {
            Box::pin(
                async move { drop(tokio::time::timeout(limit, views.wait_for(is_complete)).await) },
            )
        })
    }

    /// Returns `action` with its addresses filled. The services that its node uses then listen
    /// where the node can reach them.
    #[doc(hidden)]
    pub async fn fill_action(&self, action: &Action) -> Result<Action, EffectFailure> {
        if let Some((request, argv)) = subject(action) {
            self.expose(request, argv).await?;
        }
        let mut filled = action.clone();
        match &mut filled {
            Action::Hook(run) if run.point == reconciler_model::desired::HookPoint::PreStart => {
                self.fill_whole(&mut run.request, &mut run.hook.argv, false).await?;
            }
            Action::Hook(run) => self.fill(&mut run.request, &mut run.hook.argv).await?,
            Action::Command(NodeManagerCommand::CreateLease(request))
                if self.is_container(request) =>
            {
                self.fill_whole(request, &mut [], true).await?;
            }
            Action::Command(NodeManagerCommand::CreateLease(request)) => {
                self.fill(request, &mut []).await?;
            }
            Action::Command(NodeManagerCommand::StartBootstrap { request, .. }) => {
                // A connection that the gateway does not take stays in the tunnel for its life.
                if let Some(others) = self.0.others.get() {
                    others.settle(&request.spec).await;
                }
                self.fill_whole(request, &mut [], false).await?;
            }
            Action::Command(_) => {}
        }
        Ok(filled)
    }

    /// True if the node gets its command when its lease is created. The image of a rented machine
    /// is the machine's, and a Pod is made at the start.
    fn is_container(&self, request: &NodeRequest) -> bool {
        let abilities = self.0.providers.get(&request.spec.provider).map(|it| it.abilities());
        request.spec.shape.image.is_some() && abilities.is_some_and(|it| it.image_store.is_some())
    }

    /// Like [`Self::fill`], but fails unless each `{nodes:…}` is complete.
    async fn fill_whole(
        &self,
        request: &mut NodeRequest,
        argv: &mut [String],
        is_container: bool,
    ) -> Result<(), EffectFailure> {
        let Some(view) = self.view() else { return Ok(()) };
        if request.spec.is_together() {
            self.fill_together(&view, request, argv).await;
        }
        used(&request.spec.boot, argv).try_for_each(|address| match address {
            Address::Nodes(name, port) => view.check_nodes(request, is_container, name, port),
            Address::Service(..) => Ok(()),
        })?;
        self.fill_from(Some(view), request, argv).await
    }

    /// Fills the addresses in the spec of `request` and in `argv`.
    #[doc(hidden)]
    pub async fn fill(
        &self,
        request: &mut NodeRequest,
        argv: &mut [String],
    ) -> Result<(), EffectFailure> {
        self.fill_from(self.view(), request, argv).await
    }

    /// Fills the addresses in the spec of `request` from a given state, which also works while the
    /// driver only observes.
    #[doc(hidden)]
    pub async fn fill_at(
        &self,
        (observed, desired): (ClusterState, Arc<ClusterShape>),
        request: &mut NodeRequest,
    ) -> Result<(), EffectFailure> {
        let hidden = std::collections::BTreeSet::new();
        let view = View { version: (Fence::default(), 0), observed, desired, hidden };
        self.fill_from(Some(Arc::new(view)), request, &mut []).await
    }

    async fn fill_from(
        &self,
        view: Option<Arc<View>>,
        request: &mut NodeRequest,
        argv: &mut [String],
    ) -> Result<(), EffectFailure> {
        if let Some(view) = &view {
            name_release(view, request);
            fill_matrix(view, request, argv);
        }
        if let Some(view) = view.as_ref().filter(|_| request.spec.is_together()) {
            self.fill_together(view, request, argv).await;
        }
        let has_any = used(&request.spec.boot, argv).next().is_some();
        let Some(view) = view.filter(|_| has_any) else { return Ok(()) };
        let (host, original) = (self.host(request).await, request.clone());
        let routes = self.open_routes(&view, request, argv).await?;
        let route =
            |target| routes.as_ref().and_then(|it| it.get(&target)).map_or(target, |it| *it);
        let tunnel = routes.as_ref().map(|_| &route as _);
        let addresses = Addresses { view: &view, request: &original, host: &host, tunnel };
        let boot = &mut Arc::make_mut(&mut request.spec).boot;
        let verify = boot.verify.iter_mut().flat_map(|command| &mut command.argv);
        let mut all =
            boot.command.iter_mut().chain(boot.env.values_mut()).chain(verify).chain(argv);
        all.try_for_each(|text| addresses.fill(text))
    }

    /// Fills the addresses in a probe that an agent runs, without waiting.
    ///
    /// Returns false if one is not known yet. It is then looked up for the next call.
    pub fn fill_probe(&self, request: &NodeRequest, argv: &mut [String]) -> bool {
        let has_any = argv.iter().any(|text| addresses_in(text).next().is_some());
        let Some(view) = self.view().filter(|_| has_any) else { return true };
        let Some(host) = locked(&self.0.hosts).get(&request.attempt.uuid).cloned() else {
            let (services, request) = (self.clone(), request.clone());
            task::spawn(async move { services.host(&request).await });
            return false;
        };
        let (original, is_missing) = (argv.to_vec(), Cell::new(false));
        let route = |target| {
            let known = locked(&self.0.routes).get(&(request.attempt.uuid, target)).copied();
            is_missing.set(is_missing.get() || known.is_none());
            known.unwrap_or(target)
        };
        let tunnel = self.tunnels(request).map(|_| &route as _);
        let addresses = Addresses { view: &view, request, host: &host, tunnel };
        let is_filled = argv.iter_mut().all(|text| addresses.fill(text).is_ok());
        if is_missing.get() {
            task::spawn(self.clone().remember_routes(Arc::clone(&view), request.clone(), original));
        }
        is_filled && !is_missing.get()
    }

    /// Makes the services that a node uses listen on the address at which it sees this machine.
    async fn expose(&self, request: &NodeRequest, argv: &[String]) -> Result<(), EffectFailure> {
        let Ok(Machine::Address(host)) = self.host(request).await else { return Ok(()) };
        let Some(view) = self.view() else { return Ok(()) };
        // Those of its hooks and probes are among the services that the spec lists.
        let written = used(&request.spec.boot, argv).filter_map(|address| match address {
            Address::Service(name, _) => name.parse().ok(),
            Address::Nodes(..) => None,
        });
        let names: BTreeSet<_> = written.chain(request.spec.services_used()).collect_tree();
        for name in names.into_iter().filter(|_| !host.is_loopback()) {
            let Some(address) = view.location(name.as_str()) else { continue };
            if let Err(error) = self.bind(&name, Command::Expose(host)).await? {
                let message = format!(
                    "the node cannot reach service {name}: cannot listen on its gateway {host}, port {}: \
                     {error}; set `listen` in [service.{name}] to an address that the node can reach",
                    address.port()
                );
                return Err(failure(FailureClass::Invalid, &message));
            }
        }
        Ok(())
    }

    /// The address of this machine as the node of `request` sees it.
    async fn host(&self, request: &NodeRequest) -> Host {
        let view = self.view();
        let record = view.as_ref().and_then(|view| view.observed.record(&request.slot));
        let endpoint = record.and_then(|it| it.of_attempt(request.attempt)?.stage.endpoint());
        let known = locked(&self.0.hosts).get(&request.attempt.uuid).cloned();
        // Until the node has a lease, its network may still be created again.
        if let Some(host) = known.filter(|_| endpoint.is_some()) {
            return host;
        }
        let host = self.ask_provider(request, endpoint).await;
        if endpoint.is_some() && !host.as_ref().is_err_and(|it| it.class != FailureClass::Invalid) {
            let mut hosts = locked(&self.0.hosts);
            // A slot has at most two attempts, so most of these are gone.
            if hosts.len() > view.map_or(0, |view| view.observed.len()) * 4 {
                hosts.clear();
            }
            hosts.insert(request.attempt.uuid, host.clone());
        }
        host
    }

    async fn ask_provider(&self, request: &NodeRequest, endpoint: Option<&Endpoint>) -> Host {
        let provider = self.0.providers.get(&request.spec.provider);
        let provider =
            provider.ok_or_else(|| failure(FailureClass::Invalid, "it has no provider"))?;
        if provider.tunnels().is_some() {
            return Ok(Machine::LOCAL);
        }
        if let Some(names) = provider.abilities().host_name
            && let Some(name) = names.host_name(&request.spec).await?
        {
            return Ok(Machine::Name(name));
        }
        let host = provider.host_address(&request.spec).await?;
        let may_be_remote = host.is_loopback() && !provider.capabilities().images;
        match endpoint.filter(|it| may_be_remote && !it.host.is_empty() && !is_loopback(&it.host)) {
            Some(remote) => {
                Err(failure(FailureClass::Invalid, &format!("it runs on {}", remote.host)))
            }
            None => Ok(Machine::Address(host)),
        }
    }
}
