//! One entry in the form that carries traffic. Pools, peers and counters pass on to the next one.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use executor_proxy::{
    gateway_status::Counts,
    parts::{DrainLimits, Node, Pool, Route, Table, Way, log},
};
use reconciler_model::{
    id::{GroupId, Uuid},
    run_record::Expulsions,
    tree::CollectTree as _,
};
use rustls::{ServerConfig, sign::CertifiedKey};
use tokio::{
    runtime::Handle,
    sync::watch,
    time::{Instant, sleep_until},
};

use crate::{
    http::{
        access::{AccessLog, Counters},
        checks,
        revisions::Revisions,
        upstream::Idle,
    },
    peer::Peer,
    protocol::{Answers, Entry, Member, Pem, SentFigures},
    tls::{Identity, certified_key},
};

/// The nodes behind one name.
pub(crate) struct Service {
    pub(crate) name: String,
    pub(crate) pool: Pool,
    /// The tunnel to the driver's machine, if the ingress has one.
    pub(crate) tunnel: Pool,
    pub(crate) counters: Counters,
    pub(crate) revisions: Revisions,
    pub(crate) log: Arc<AccessLog>,
}

pub(crate) struct Share {
    identity: Option<Arc<Identity>>,
    peers: BTreeMap<String, Arc<Peer>>,
    inlets: BTreeMap<(Uuid, u16), Arc<Node>>,
    pub(crate) services: BTreeMap<String, Arc<Service>>,
    outlets: BTreeMap<SocketAddr, String>,
    falls_back: bool,
    /// Open connections watch it.
    pub(crate) expelled: watch::Sender<Expulsions>,
    pub(crate) certificates: BTreeMap<String, (Pem, Arc<CertifiedKey>)>,
    pub(crate) log: Arc<AccessLog>,
}

impl Service {
    pub(crate) fn new(name: &str, log: Arc<AccessLog>) -> Self {
        Self {
            name: name.to_owned(),
            pool: Pool::default(),
            tunnel: Pool::default(),
            counters: Counters::default(),
            revisions: Revisions::default(),
            log,
        }
    }
}

/// A table with the tunnel at `address` as its only node.
fn tunnel_table(address: Option<&SocketAddr>, wait_ms: u64) -> Table {
    let route = |address: &SocketAddr| Route {
        attempt: Uuid::from_bytes([0; 16]),
        name: "tunnel".to_owned(),
        host: address.ip().to_string(),
        port: address.port(),
        relay_ms: None,
        probed: true,
        via: None,
    };
    Table { wait_ms, nodes: address.map(route).into_iter().collect(), ..Table::default() }
}

fn certificates(
    entry: &Entry,
    previous: Option<&Share>,
) -> BTreeMap<String, (Pem, Arc<CertifiedKey>)> {
    let certificate = |(domain, pem): (&String, &Pem)| {
        let known = previous.and_then(|it| it.certificates.get(domain)).filter(|it| it.0 == *pem);
        let parse = || {
            let parsed = certified_key(pem).inspect_err(|why| log(format_args!("{domain}: {why}")));
            Some((pem.clone(), Arc::new(parsed.ok()?)))
        };
        Some((domain.clone(), known.cloned().or_else(parse)?))
    };
    entry
        .ingress
        .iter()
        .flat_map(|ingress| &ingress.certificates)
        .filter_map(certificate)
        .collect_tree()
}

impl Share {
    pub(crate) fn new(
        member: &Member,
        entry: &Entry,
        previous: Option<&Self>,
        traffic: &Handle,
    ) -> Self {
        let known =
            previous.and_then(|it| it.identity.clone()).filter(|it| it.pem == entry.identity);
        let identity = known.or_else(|| Identity::new(member, &entry.identity).ok().map(Arc::new));
        let peer = |(name, address): (&String, &String)| {
            let known = previous.and_then(|it| it.peers.get(name)).cloned();
            let peer = known.unwrap_or_else(|| Peer::new(name));
            peer.aim(address, identity.as_ref()?, traffic);
            Some((name.clone(), peer))
        };
        let peers: BTreeMap<_, _> = entry.peers.iter().filter_map(peer).collect_tree();
        let inlet = |route: &Route| {
            let key = (route.attempt, route.port);
            let known = previous.and_then(|it| it.inlets.get(&key)).cloned();
            (key, known.unwrap_or_else(|| Node::new(route, None)))
        };
        let access =
            previous.map_or_else(|| Arc::new(AccessLog::new(member.run)), |it| Arc::clone(&it.log));
        let service = |(name, table): (&String, &Table)| {
            let known = previous.and_then(|it| it.services.get(name)).cloned();
            let service =
                known.unwrap_or_else(|| Arc::new(Service::new(name, Arc::clone(&access))));
            let lineup = entry.lineups.get(name).cloned().unwrap_or_default();
            let check = service.revisions.follow(lineup, &service.pool, table);
            service
                .pool
                .replace_with(table, |via| Some(Arc::clone(peers.get(via)?) as Arc<dyn Way>));
            service
                .tunnel
                .replace_with(&tunnel_table(entry.tunnels.get(name), table.wait_ms), |_| None);
            if let Some(round) = check {
                traffic.spawn(checks::front_page(Arc::downgrade(&service), round));
            }
            (name.clone(), service)
        };
        let services: BTreeMap<_, _> = entry.pools.iter().map(service).collect_tree();
        for (_, gone) in
            previous.iter().flat_map(|it| &it.services).filter(|it| !services.contains_key(it.0))
        {
            gone.pool.replace_with(&Table::default(), |_| None);
        }
        let expelled = previous.map(|known| known.expelled.clone()).unwrap_or_default();
        if *expelled.borrow() != entry.expelled {
            expelled.send_replace(entry.expelled.clone());
        }
        Self {
            expelled,
            certificates: certificates(entry, previous),
            inlets: entry.inlets.iter().map(inlet).collect_tree(),
            outlets: entry.outlets.clone(),
            falls_back: entry.falls_back,
            identity,
            peers,
            services,
            log: access,
        }
    }

    /// The settings for connections from the run's other gateways.
    pub(crate) fn acceptor(&self) -> Option<Arc<ServerConfig>> {
        self.identity.as_ref().map(|identity| Arc::clone(&identity.server))
    }

    pub(crate) fn inlet(&self, attempt: Uuid, port: u16) -> Option<Arc<Node>> {
        self.inlets.get(&(attempt, port)).cloned()
    }

    /// The service behind an address of the driver's machine, unless its tunnel is the better way.
    pub(crate) fn outlet(&self, target: SocketAddr) -> Option<Arc<Service>> {
        let service = self.services.get(self.outlets.get(&target)?)?;
        (!(self.falls_back && service.pool.is_cut_off())).then(|| Arc::clone(service))
    }

    pub(crate) async fn until_peers_are_known(&self) {
        for peer in self.peers.values() {
            peer.until_known().await;
        }
    }

    pub(crate) fn unreachable(&self) -> BTreeMap<String, String> {
        self.peers
            .iter()
            .filter_map(|(name, peer)| Some((name.clone(), peer.error()?)))
            .collect_tree()
    }

    pub(crate) fn counts(&self) -> BTreeMap<String, Counts> {
        let all = self.services.iter().map(|(name, it)| (name.clone(), it.counters.read()));
        all.filter(|(_, counts)| *counts != Counts::default()).collect_tree()
    }

    pub(crate) fn answers(&self) -> BTreeMap<String, Answers> {
        let services = self.services.iter();
        services
            .filter_map(|(name, service)| Some((name.clone(), service.revisions.answers()?)))
            .collect_tree()
    }

    pub(crate) fn figures(&self) -> BTreeMap<String, SentFigures> {
        let services = self.services.iter();
        services
            .filter_map(|(name, service)| Some((name.clone(), service.revisions.figures()?)))
            .collect_tree()
    }

    pub(crate) fn backend_figures(&self) -> Vec<(GroupId, SentFigures)> {
        self.services.values().flat_map(|service| service.revisions.backend_figures()).collect()
    }

    /// Leaves out the tunnels, because the proxies at their ends count those.
    pub(crate) fn take_load(&self, services: &[String]) -> u64 {
        services
            .iter()
            .filter_map(|name| self.services.get(name))
            .map(|service| service.pool.take_load())
            .sum()
    }

    /// Waits for the connections to `attempt`, and for the assets of the pages that it has served.
    /// Returns the number of connections that are still in use.
    pub(crate) async fn drained(&self, attempt: Uuid, limits: DrainLimits) -> usize {
        // The other half is left for the downloads of those assets.
        let latest = Instant::now() + limits.of_streams() / 2;
        let left = self.unused(attempt, limits).await;
        let last_page =
            self.services.values().filter_map(|service| service.revisions.last_old_answer()).max();
        let needs = self
            .services
            .values()
            .filter_map(|service| service.revisions.needed_until(attempt, last_page));
        let Some(until) = needs.max() else { return left };
        sleep_until(until.min(latest)).await;
        self.unused(attempt, limits).await
    }

    async fn unused(&self, attempt: Uuid, limits: DrainLimits) -> usize {
        let mut left = 0;
        for service in self.services.values() {
            left += service.pool.drained(Some(attempt), limits).await;
        }
        left
    }

    /// Writes the access log, and closes idle connections.
    pub(crate) fn tidy(&self) {
        self.log.flush();
        for service in self.services.values() {
            service.pool.wake_if_limited();
            for node in service.pool.nodes().into_iter().chain(service.tunnel.nodes()) {
                node.kept().into_iter().for_each(Idle::expire);
            }
        }
    }
}
