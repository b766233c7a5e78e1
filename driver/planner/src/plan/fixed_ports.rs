//! Refuses a plan that needs a port which another program has, before any node is stopped for it.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
};

use driver_protocol::{Refusal, RefusalCode, RefusalKind, refusal::refuse};
use executor_os::ports::is_in_use;
use executor_proxy::service::Services;
use reconciler_core::{
    desired::{ClusterShape, PortSpec},
    id::{ResourceId, ResourceName},
    observed::{ClusterState, NodeRecord},
    ownership::holds,
};

use super::unchecked::Unchecked;
use crate::state::StateRef;

/// The ports of this machine that a change needs and the run does not have yet, each with its user.
#[derive(Default)]
pub(super) struct NewPorts(Vec<(String, PortSpec, Option<Stray>)>);

/// Where to look for the proxy of a service that has no record. After the journal was replaced, that
/// proxy still has the port.
type Stray = (PathBuf, ResourceName);

impl NewPorts {
    pub(super) fn of(state: StateRef<'_>, target: &ClusterShape) -> Self {
        let changed = target.groups().filter(|group| {
            let is_local = state.providers.fit().is_local(&group.spec.provider);
            is_local && group.count > 0 && state.shape.group(&group.group) != Some(group)
        });
        let of_groups = changed.flat_map(|group| {
            group
                .spec
                .fixed_ports()
                .into_iter()
                .map(|port| (format!("group `{}`", group.group), port, None))
        });
        let is_live = |listen| {
            !state.shape.origin().down
                && state.shape.services().any(|(_, live)| live.listen == listen)
        };
        let services = target.services().filter(|(_, service)| !is_live(service.listen));
        let services = services.map(|(name, it)| {
            let is_new = state.cluster.resource(&ResourceId::service(name.clone())).is_none();
            let dir = state.providers.services_dir().filter(|_| is_new);
            let stray = dir.map(|dir| (dir.to_owned(), name.clone()));
            (format!("service `{name}`"), it.port_spec(), stray)
        });
        let mut needed: Vec<_> = of_groups.chain(services).collect();
        if !needed.is_empty() {
            let ours = used_by_run(state.cluster);
            needed.retain(|(_, port, _)| port.host_port.is_some_and(|port| !ours.contains(&port)));
        }
        Self(needed)
    }

    /// Keeps only the ports that `live` declares, and returns the others. Trying those would tell
    /// the caller which addresses this machine listens on.
    pub(super) fn narrow_to(&mut self, live: &ClusterShape) -> Vec<Unchecked> {
        let mut known: Vec<_> = live.groups().flat_map(|group| group.spec.fixed_ports()).collect();
        known.extend(live.services().map(|(_, service)| service.port_spec()));
        let dropped = self.0.extract_if(.., |(_, port, _)| !known.contains(port));
        dropped
            .filter_map(|(user, port, _)| Some(Unchecked::Port { user, number: port.host_port? }))
            .collect()
    }

    pub(super) fn check(&self) -> Result<(), Refusal> {
        let is_taken = |(_, port, stray): &&(String, PortSpec, Option<Stray>)| {
            let address = port.address.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST));
            port.host_port.is_some_and(|number| is_in_use(address, number, port.udp))
                && !stray.as_ref().is_some_and(|(dir, name)| Services::has_proxy(dir, name))
        };
        let Some((user, port, _)) = self.0.iter().find(is_taken) else { return Ok(()) };
        let message =
            format!("{user} needs {}, which another program or run is using", port.describe());
        let hint = format!(
            "choose another port, or free this one; `ss -lnp{} sport = :{}` shows its user",
            if port.udp { 'u' } else { 't' },
            port.host_port.unwrap_or_default()
        );
        Err(Refusal {
            hint: Some(hint),
            ..refuse(RefusalKind::Forbidden, message).with_code(RefusalCode::PortInUse)
        })
    }
}

/// The ports that the run's own nodes, orphans and services may be listening on.
fn used_by_run(cluster: &ClusterState) -> BTreeSet<u16> {
    let slots = cluster.groups().flat_map(|(_, group)| group.records());
    let mut ports = BTreeSet::new();
    for node in slots.flat_map(|slot| NodeRecord::attempts(slot)).filter(|node| holds(node)) {
        ports.extend(node.spec.fixed_ports().iter().filter_map(|port| port.host_port));
        ports.extend(node.stage.endpoint().iter().flat_map(|endpoint| endpoint.ports.values()));
    }
    for (_, orphan) in cluster.groups().flat_map(|(_, group)| group.orphans()) {
        ports.extend(orphan.endpoint.iter().flat_map(|endpoint| endpoint.ports.values()));
    }
    for record in cluster.resources() {
        let actual = record.location().and_then(|at| at.parse::<SocketAddr>().ok());
        let declared = record.spec.as_service().map(|service| service.listen);
        ports.extend(actual.into_iter().chain(declared).map(|address| address.port()));
    }
    ports
}
