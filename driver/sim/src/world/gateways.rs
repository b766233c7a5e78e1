//! The gateways on the hosts of `own`, and the list of them in the journal.
//!
//! A gateway keeps its entry while no driver runs, and refuses an older driver, as the real one does.

use std::{collections::BTreeMap, io, net::SocketAddr, time::Duration};

use driver_gateway::{Addresses, LoginError, Storage};
use driver_work::Task;
use executor_gateway::protocol::{Entry, PEER_PORTS, Pem, Reply, Report, Request};
use executor_plugin::{BoxFuture, Gateways, permit::Permit};
use executor_proxy::gateway_status::GatewayStatus;
use executor_secret::Secrets;
use reconciler_core::{
    desired::SecretRef,
    id::{Fence, Uuid},
    observed::{Endpoint, LeaseFacts},
    redact::Redacted,
    time::Millis,
};

use super::{
    hosts::unreachable,
    visitors::{self, Traffic},
    work::{Effect, Worker},
};
use crate::{
    Defect,
    invariants::{
        deploys::oracle::Content,
        truth::{Life, healthy},
    },
    simulation::Simulation,
};

/// The hosts that serve the domain.
pub(crate) const INGRESS: [&str; 2] = ["a", "b"];
pub(crate) const DOMAIN: &str = "site.test";

/// The port of a node that listens only on the loopback, and of one that other machines reach.
const PRIVATE_PORT: u16 = 80;
const OPEN_PORT: u16 = 81;

#[derive(Default)]
pub(crate) struct Site {
    pub(crate) gateways: BTreeMap<String, Gateway>,
    pub(crate) recorded: Addresses,
    /// No driver reaches the gateway of a host before this time.
    pub(crate) cut_off_until: BTreeMap<String, u64>,
    /// The hosts to which the last call has failed, and when the others last recovered or lost their
    /// entry.
    pub(crate) troubled_until: BTreeMap<String, u64>,
    /// Since when every host that was asked has reached the gateway of this one.
    pub(crate) witnessed_since: BTreeMap<String, u64>,
    pub(crate) traffic: Traffic,
    /// When the last request to each node that was drained ends, if it is a slow one.
    pub(crate) slow_requests: BTreeMap<Uuid, u64>,
    status: GatewayStatus,
}

pub(crate) struct Gateway {
    version: (Fence, u64),
    pub(crate) entry: Entry,
}

impl Gateway {
    /// The attempts that get traffic from it.
    pub(crate) fn routes(&self) -> impl Iterator<Item = Uuid> {
        self.entry.pools.values().flat_map(|pool| &pool.nodes).map(|route| route.attempt)
    }

    fn report(&self, traffic: &Traffic, host: &str) -> Reply {
        let peer_port = (!self.entry.inlets.is_empty()).then_some(PEER_PORTS.start);
        let visits = traffic.visits.get(host);
        let figures = visits.and_then(|all| all.pages.figures(all.draws.samples(), Millis::ZERO));
        let figures = self.entry.lineups.keys().cloned().zip(figures.map(Into::into)).collect();
        Reply::Report(Report { version: self.version, peer_port, figures, ..Report::default() })
    }
}

/// The tables of the file that put `group` behind the domain.
pub(crate) fn tables(group: &str, edits: &super::edits::Edits) -> String {
    format!(
        "[ingress]\nhosts = {INGRESS:?}\n{}\n[service.{group}]\ndomains = ['{DOMAIN}']\n{}\n{}",
        edits.ingress, edits.service, edits.tables
    )
}

/// True if the node listens on every interface.
pub(crate) fn is_exposed(sim: &Simulation, life: &Life) -> bool {
    let exposed = sim.setup().and_then(|setup| setup.exposed);
    exposed.is_some() && Content::of(&life.spec).code == exposed
}

pub(crate) fn port_of(sim: &Simulation, attempt: Uuid) -> u16 {
    let life = sim.truth.lives.get(&attempt);
    if life.is_some_and(|life| is_exposed(sim, life)) { OPEN_PORT } else { PRIVATE_PORT }
}

/// Tells a driver that the exposed nodes on `host` are, which is a reason to fail them.
fn report_open_port(sim: &mut Simulation, host: &str) -> Reply {
    let there = sim.resources.leases.values().filter(|lease| lease.host() == Some(host));
    let attempts = there.map(|lease| lease.attempt);
    let exposed: Vec<_> = attempts.filter(|attempt| port_of(sim, *attempt) == OPEN_PORT).collect();
    sim.history.causes.extend(exposed);
    Reply::Done
}

/// The time for which a drain waits for the request that a node got just before it left the table.
fn drain_time(sim: &mut Simulation, request: &Request) -> Option<Duration> {
    let Request::Drain { attempt, limits, .. } = request else { return None };
    let seconds = sim.setup()?.slow_request?;
    healthy(sim, *attempt)?;

    let now = sim.now();
    let ends_at = sim.site.slow_requests.entry(*attempt).or_insert(now + seconds * 1_000);
    Some(Duration::from_millis(ends_at.saturating_sub(now)).min(limits.longest()))
}

/// Makes the gateway of `host` start again without its entry, as after a power cut.
pub(crate) fn lose(sim: &mut Simulation, host: &str) {
    let now = sim.now();
    sim.site.gateways.remove(host);
    sim.site.traffic.visits.remove(host);
    let until = sim.site.troubled_until.entry(host.to_owned()).or_default();
    *until = now.max(*until);
}

fn answer(sim: &mut Simulation, host: &str, request: Request) -> Reply {
    visitors::visit(sim, host);
    let known = sim.site.gateways.get(host);
    match request {
        Request::Apply { version, mut entry, .. } => {
            if let Some(known) = known {
                if known.version > version {
                    return known.report(&sim.site.traffic, host);
                }
                let is_stuck = matches!(sim.defect, Some(Defect::RoutesKept | Defect::DrainFaked));
                if is_stuck && known.routes().next().is_some() {
                    entry.pools.clone_from(&known.entry.pools);
                }
            }
            if let Some(ingress) = &mut entry.ingress
                && sim.defect == Some(Defect::ChallengeDropped)
            {
                ingress.challenges.clear();
            }
            let gateway = Gateway { version, entry: *entry };
            visitors::follow(sim, host, &gateway.entry);
            let report = gateway.report(&sim.site.traffic, host);
            sim.log(&format!("the gateway on {host} has {} routes", gateway.routes().count()));
            sim.site.gateways.insert(host.to_owned(), gateway);
            sim.record_activity();
            report
        }
        Request::Remove { fence, .. } => {
            if let Some(known @ Gateway { version: (own_fence, _), .. }) = known
                && fence.is_some_and(|fence| fence < *own_fence)
            {
                return known.report(&sim.site.traffic, host);
            }
            sim.log(&format!("the gateway on {host} removes the run"));
            sim.site.gateways.remove(host);
            Reply::Done
        }
        Request::Report(_) => {
            known.map_or(Reply::Absent, |known| known.report(&sim.site.traffic, host))
        }
        Request::Drain { .. } => Reply::Drained(0),
        Request::IsOpen(OPEN_PORT) => report_open_port(sim, host),
        Request::Dial(address) if address.ends_with(&format!(":{OPEN_PORT}")) => Reply::Done,
        Request::Dial(address) => {
            let other = address.split(':').next().unwrap_or_default();
            let is_serving =
                sim.site.gateways.contains_key(other) && !sim.resources.down.contains(other);
            if !is_serving {
                sim.site.witnessed_since.remove(other);
                return Reply::Absent;
            }
            let now = sim.now();
            sim.site.witnessed_since.entry(other.to_owned()).or_insert(now);
            if sim.defect == Some(Defect::DialDenied) { Reply::Absent } else { Reply::Done }
        }
        Request::Load(..)
        | Request::Check(..)
        | Request::AccessLog { .. }
        | Request::IsOpen(_)
        | Request::CheckDomains(..)
        | Request::Build
        | Request::HandOver => Reply::Absent,
    }
}

type Outcome<'a, T> = BoxFuture<'a, Result<T, Redacted>>;

impl Gateways for Worker {
    fn ask<'a>(&'a self, host: &'a str, _run: Uuid, request: String) -> Outcome<'a, String> {
        Box::pin(async move {
            self.delay(host, 100).await;
            let request = serde_json::from_str(&request).expect("the driver sends a request");
            if let Some(time) = self.shared.with(|sim| drain_time(sim, &request)) {
                tokio::time::sleep(time).await;
            }

            self.shared.with(|sim| {
                let now = sim.now();
                let is_cut_off = sim.site.cut_off_until.get(host).is_some_and(|until| now < *until);
                let troubled = sim.site.troubled_until.entry(host.to_owned());
                if is_cut_off || sim.resources.down.contains(host) {
                    *troubled.or_default() = u64::MAX;
                    sim.site.witnessed_since.retain(|other, _| other == host);
                    return Err(unreachable());
                }
                troubled.and_modify(|until| *until = now.min(*until));
                sim.site.witnessed_since.remove(host);
                let reply = answer(sim, host, request);
                if let Reply::Report(_) = reply {
                    visitors::report(sim, host, self.process);
                }
                Ok(serde_json::to_string(&reply).expect("a reply is JSON"))
            })
        })
    }

    fn change<'a>(
        &'a self,
        permit: &'a Permit,
        host: &'a str,
        run: Uuid,
        request: String,
    ) -> Outcome<'a, String> {
        Box::pin(async move {
            self.enter(permit, Effect::Table(host)).await;
            self.ask(host, run, request).await
        })
    }

    fn peer_address<'a>(&'a self, host: &'a str) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move { Some(host.to_owned()) })
    }

    fn on_host(&self, _attempt: Uuid, _lease: &LeaseFacts, seen: &Endpoint) -> Option<Endpoint> {
        Some(seen.clone())
    }

    fn tunnels<'a>(
        &'a self,
        permit: &'a Permit,
        host: &'a str,
        _run: Uuid,
        targets: &'a [SocketAddr],
    ) -> Outcome<'a, Vec<SocketAddr>> {
        Box::pin(async move {
            permit.check()?;
            self.enter(permit, Effect::Table(host)).await;
            Ok(targets.to_vec())
        })
    }
}

impl Storage for Worker {
    fn read_machines(&self) -> Task<Addresses, io::Error> {
        self.at_once(|sim| sim.site.recorded.clone())
    }

    fn write_machines(&self, permit: &Permit, machines: Addresses) -> Task<(), io::Error> {
        self.journal(permit, |sim| sim.site.recorded = machines)
    }

    fn read_status(&self) -> Task<GatewayStatus, io::Error> {
        self.at_once(|sim| sim.site.status.clone())
    }

    fn write_status(&self, _permit: &Permit, status: GatewayStatus) -> Task<(), io::Error> {
        self.at_once(|sim| sim.site.status = status)
    }

    fn identity(&self, _permit: &Permit, _run: Uuid) -> Task<Pem, io::Error> {
        self.at_once(|_| Pem::default())
    }

    fn login(&self, _secrets: Secrets, _reference: SecretRef) -> Task<String, LoginError> {
        Box::pin(async { Ok("visitor:password".to_owned()) })
    }
}
