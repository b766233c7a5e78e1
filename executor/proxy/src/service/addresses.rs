//! Computes the values of `{service:…}` and `{nodes:…}` for one node.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use executor_kit::probe::{authority, is_loopback};
use executor_plugin::placeholder::{Address, find};
use reconciler_core::{
    desired::{NodeSpec, RunNodeGroupSpec},
    effect::{EffectFailure, FailureClass, NodeRequest},
    id::{LogicalNodeId, ResourceId},
    observed::NodeRecord,
};

use super::{
    handler::failure,
    routes::{View, port_of},
};

/// The address of the driver's machine as a node sees it, or the reason that it has none.
pub(super) type Host = Result<IpAddr, EffectFailure>;

/// The addresses of a run, as the node of `request` reaches them.
pub(super) struct Addresses<'a> {
    pub(super) view: &'a View,
    pub(super) request: &'a NodeRequest,
    pub(super) host: &'a Host,
    /// For a node behind tunnels: the address that leads to an address of this machine.
    pub(super) tunnel: Option<&'a dyn Fn(SocketAddr) -> SocketAddr>,
}

/// The placeholders for addresses in `text`.
pub(super) fn addresses_in(text: &str) -> impl Iterator<Item = Address<'_>> {
    find(text).filter(|found| !found.doubled).filter_map(|found| found.address())
}

impl View {
    /// The address on which a service listens.
    pub(super) fn location(&self, service: &str) -> Option<SocketAddr> {
        let record = self.observed.resource(&ResourceId::service(service.parse().ok()?))?;
        record.location()?.parse().ok()
    }

    fn group(&self, name: &str) -> Option<&RunNodeGroupSpec> {
        self.desired.group(&name.parse().ok()?).map(AsRef::as_ref)
    }

    /// True if `{nodes:NAME}` would lack a node that is about to get its address.
    /// `is_container` is true if the addresses are needed before the node has its own.
    pub(super) fn awaits_nodes(
        &self,
        from: &NodeRequest,
        is_container: bool,
        name: &str,
        port: Option<&str>,
    ) -> bool {
        let Some(group) = self.group(name) else { return false };
        let waits_for_us = group.policy.after.contains_key(&from.slot.group);
        let is_own_container = is_container && group.group == from.slot.group;
        let is_static = shares_network(&from.spec, &group.spec) && inside(group, port).is_some();
        let is_coming = |slot: LogicalNodeId| {
            self.observed.record(&slot).is_none_or(|record| {
                record.hold.is_none() && record.attempts().all(|it| it.stage.endpoint().is_none())
            })
        };
        !waits_for_us && !is_own_container && !is_static && slots(group).any(is_coming)
    }
}

/// The slots of `group` that should run.
fn slots(group: &RunNodeGroupSpec) -> impl Iterator<Item = LogicalNodeId> {
    let indices = (0..group.count).filter(|index| !group.power.is_off(*index));
    indices.map(|index| LogicalNodeId::new(group.group.clone(), index))
}

/// True if containers of both specs find each other by the names of their slots.
fn shares_network(a: &NodeSpec, b: &NodeSpec) -> bool {
    let (ours, theirs) = (a.network_attachments(), b.network_attachments());
    ours.iter().any(|ours| theirs.iter().any(|theirs| ours.name == theirs.name))
}

/// The port that the program listens on, if it is the same in every node.
fn inside(group: &RunNodeGroupSpec, port: Option<&str>) -> Option<u16> {
    group.spec.port(port.or(group.spec.boot.ports.first().map(String::as_str))?).port
}

impl Addresses<'_> {
    /// Fills the placeholders for addresses in `text`, and leaves the others to the provider.
    pub(super) fn fill(&self, text: &mut String) -> Result<(), EffectFailure> {
        let mut values = Vec::new();
        for found in find(text).filter(|found| !found.doubled) {
            let value = match found.address() {
                Some(Address::Service(name, part)) => self.service(name, part)?,
                Some(Address::Nodes(name, port)) => self.nodes(name, port)?,
                None => None,
            };
            values.extend(value.map(|value| (found.span, value)));
        }
        for (span, value) in values.into_iter().rev() {
            text.replace_range(span, &value);
        }
        Ok(())
    }

    fn service(&self, name: &str, part: Option<&str>) -> Result<Option<String>, EffectFailure> {
        let native = self.view.native_location(name, &self.request.spec.provider);
        let Some(mut address) = native.or_else(|| self.view.location(name)) else {
            let is_used = self.request.spec.services_used().iter().any(|it| it.as_str() == name);
            let missing =
                failure(FailureClass::Unavailable, &format!("service {name} has no address"));
            return if is_used { Err(missing) } else { Ok(None) };
        };
        if let Some(tunnel) = self.tunnel {
            if address.ip().is_unspecified() {
                address.set_ip(Ipv4Addr::LOCALHOST.into());
            }
            address = tunnel(address);
        }
        if part == Some("port") {
            return Ok(Some(address.port().to_string()));
        }
        if address.ip().is_loopback() || address.ip().is_unspecified() {
            let advice =
                format!("set `listen` in [service.{name}] to an address that the node can reach");
            let host = self.host(&format!("service {name}"), &advice)?;
            if !host.is_loopback() || address.ip().is_unspecified() {
                address.set_ip(host);
            }
        }
        Ok(Some(if part == Some("host") { address.ip().to_string() } else { address.to_string() }))
    }

    fn nodes(&self, name: &str, port: Option<&str>) -> Result<Option<String>, EffectFailure> {
        let Some(group) = self.view.group(name) else { return Ok(None) };
        let is_neighbour = shares_network(&self.request.spec, &group.spec);
        let mut all = Vec::new();
        for slot in slots(group) {
            let node = self.attempt_of(&slot);
            let published = node.and_then(|node| port_of(node, port));
            // Networks of the same name on two hosts are not connected.
            let is_apart = node.is_some_and(|node| node.spec.site() != self.request.spec.site());
            if is_neighbour && !is_apart {
                all.extend(inside(group, port).or(published).map(|port| format!("{slot}:{port}")));
            } else if let Some((node, port)) = node.zip(published) {
                all.push(self.address_of(node, port)?);
            }
        }
        Ok(Some(all.join(",")))
    }

    /// The attempt that stands for `slot`: the node itself, or else a live one with an address.
    fn attempt_of(&self, slot: &LogicalNodeId) -> Option<&NodeRecord> {
        let attempts = self.view.observed.record(slot)?.attempts();
        let reachable = attempts.filter(|node| node.stage.endpoint().is_some());
        reachable.min_by_key(|node| (node.attempt != self.request.attempt, !node.is_live()))
    }

    /// The address at which this node reaches a port of `peer`, with which it shares no network.
    fn address_of(&self, peer: &NodeRecord, port: u16) -> Result<String, EffectFailure> {
        let is_here = peer.stage.endpoint().is_some_and(|it| is_loopback(&it.host));
        match self.tunnel.filter(|_| is_here) {
            Some(tunnel) => Ok(tunnel((Ipv4Addr::LOCALHOST, port).into()).to_string()),
            None => Ok(authority(&self.host_of(peer)?, port)),
        }
    }

    /// The host at which this node reaches `peer`, with which it shares no network.
    fn host_of(&self, peer: &NodeRecord) -> Result<String, EffectFailure> {
        let host = peer.stage.endpoint().map(|it| it.host.to_string()).unwrap_or_default();
        if !is_loopback(&host) {
            return Ok(host);
        }
        let (what, advice) = (&peer.slot, "put both groups on one network with `boot.networks`");
        let ours = self.host(&what.to_string(), advice)?;
        if ours != Ipv4Addr::LOCALHOST && peer.spec.shape.image.is_some() {
            let message = format!("the node shares no declared network with {what}; {advice}");
            return Err(failure(FailureClass::Invalid, &message));
        }
        Ok(if ours.is_loopback() { host } else { ours.to_string() })
    }

    fn host(&self, what: &str, advice: &str) -> Host {
        self.host.clone().map_err(|why| {
            let advice = if why.class == FailureClass::Invalid { advice } else { "retrying" };
            failure(why.class, &format!("the node cannot reach {what}: {}; {advice}", why.message))
        })
    }
}
