//! Sums up the gateways' reports for `status` and the metrics.

use executor_plugin::mutex::locked;
use executor_proxy::{
    gateway_status::{DomainStatus, GatewayStatus},
    service::View,
};

use crate::{
    hub::{Hub, State},
    layout::{Needs, routed},
    machine::Machine,
};

/// The state of one machine of the ingress.
enum Entrance {
    Starting,
    Serving,
    Failing(String),
}

fn entrance(state: &State, machine: &Machine) -> Entrance {
    let Some(link) = state.links.get(machine) else { return Entrance::Starting };
    let wanted = link.wanted.borrow().0;
    match &*locked(&link.answer) {
        Some((_, Err(why))) => {
            Entrance::Failing(format!("the gateway on {machine} is not current: {why}"))
        }
        Some((revision, Ok(report))) if *revision == wanted => match &report.obstacle {
            Some(obstacle) => {
                let (what, advice) = obstacle.explain(&machine.to_string());
                Entrance::Failing(format!("{what}; {advice}"))
            }
            None => Entrance::Serving,
        },
        Some(_) | None => Entrance::Starting,
    }
}

impl State {
    fn entrances(&self) -> Vec<Entrance> {
        let machines = self.layout.1.iter().filter(|(_, needs)| needs.ingress.is_some());
        machines.map(|(machine, _)| entrance(self, machine)).collect()
    }

    /// True if some machine can answer a challenge.
    pub(crate) fn is_reachable(&self) -> bool {
        let machines = self.layout.1.iter().filter(|(_, needs)| needs.ingress.is_some());
        let mut reports = machines.filter_map(|(machine, _)| self.links.get(machine)?.report());
        reports.any(|report| report.obstacle.is_none())
    }
}

/// Writes the status file if it has changed.
pub(crate) fn write(hub: &Hub, state: &mut State, view: &View) {
    let mut status = GatewayStatus::default();
    add_domains(hub, state, view, &mut status);
    for (machine, needs) in &state.layout.1 {
        add_warnings(state, machine, needs, &mut status);
        let Some(report) = state.links.get(machine).and_then(|link| link.report()) else {
            continue;
        };
        for (service, counts) in report.counts {
            status.counts.entry(service).or_default().insert(machine.name(), counts);
        }
    }
    if status != state.written {
        if let Err(error) = status.write(&hub.around.services_dir) {
            tracing::warn!(%error, "cannot record the state of the gateways");
        }
        state.written = status;
    }
}

fn add_domains(hub: &Hub, state: &State, view: &View, status: &mut GatewayStatus) {
    let all = view.desired.services().filter_map(|(_, spec)| spec.http.as_ref());
    for domain in all.flat_map(|http| &http.domains).filter(|_| !view.desired.origin().down) {
        // It stays so if its provider serves it.
        status
            .domains
            .insert(domain.clone(), DomainStatus { is_served: true, ..DomainStatus::default() });
    }
    let entrances = state.entrances();
    let is_current = entrances.iter().all(|it| !matches!(it, Entrance::Starting));
    let is_serving = is_current && entrances.iter().any(|it| matches!(it, Entrance::Serving));
    let failure = entrances
        .into_iter()
        .find_map(|it| if let Entrance::Failing(why) = it { Some(why) } else { None });
    for domain in routed(&view.desired, &hub.around.providers).flat_map(|(.., http)| &http.domains)
    {
        let Some(shown) = status.domains.get_mut(domain) else { continue };
        *shown = state.certificates.status(domain, (hub.around.clock)());
        // A domain that is served stays so while a change of its nodes is on the way.
        let was_served = state.written.domains.get(domain).is_some_and(|it| it.is_served);
        shown.is_served &= is_serving || (was_served && !is_current);
        shown.problem = failure.clone().or(shown.problem.take());
    }
}

fn add_warnings(state: &State, machine: &Machine, needs: &Needs, status: &mut GatewayStatus) {
    for (peer, why) in state.blocked(machine, needs) {
        let address = state.recorded.get(peer).cloned().flatten().unwrap_or_default();
        let port = address.rsplit(':').next().unwrap_or_default();
        let text = format!(
            "depends on tunnels through the driver's machine, because {machine} cannot reach {peer} at \
             {address} ({why}); allow TCP port {port} between the hosts in their firewall, or set \
             `peer_address` of {peer}"
        );
        // Nodes that are listed by themselves have no service.
        let services = &needs.peers[peer];
        for service in services.iter().cloned().chain(services.is_empty().then(String::new)) {
            status.warnings.entry(service).or_insert_with(|| text.clone());
        }
    }
    for (service, _) in needs.detours.iter().filter(|(_, (_, is_only_way))| *is_only_way) {
        let text = "gets its requests through the driver's machine, because its nodes are not on SSH hosts";
        status.warnings.entry(service.clone()).or_insert_with(|| text.to_owned());
    }
}
