//! Builds the table that each gateway should have.
//!
//! The observed state has the facts that rules need. The hub has the rest, which must not be
//! published: the tables themselves, with their private keys.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    net::SocketAddr,
    sync::Arc,
};

use driver_event_loop::context::Context;
use driver_work::Wake;
use executor_gateway::protocol::{Entry, Pem, Report};
use executor_proxy::{
    gateway_status::GatewayStatus,
    service::{Services, View},
};
use executor_secret::Secrets;
use reconciler_core::{
    desired::SecretRef,
    id::{ResourceName, Uuid},
    observed::gateways::{CertificateFact, GatewayFact, Gateways},
    run_record::Expulsions,
    time::Timestamp,
    tree::CollectTree as _,
};
use tokio::sync::watch;

use crate::{
    certificates::{Authority, Domain, declared_sources},
    layout::{Layout, Needs, routed},
    logins::KnownLogin,
    machine::{Machine, Providers, member_name},
    observed::{fold_certificate, fold_gateway, observed_gateways},
    progress::{Answers, Challenges, Progress, Waiter},
    status,
    storage::{Addresses, Storage},
    stored::{Loading, MachineList},
    tables::{Session, is_declared},
    witnesses::Dial,
};

/// The parts of a driver that the gateways use.
pub struct Surroundings {
    pub run: Uuid,
    pub services: Services,
    pub providers: Providers,
    pub secrets: Secrets,
    pub storage: Arc<dyn Storage>,
    pub authority: Arc<dyn Authority>,
    pub wake: Wake,
    /// Tells whether the driver's machine can connect to a `HOST:PORT`.
    pub dial: Dial,
}

/// The driver's side of a run's gateways. Only the event loop has it.
pub struct Hub {
    pub around: Surroundings,
    /// `None` while the driver only observes.
    pub(crate) view: Option<Arc<View>>,
    pub(crate) layout: Arc<BTreeMap<Machine, Needs>>,
    pub(crate) links: BTreeMap<Machine, Link>,
    /// The domains that have TLS.
    pub(crate) domains: BTreeMap<String, Domain>,
    pub(crate) logins: BTreeMap<SecretRef, KnownLogin>,
    /// The start of the latest order of a certificate.
    pub(crate) order_began: Timestamp,
    pub(crate) machines: Loading<Arc<MachineList>>,
    pub(crate) identity: Loading<Pem>,
    status: Option<Arc<GatewayStatus>>,
    /// The content of the status file.
    pub(crate) written: Arc<GatewayStatus>,
    /// True if the last write of that file failed.
    pub(crate) is_unwritable: bool,
    /// The answers that the running order needs in the tables.
    answers: watch::Sender<Answers>,
    progress: watch::Sender<Progress>,
    /// Numbers the tables and their deliveries.
    sequence: u64,
    is_stale: bool,
}

/// The content that a gateway should have.
#[derive(PartialEq)]
pub(crate) struct Table {
    pub(crate) entry: Entry,
    /// The address on the driver's machine of each service that needs a tunnel.
    pub(crate) tunnels: BTreeMap<String, SocketAddr>,
}

/// The exchange with the gateway of one machine.
#[derive(Default)]
pub(crate) struct Link {
    /// `None` if the run's entry is to be removed.
    pub(crate) table: Option<Arc<Table>>,
    /// `None` unless the last delivery has worked.
    pub(crate) report: Option<Report>,
    /// The start of the last delivery.
    pub(crate) asked_at: Timestamp,
    pub(crate) session: Session,
}

/// A host that answers the driver, but not another host's gateway.
pub(crate) struct BlockedPeer<'a> {
    pub(crate) peer: &'a Machine,
    /// The services that have nodes there.
    pub(crate) services: &'a BTreeSet<String>,
    pub(crate) why: &'a str,
}

/// Brings the tables and the status up to date. Returns true if `status` would show a difference.
///
/// Call it after the services got a new view, and after results were folded. It does no I/O.
pub(crate) fn refresh(cx: &mut Context) -> bool {
    let now = cx.now();
    let hub = Hub::of_mut(cx);
    let Some(view) = hub.around.services.current_view() else { return false };
    let is_new_view = hub.view.as_ref().is_none_or(|known| known.version != view.version);
    let answers = hub.answers.borrow().clone();
    let has_new_answers = answers != hub.progress.borrow().answers;
    if !(mem::take(&mut hub.is_stale) || is_new_view || has_new_answers) {
        return false;
    }
    if is_new_view {
        for domain in hub.follow(&view) {
            fold_certificate(cx, &domain, CertificateFact::Dropped);
        }
    }
    for (machine, fact) in Hub::of_mut(cx).update_tables(&view, &answers) {
        fold_gateway(cx, &machine, fact);
    }
    let observed = Arc::clone(observed_gateways(cx));
    let hub = Hub::of_mut(cx);
    let layout = Arc::clone(&hub.layout);
    hub.progress.send_replace(Progress { observed: Arc::clone(&observed), layout, answers });
    if hub.machines.is_pending() {
        return false;
    }
    let before = hub.status.as_ref().unwrap_or(&hub.written);
    let status = status::summarize(hub, &view, &observed, before, now);
    let has_changed = status.domains != before.domains || status.warnings != before.warnings;
    hub.status = Some(Arc::new(status));
    has_changed
}

impl Hub {
    pub(crate) fn of(cx: &Context) -> &Self {
        cx.features.get()
    }

    pub(crate) fn of_mut(cx: &mut Context) -> &mut Self {
        cx.features.get_mut()
    }

    /// Also makes the starts and drains of the services wait for the gateways.
    pub(crate) fn new(around: Surroundings) -> Self {
        let hub = Self {
            around,
            view: None,
            layout: Arc::default(),
            links: BTreeMap::new(),
            domains: BTreeMap::new(),
            logins: BTreeMap::new(),
            order_began: Timestamp::ZERO,
            machines: Loading::Pending,
            identity: Loading::Pending,
            status: None,
            written: Arc::default(),
            is_unwritable: false,
            answers: watch::Sender::default(),
            progress: watch::Sender::default(),
            sequence: 0,
            is_stale: false,
        };
        hub.around.services.share(Arc::new(hub.waiter()));
        hub
    }

    /// `None` until this driver knows more than the status file.
    pub(crate) fn status(&self) -> Option<Arc<GatewayStatus>> {
        self.status.clone()
    }

    /// True if a driver that exits now leaves every gateway that answers with its current table.
    pub(crate) fn is_settled(&self, observed: &Gateways) -> bool {
        if self.view.is_none() {
            return true;
        }
        !self.machines.is_pending()
            && observed.all().values().all(|gateway| gateway.has_settled(gateway.wanted))
            && (self.unwritten_status().is_none() || self.is_unwritable)
    }

    /// True until the gateway of each host that has left the file has had its one request to drop the run.
    /// Afterwards a command may revoke the driver's key there.
    pub(crate) fn is_clearing_former_host(&self) -> bool {
        let Some(view) = &self.view else { return false };
        self.links
            .iter()
            .any(|(machine, link)| link.table.is_none() && !is_declared(machine, &view.desired))
    }

    /// Makes the next [`refresh`] build the tables and the status again.
    pub(crate) const fn mark_stale(&mut self) {
        self.is_stale = true;
    }

    pub(crate) fn unwritten_status(&self) -> Option<&Arc<GatewayStatus>> {
        self.status.as_ref().filter(|status| **status != self.written)
    }

    pub(crate) const fn next_sequence(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }

    pub(crate) fn addresses(&self) -> Addresses {
        self.machines.value().map(|list| list.addresses()).unwrap_or_default()
    }

    pub(crate) fn report(&self, machine: &Machine) -> Option<&Report> {
        self.links.get(machine)?.report.as_ref()
    }

    /// The services with `basic_auth`, each with its secret.
    pub(crate) fn needed_logins(&self) -> impl Iterator<Item = (&ResourceName, &SecretRef)> {
        let views = self.view.iter().filter(|_view| !self.layout.is_empty());
        let routes = views.flat_map(|view| routed(&view.desired, &self.around.providers));
        routes.filter_map(|(name, _, http)| Some((name, http.options.basic_auth.as_ref()?)))
    }

    pub(crate) fn challenges(&self) -> Challenges {
        let wake = Arc::clone(&self.around.wake);
        Challenges { answers: self.answers.clone(), waiter: self.waiter(), wake }
    }

    fn waiter(&self) -> Waiter {
        let Surroundings { run, providers, .. } = &self.around;
        Waiter { run: *run, providers: providers.clone(), progress: self.progress.subscribe() }
    }

    /// Takes the layout and the domains of `view`. Returns the domains whose certificates are void.
    fn follow(&mut self, view: &Arc<View>) -> Vec<String> {
        let Surroundings { services, providers, .. } = &self.around;
        self.view = Some(Arc::clone(view));
        self.layout = Arc::new(Layout::of(view, services, providers));
        let has_ingress = self.layout.values().any(|needs| needs.ingress.is_some());
        let declared =
            if has_ingress { declared_sources(&view.desired, providers) } else { BTreeMap::new() };
        let void = self
            .domains
            .extract_if(.., |name, domain| declared.get(name) != Some(&domain.source))
            .map(|(name, _)| name)
            .collect();
        for (name, source) in declared {
            self.domains.entry(name).or_insert(Domain {
                source,
                certificate: None,
                failed_inquiries: 0,
            });
        }
        void
    }

    /// Returns a fact for each machine whose table has changed.
    fn update_tables(&mut self, view: &View, answers: &Answers) -> Vec<(Machine, GatewayFact)> {
        let addresses = self.addresses();
        let machines = self.layout.keys().chain(addresses.keys()).chain(self.links.keys());
        let mut facts = Vec::new();
        for machine in machines.cloned().collect_tree::<BTreeSet<_>>() {
            let table = self.table(&machine, view, &addresses, answers).map(Arc::new);
            if self.links.get(&machine).is_some_and(|link| link.table == table) {
                continue;
            }
            let is_ingress = table.as_ref().is_some_and(|table| table.entry.ingress.is_some());
            self.links.entry(machine.clone()).or_default().table = table;
            facts.push((machine, GatewayFact::Wanted { table: self.next_sequence(), is_ingress }));
        }
        facts
    }

    /// `None` if `machine` needs no gateway.
    fn table(
        &self,
        machine: &Machine,
        view: &View,
        addresses: &Addresses,
        answers: &Answers,
    ) -> Option<Table> {
        let needs = self.layout.get(machine)?;
        let mut peers = BTreeMap::new();
        for peer in needs.peers.keys() {
            if let Some(Some(address)) = addresses.get(peer) {
                peers.insert(member_name(peer), address.clone());
            }
        }

        // A new host has not reported its port yet. Until then, its nodes are reached by tunnel.
        let mut pools = needs.pools.clone();
        let mut outlets = needs.outlets.clone();
        for (name, pool) in &mut pools {
            let had_nodes = !pool.nodes.is_empty();
            pool.nodes.retain(|route| route.via.as_ref().is_none_or(|via| peers.contains_key(via)));
            if had_nodes && pool.nodes.is_empty() {
                outlets.retain(|_, pool| pool != name);
            }
        }

        let blocked = self.blocked_peers(machine, needs);
        let mut tunnels = BTreeMap::new();
        for (service, detour) in &needs.detours {
            if detour.is_only_way || blocked.iter().any(|peer| peer.services.contains(service)) {
                tunnels.insert(service.clone(), detour.target);
            }
        }

        let mut ingress = needs.ingress.clone();
        if let Some(ingress) = &mut ingress {
            ingress.challenges.clone_from(answers);
            for (name, domain) in &self.domains {
                if let Some(certificate) = &domain.certificate {
                    ingress.certificates.insert(name.clone(), certificate.pem.clone());
                    ingress.expiries.insert(name.clone(), certificate.validity.until);
                }
            }
            for (service, secret) in self.needed_logins() {
                if let Some(options) = ingress.options.get_mut(service.as_str())
                    && let Some(login) = &mut options.login
                {
                    login.digest = self.logins.get(secret).and_then(|known| known.digest);
                }
            }
        }

        let entry = Entry {
            run_name: view.desired.run.to_string(),
            identity: self.identity.value().cloned().unwrap_or_default(),
            inlets: needs.inlets.values().cloned().collect(),
            falls_back: !blocked.is_empty(),
            tunnels: BTreeMap::new(),
            lineups: needs.lineups.clone(),
            expelled: if *machine == Machine::Driver {
                Expulsions::default()
            } else {
                view.observed.run_record().expelled.notice()
            },
            ingress,
            peers,
            pools,
            outlets,
        };
        Some(Table { entry, tunnels })
    }

    /// The services that `machine` reaches only through the driver's machine.
    pub fn tunnelled(&self, machine: &Machine) -> Vec<ResourceName> {
        let Some(needs) = self.layout.get(machine) else { return Vec::new() };
        let blocked = self.blocked_peers(machine, needs);
        let is_blocked = |via: &String| blocked.iter().any(|other| member_name(other.peer) == *via);
        let pools = needs.pools.iter().filter(|(_, pool)| {
            !pool.nodes.is_empty()
                && pool.nodes.iter().all(|route| route.via.as_ref().is_some_and(is_blocked))
        });
        pools.filter_map(|(name, _)| name.parse().ok()).collect()
    }

    pub(crate) fn blocked_peers<'a>(
        &'a self,
        machine: &Machine,
        needs: &'a Needs,
    ) -> Vec<BlockedPeer<'a>> {
        let Some(own) = self.report(machine) else { return Vec::new() };
        let mut blocked = Vec::new();
        for (peer, services) in &needs.peers {
            if self.report(peer).is_some()
                && let Some(why) = own.unreachable.get(&member_name(peer))
            {
                blocked.push(BlockedPeer { peer, services, why });
            }
        }
        blocked
    }
}
