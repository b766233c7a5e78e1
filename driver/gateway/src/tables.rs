//! Delivers the table of each machine whenever it changes, and again if its gateway has lost it.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::ready,
    io,
    sync::Arc,
    time::Duration,
};

use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_gateway::protocol::{Entry, Reply, Report};
use executor_plugin::permit::Permit;
use reconciler_core::{
    desired::ClusterShape,
    id::{GroupId, Uuid},
    observed::{
        answers::Reading,
        gateways::{GatewayFact, Health},
        pages::Finding,
    },
    redact::output_line,
    tree::CollectTree as _,
};

use crate::{
    hub::{Hub, Link, Table},
    machine::{CallError, Client, Machine},
    observed::{fold_answers, fold_gateway, observed_gateways},
    stored::{Loading, MachineList},
    witnesses::{Witnesses, address},
};

/// How often a gateway is asked for its state, and how soon a failed delivery is repeated.
const PERIOD: Duration = Duration::from_secs(2);
/// The same while it counts the answers of an update, which waits for those.
const UPDATE_PERIOD: Duration = Duration::from_millis(500);

pub(crate) struct DeliverTables;

/// The knowledge that one delivery to a machine passes to the next.
#[derive(Clone, Default)]
pub(crate) struct Session {
    /// The last entry that the gateway took from this driver.
    sent: Option<Sent>,
    /// The name at which other hosts reach this one.
    host: Option<String>,
}

#[derive(Clone)]
struct Sent {
    sequence: u64,
    entry: Arc<Entry>,
}

pub(crate) enum Outcome {
    Applied(Box<Applied>),
    /// The delivery has failed, and the gateway still accepts connections.
    Stranded(DeliveryError),
    Removed,
}

pub(crate) struct Applied {
    session: Session,
    report: Report,
    routes: BTreeSet<Uuid>,
    /// The gateway has the other routes all the same.
    tunnel_error: Option<CallError>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum DeliveryError {
    #[error("cannot read the list of gateways: {0}")]
    Machines(Arc<Failure<io::Error>>),
    #[error("cannot get the certificate that the gateways share: {0}")]
    Identity(Arc<Failure<io::Error>>),
    #[error("cannot write the journal: {0}")]
    Journal(#[from] io::Error),
    #[error(transparent)]
    Call(#[from] CallError),
}

impl Work<Context> for DeliverTables {
    type Key = Machine;
    /// The number of the table.
    type Item = u64;
    type Output = Outcome;
    type Error = DeliveryError;

    const NAME: &'static str = "gateway table";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(5));

    fn due(cx: &Context) -> Vec<Due<Machine, u64>> {
        let hub = Hub::of(cx);
        let observed = observed_gateways(cx);
        // An incomplete table would replace the complete one of the previous driver.
        let is_loading = hub.machines.is_pending()
            || (hub.identity.is_pending() && !hub.layout.is_empty())
            || hub.domains.keys().any(|domain| observed.certificate(domain).is_none())
            || hub.needed_logins().any(|(_, secret)| !hub.logins.contains_key(secret));
        if is_loading || cx.controller.cluster().is_adopting(cx.now()) {
            return Vec::new();
        }
        let gateways = observed.all().iter();
        gateways.map(|(machine, gateway)| Due::now(machine.clone(), gateway.wanted)).collect()
    }

    fn start(
        cx: &mut Context,
        machine: &Machine,
        _: &u64,
        permit: Permit,
    ) -> Option<Task<Outcome, DeliveryError>> {
        let now = cx.now();
        let hub = Hub::of_mut(cx);
        if let Loading::Failed(failure) = &hub.machines {
            return Some(Box::pin(ready(Err(DeliveryError::Machines(Arc::clone(failure))))));
        }
        let sequence = hub.next_sequence();
        hub.links.get_mut(machine)?.asked_at = now;
        let link = hub.links.get(machine)?;
        let providers = hub.around.providers.clone();
        let delivery = Delivery {
            client: Client { machine: machine.clone(), run: hub.around.run, providers },
            machines: Arc::clone(hub.machines.value()?),
            session: link.session.clone(),
            has_failed: link.report.is_none(),
            sequence,
            permit,
        };
        let Some(table) = link.table.clone() else {
            let is_declared = is_declared(machine, &hub.view.as_ref()?.desired);
            return Some(Box::pin(delivery.remove(is_declared)));
        };
        if let Loading::Failed(failure) = &hub.identity {
            return Some(Box::pin(ready(Err(DeliveryError::Identity(Arc::clone(failure))))));
        }
        let witnesses = Witnesses::of(hub, machine, Arc::clone(&table));
        Some(Box::pin(async move {
            match delivery.deliver(table).await {
                Err(error) if witnesses.see_it_serving().await => Ok(Outcome::Stranded(error)),
                result => result,
            }
        }))
    }

    fn fold(
        cx: &mut Context,
        machine: &Machine,
        table: &u64,
        result: Result<Outcome, Failure<DeliveryError>>,
    ) -> Duration {
        let before = observed_gateways(cx).all().get(machine);
        let was_failing =
            before.is_some_and(|gateway| matches!(gateway.health, Health::Failing(_)));
        let hub = Hub::of_mut(cx);
        hub.mark_stale();
        let link = hub.links.entry(machine.clone()).or_default();
        link.report = None;
        let fact = match result {
            Ok(Outcome::Applied(applied)) => applied.into_fact(machine, *table, link),
            Ok(Outcome::Removed) => {
                // If the machine needs a table again by now, the next refresh adds it back.
                hub.links.remove(machine);
                GatewayFact::Removed
            }
            Ok(Outcome::Stranded(error)) => {
                GatewayFact::Failed { table: *table, why: error.to_string(), is_stranded: true }
            }
            Err(failure) => {
                GatewayFact::Failed { table: *table, why: failure.to_string(), is_stranded: false }
            }
        };
        if !was_failing && let GatewayFact::Failed { why, .. } = &fact {
            tracing::warn!("cannot update the gateway on {machine}: {why}");
        }
        fold_gateway(cx, machine, fact);
        let readings = readings(Hub::of(cx), machine);
        let view = Hub::of(cx).view.as_ref();
        let is_awaited = view.is_some_and(|view| {
            readings.keys().any(|group| view.observed.rollout(group).is_some())
        });
        let period = if is_awaited { UPDATE_PERIOD } else { PERIOD };
        for (group, reading) in readings {
            fold_answers(cx, machine, &group, reading);
        }
        period
    }
}

/// The answers in the last report of `machine`, with the secrets in their paths hidden.
fn readings(hub: &Hub, machine: &Machine) -> BTreeMap<GroupId, Reading> {
    let mut readings = BTreeMap::new();
    let (Some(view), Some(Link { report: Some(report), asked_at, .. })) =
        (&hub.view, hub.links.get(machine))
    else {
        return readings;
    };
    let secrets = &hub.around.secrets;
    let mut all = report.backend_figures.clone();
    for (name, service) in view.desired.services() {
        all.extend(
            report.figures.get(name.as_str()).map(|own| (service.group.clone(), own.clone())),
        );
    }
    for (group, sent) in all {
        let mut answers = sent.figures;
        let update = answers.judging.update;
        for Finding { path, .. } in &mut answers.findings {
            // A secret that the driver cannot read cannot be hidden either.
            let is_withheld = secrets.withheld(&group).is_some();
            *path = if is_withheld { String::new() } else { output_line(&secrets.cleaned(path)) };
        }
        let empty = Reading { asked_at: *asked_at, update, services: Vec::new() };
        readings.entry(group).or_insert(empty).services.push(answers);
    }
    readings
}

impl Applied {
    fn into_fact(self, machine: &Machine, table: u64, link: &mut Link) -> GatewayFact {
        link.session = self.session;
        if let Some(error) = self.tunnel_error {
            return GatewayFact::Failed { table, why: error.to_string(), is_stranded: false };
        }
        let obstacle = obstacle_of(&self.report, machine);
        link.report = Some(self.report);
        GatewayFact::Delivered { table, routes: self.routes, obstacle }
    }
}

pub(crate) fn obstacle_of(report: &Report, machine: &Machine) -> Option<String> {
    let (what, advice) = report.obstacle.as_ref()?.explain(&machine.to_string());
    Some(format!("{what}; {advice}"))
}

pub(crate) fn is_declared(machine: &Machine, shape: &ClusterShape) -> bool {
    let Machine::Host(provider, site) = machine else { return true };
    shape.placement().pools.get(provider).is_some_and(|pool| pool.sites.contains_key(site))
}

/// One exchange with a gateway.
struct Delivery {
    client: Client,
    machines: Arc<MachineList>,
    session: Session,
    sequence: u64,
    /// True if the last exchange has failed. Only a table replaces a frozen gateway.
    has_failed: bool,
    permit: Permit,
}

impl Delivery {
    async fn deliver(mut self, table: Arc<Table>) -> Result<Outcome, DeliveryError> {
        // The machine is journaled first, so that a later driver removes its entry.
        self.machines
            .record(&self.permit, |machines| {
                machines.entry(self.client.machine.clone()).or_default();
            })
            .await?;
        // A tunnel closes only after the gateway has stopped using it.
        let mut open =
            self.session.sent.as_ref().map(|sent| sent.entry.tunnels.clone()).unwrap_or_default();
        if open.keys().any(|service| !table.tunnels.contains_key(service)) {
            open.retain(|service, _| table.tunnels.contains_key(service));
            self.apply(Entry { tunnels: open, ..table.entry.clone() }).await?;
        }
        // The other routes must not wait for a tunnel that cannot be opened.
        let (tunnels, tunnel_error) =
            match self.client.keep_tunnels(&self.permit, &table.tunnels).await {
                Ok(tunnels) => (tunnels, None),
                Err(error) => (BTreeMap::new(), Some(error)),
            };
        let report = self.apply(Entry { tunnels, ..table.entry.clone() }).await?;
        if let Some(port) = report.peer_port {
            self.record_address(port).await?;
        }
        let nodes = table.entry.pools.values().flat_map(|pool| &pool.nodes);
        let routes = nodes.map(|route| route.attempt).collect_tree();
        let applied = Applied { session: self.session, report, routes, tunnel_error };
        Ok(Outcome::Applied(Box::new(applied)))
    }

    /// Sends `entry`, unless the gateway still has it.
    async fn apply(&mut self, entry: Entry) -> Result<Report, CallError> {
        if let Some(sent) = &self.session.sent
            && *sent.entry == entry
            && !self.has_failed
        {
            if let Reply::Report(report) = self.client.report().await?
                && report.version == (self.permit.fence(), sent.sequence)
            {
                return Ok(report);
            }
            tracing::debug!("the gateway on {} has lost its table", self.client.machine);
        }
        // A driver's first table also replaces a gateway of another build.
        let upgrades = self.session.sent.is_none();
        let report =
            self.client.apply(&self.permit, self.sequence, entry.clone(), upgrades).await?;
        self.session.sent = Some(Sent { sequence: self.sequence, entry: Arc::new(entry) });
        Ok(report)
    }

    /// Journals where the other hosts reach this gateway.
    async fn record_address(&mut self, port: u16) -> io::Result<()> {
        if self.session.host.is_none() {
            self.session.host = self.client.peer_host().await;
        }
        let address = self.session.host.as_ref().map(|host| address(host, port));
        self.machines
            .record(&self.permit, |machines| {
                machines.insert(self.client.machine.clone(), address.clone());
            })
            .await
    }

    async fn remove(self, is_declared: bool) -> Result<Outcome, DeliveryError> {
        let machine = &self.client.machine;
        if let Err(error) = self.client.remove(&self.permit).await {
            if is_declared {
                return Err(error.into());
            }
            tracing::warn!(
                "{machine} has left the file, and its gateway keeps the run's table: {error}"
            );
        }
        self.machines
            .record(&self.permit, |machines| {
                machines.remove(machine);
            })
            .await?;
        Ok(Outcome::Removed)
    }
}
