//! Checks a site from outside: that each gateway serves it, and that no port leads around the gateways.

use std::time::Duration;

use executor_gateway::protocol::Reply;
use executor_proxy::service::port_of;
use futures_util::future::join_all;
use reconciler_core::{
    desired::ClusterShape,
    observed::{
        ClusterState, NodeStage,
        conditions::NodePort,
        gateways::{DomainCheck, Health},
    },
    problem::{guarded_services, watched_machines},
    reconcile::serving,
};
use tokio::time::timeout;

use crate::{
    layout::routed,
    machine::{Client, Machine, Providers, access, host_of, ingress_machines},
    witnesses::address,
};

const ASK_MAX: Duration = Duration::from_secs(12);

fn client(machine: Machine, shape: &ClusterShape, providers: &Providers) -> Client {
    Client { machine, run: shape.uuid, providers: providers.clone() }
}

fn is_lost(observed: &ClusterState, machine: &Machine) -> bool {
    let Machine::Host(provider, host) = machine else { return false };
    observed.outages().contains_key(&(provider, host.as_str()))
        || observed
            .gateways()
            .all()
            .get(machine)
            .is_some_and(|gateway| matches!(gateway.health, Health::Failing(_)))
}

/// Requests each front page through each gateway. A group without a ready node would wake or make it wait.
pub async fn check_domains(
    observed: &ClusterState,
    shape: &ClusterShape,
    providers: &Providers,
) -> Vec<(Machine, DomainCheck)> {
    let running = routed(shape, providers).filter(|(_, spec, _)| {
        // A server that has exited with 0 counts as ready.
        serving(observed, &spec.group).next().is_some()
            || observed.group(&spec.group).is_some_and(|group| group.completed() > 0)
    });
    let services: Vec<_> = running.map(|(name, ..)| name.to_string()).collect();
    if services.is_empty() {
        return Vec::new();
    }
    let machines = shape.run_settings().ingress.iter().flat_map(ingress_machines);
    let clients: Vec<_> = machines
        .filter(|machine| !is_lost(observed, machine))
        .map(|machine| client(machine, shape, providers))
        .collect();
    let replies = join_all(
        clients.iter().map(|client| timeout(ASK_MAX, client.check_domains(services.clone()))),
    )
    .await;
    let mut checks = Vec::new();
    for (Client { machine, .. }, reply) in clients.iter().zip(replies) {
        let Ok(Ok(Reply::DomainsChecked(results))) = reply else {
            tracing::debug!(?reply, "cannot check the domains through {machine}");
            continue;
        };
        checks.extend(results.into_iter().map(|check| (machine.clone(), check)));
    }
    checks
}

/// The port of one node on each machine, for the services with TLS or a login. Behind a login, each
/// node that is not stable yet has to prove itself too.
pub fn guarded_ports(
    observed: &ClusterState,
    shape: &ClusterShape,
    providers: &Providers,
) -> Vec<NodePort> {
    let mut ports: Vec<NodePort> = Vec::new();
    for (name, spec) in guarded_services(shape) {
        for (node, seen) in serving(observed, &spec.group) {
            let machine = host_of(&node.spec, providers).unwrap_or(Machine::Driver);
            let is_unproven = spec.has_login() && matches!(node.stage, NodeStage::HandedOff { .. });
            let is_covered =
                ports.iter().any(|known| known.service == *name && known.machine == machine);
            if is_covered && !is_unproven {
                continue;
            }
            let port = match access(&machine, providers).zip(node.stage.lease()) {
                Some(((gateways, _), lease)) => gateways
                    .on_host(node.attempt.uuid, lease, seen)
                    .and_then(|own| own.ports.get(&spec.port).copied()),
                None => None,
            };
            if let Some(port) = port.or_else(|| port_of(node, Some(&spec.port))) {
                ports.push(NodePort {
                    service: name.clone(),
                    attempt: node.attempt,
                    machine,
                    port,
                });
            }
        }
    }
    ports
}

/// Those of `ports` that other machines can reach. `None` if a machine did not answer.
pub async fn open_ports(
    ports: Vec<NodePort>,
    shape: &ClusterShape,
    providers: &Providers,
) -> Option<Vec<NodePort>> {
    let answers =
        join_all(ports.iter().map(|port| timeout(ASK_MAX, is_open(port, shape, providers)))).await;
    let mut open = Vec::new();
    for (port, answer) in ports.into_iter().zip(answers) {
        if answer.unwrap_or_default()? {
            open.push(port);
        }
    }
    Some(open)
}

async fn is_open(port: &NodePort, shape: &ClusterShape, providers: &Providers) -> Option<bool> {
    let own = client(port.machine.clone(), shape, providers);
    let listens = own
        .is_open(port.port)
        .await
        .inspect_err(|error| tracing::debug!(%error, "cannot check a port"))
        .ok()?;
    let Some(host) = own.peer_host().await else { return Some(listens) };
    // Only another machine meets the firewall, and the driver may be on the same one.
    let others = watched_machines(shape).into_iter().filter(|other| *other != port.machine);
    let witness = client(others.last().unwrap_or(Machine::Driver), shape, providers);
    Some(listens && witness.reaches(&address(&host, port.port)).await)
}
