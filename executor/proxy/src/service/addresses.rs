//! Computes the values of `{service:…}` and `{nodes:…}` for one node.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use executor_kit::{
    dns_label,
    probe::{authority, is_loopback},
};
use executor_plugin::INDIRECT_PORTS;
use executor_util::placeholder::{Address, find};
use reconciler_model::{
    desired::{NodeSpec, RunNodeGroupSpec},
    effect::{EffectFailure, FailureClass, NodeRequest},
    id::{LogicalNodeId, ResourceId},
    observed::{LeaseFacts, NodeRecord},
};

use super::{
    handler::failure,
    routes::{View, port_of},
};

/// The driver's machine as a node sees it, or the reason that the node cannot reach it.
pub(super) type Host = Result<Machine, EffectFailure>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Machine {
    /// One of its addresses, on which a service must then listen.
    Address(IpAddr),
    /// A name that leads to its loopback interface.
    Name(&'static str),
}

impl Machine {
    pub(super) const LOCAL: Self = Self::Address(IpAddr::V4(Ipv4Addr::LOCALHOST));
}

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

    /// Fails unless `{nodes:NAME}` has an address for every node. A step that may succeed later is
    /// postponed. `is_container` is true if the list is needed before the node has its own address.
    pub(super) fn check_nodes(
        &self,
        from: &NodeRequest,
        is_container: bool,
        name: &str,
        port: Option<&str>,
    ) -> Result<(), EffectFailure> {
        let Some(group) = self.group(name) else { return Ok(()) };
        let is_named = shares_network(&from.spec, &group.spec) && inside(group, port).is_some();
        let lacks = |slot: &LogicalNodeId| {
            let mut attempts = self.observed.record(slot).into_iter().flat_map(|it| it.attempts());
            attempts.all(|it| it.stage.endpoint().is_none())
        };
        let Some(slot) = slots(group).find(lacks).filter(|_| !is_named) else { return Ok(()) };
        let advice = if group.policy.after.contains_key(&from.slot.group) {
            format!("{name} starts after this group; use `{{service:{name}}}`, or remove `after`")
        } else if is_container && group.group == from.slot.group {
            "a container gets its command before its address; give the group a fixed port, and a \
             network or `together = true`"
                .to_owned()
        } else {
            let later =
                FailureClass::RateLimited { retry_after: reconciler_model::time::Millis::ZERO };
            return Err(failure(
                later,
                &format!("`{{nodes:{name}}}` waits for the address of {slot}"),
            ));
        };
        Err(failure(
            FailureClass::Invalid,
            &format!("`{{nodes:{name}}}` cannot list {slot}, because {advice}"),
        ))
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

/// The name by which the node of `from` finds a neighbour. A Pod's must be a DNS label.
pub(super) fn name_of(view: &View, from: &NodeRequest, slot: &LogicalNodeId) -> String {
    let Some(lease) = pod_lease(view, from) else { return slot.to_string() };

    let label = dns_label::of(&slot.to_string(), dns_label::MAX);
    lease.handle.get(&dns_label::full_name_key(&label)).map_or(label, str::to_owned)
}

/// If the node of `request` is a Pod: its lease, or until it has one, that of its predecessor.
fn pod_lease<'a>(view: &'a View, request: &NodeRequest) -> Option<&'a LeaseFacts> {
    let attempts =
        view.observed.record(&request.slot).into_iter().flat_map(|record| record.attempts());
    let node = attempts
        .filter(|node| node.spec.provider == request.spec.provider && node.stage.lease().is_some())
        .max_by_key(|node| node.attempt == request.attempt)?;

    node.stage.lease().filter(|lease| lease.handle.get(INDIRECT_PORTS).is_some())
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
        let served = name
            .parse()
            .ok()
            .and_then(|name| self.view.desired.group(&self.view.service(&name)?.group));
        // The address of a service that is leaving the cluster ends with its last Pod.
        let is_leaving =
            served.is_some_and(|group| group.spec.provider != self.request.spec.provider);
        let native = if is_leaving { None } else { native };
        // A service that moves with this Pod is about to get its address in the cluster.
        if native.is_none()
            && pod_lease(self.view, self.request).is_some()
            && served.is_some_and(|group| group.spec.provider == self.request.spec.provider)
        {
            let later =
                FailureClass::RateLimited { retry_after: reconciler_model::time::Millis::ZERO };
            return Err(failure(
                later,
                &format!("it waits for the address of service {name} in the cluster"),
            ));
        }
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
            match self.host(&format!("service {name}"), &advice)? {
                Machine::Name(host) if part == Some("host") => return Ok(Some(host.to_owned())),
                Machine::Name(host) => return Ok(Some(authority(host, address.port()))),
                Machine::Address(host) if host.is_loopback() && address.ip().is_loopback() => {}
                Machine::Address(host) => address.set_ip(host),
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
                let name = name_of(self.view, self.request, &slot);
                all.extend(inside(group, port).or(published).map(|port| format!("{name}:{port}")));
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
        if ours != Machine::LOCAL && peer.spec.shape.image.is_some() {
            let message = format!("the node shares no declared network with {what}; {advice}");
            return Err(failure(FailureClass::Invalid, &message));
        }
        Ok(match ours {
            Machine::Address(address) if address.is_loopback() => host,
            Machine::Address(address) => address.to_string(),
            Machine::Name(name) => name.to_owned(),
        })
    }

    fn host(&self, what: &str, advice: &str) -> Host {
        self.host.clone().map_err(|why| {
            let advice = if why.class == FailureClass::Invalid { advice } else { "retrying" };
            failure(why.class, &format!("the node cannot reach {what}: {}; {advice}", why.message))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use executor_testing::{FENCE, RUN, request_with, spec, words};
    use reconciler_core::fixture::{self, Catalogue};
    use reconciler_model::{
        desired::{ClusterShape, NetworkAttachment, Policy, PortSpec, ResourceSpec, ServiceSpec},
        id::Generation,
        observed::ProviderMetadata,
        resource::ResourceRecord,
    };

    use super::*;

    const LOCAL: Host = Ok(Machine::LOCAL);
    const GATEWAY: Host = Ok(Machine::Address(IpAddr::V4(Ipv4Addr::new(172, 17, 0, 1))));
    const NAMED: Host = Ok(Machine::Name("outside"));

    fn process() -> NodeSpec {
        let mut spec = spec();
        spec.boot.ports = words(&["sql", "admin"]);
        spec
    }

    /// A container on the network `back`, which listens on port 5432 inside.
    fn container() -> NodeSpec {
        let (mut spec, mut port) = (process(), PortSpec::default());
        (spec.shape.image, port.port) = (Some("db:1".to_owned()), Some(5_432));
        spec.with_ports(&[("sql".to_owned(), port)])
            .with_network_attachments(&[NetworkAttachment::new("back".parse().unwrap())])
    }

    /// A run whose group `db` has two slots with `spec`. The first ones have nodes on `hosts`. The
    /// service `db` has the entries `service`.
    fn view(spec: NodeSpec, hosts: &[&str], service: &[(&str, &str)]) -> View {
        let mut catalogue = Catalogue::default();
        catalogue.insert("db", spec.clone(), Policy::default());
        let node = |(index, host)| {
            let ports = format!(r#"{{"admin":"900{index}","sql":"800{index}"}}"#);
            format!("db-{index} #1 db endpoint-known lease=l-{index} host={host} ports={ports}")
        };
        let nodes: Vec<_> = hosts.iter().enumerate().map(node).collect();
        let observed =
            fixture::parse(&format!("run {RUN}\n{}", nodes.join("\n")), &catalogue).unwrap();

        let declared =
            ResourceSpec::Service(ServiceSpec::new("db".parse().unwrap(), "sql".to_owned()));
        let mut record =
            ResourceRecord::new(ResourceId::service("db".parse().unwrap()), Arc::new(declared));
        let entries = service.iter().map(|&(key, value)| (key.to_owned(), value.to_owned()));
        record.handle = ProviderMetadata::new(entries.collect());
        let group = RunNodeGroupSpec::new("db".parse().unwrap(), 2, spec, Policy::default());
        let desired = ClusterShape::new("demo".parse().unwrap(), RUN, Generation::new(1), [group]);
        View {
            version: (FENCE, 0),
            observed: observed.with_resources([record]),
            desired: Arc::new(desired.unwrap()),
            hidden: [].into(),
        }
    }

    fn service_at(address: &str) -> View {
        view(process(), &[], &[("location", address)])
    }

    fn web(spec: NodeSpec) -> NodeRequest {
        request_with(&"web-0".parse().unwrap(), spec)
    }

    fn fill(view: &View, from: NodeSpec, host: &Host, text: &str) -> Result<String, EffectFailure> {
        let mut text = text.to_owned();
        Addresses { view, request: &web(from), host, tunnel: None }.fill(&mut text).map(|()| text)
    }

    #[test]
    fn a_service_on_this_machine_is_reached_where_the_node_sees_the_machine() {
        let text = "{service:db} {service:db.host} {service:db.port}";
        for (listen, host, expected) in [
            ("127.0.0.1:7000", LOCAL, "127.0.0.1:7000 127.0.0.1 7000"),
            ("0.0.0.0:7000", LOCAL, "127.0.0.1:7000 127.0.0.1 7000"),
            ("[::1]:7000", LOCAL, "[::1]:7000 ::1 7000"),
            ("127.0.0.1:7000", GATEWAY, "172.17.0.1:7000 172.17.0.1 7000"),
            ("127.0.0.1:7000", NAMED, "outside:7000 outside 7000"),
            ("192.0.2.1:7000", NAMED, "192.0.2.1:7000 192.0.2.1 7000"),
            ("192.0.2.1:7000", GATEWAY, "192.0.2.1:7000 192.0.2.1 7000"),
        ] {
            assert_eq!(fill(&service_at(listen), spec(), &host, text).unwrap(), expected);
        }
    }

    #[test]
    fn other_placeholders_and_unknown_names_stay_as_written() {
        let text = "{port} {{service:db}} {service:other} {nodes:other}";
        assert_eq!(fill(&service_at("127.0.0.1:7000"), spec(), &LOCAL, text).unwrap(), text);
    }

    #[test]
    fn a_service_without_an_address_or_out_of_reach_fails_the_node() {
        let user =
            spec().with_services_used(&[("db".parse().unwrap(), ([127, 0, 0, 1], 0).into())]);
        let pending = fill(&view(process(), &[], &[]), user, &LOCAL, "{service:db}");
        assert_eq!(pending.unwrap_err().class, FailureClass::Unavailable);

        let (view, far) =
            (service_at("127.0.0.1:7000"), Err(failure(FailureClass::Invalid, "it is a pod")));
        let refused = fill(&view, spec(), &far, "{service:db}").unwrap_err();
        assert_eq!(refused.class, FailureClass::Invalid);
        assert!(refused.message.as_str().contains("it is a pod; set `listen` in [service.db]"));
        assert_eq!(fill(&view, spec(), &far, "{service:db.port}").unwrap(), "7000");
    }

    #[test]
    fn only_the_nodes_of_its_provider_use_a_native_service() {
        for (provider, expected) in [("fake", "10.96.0.5:80"), ("other", "127.0.0.1:7000")] {
            let service = [
                ("location", "127.0.0.1:7000"),
                ("native", provider),
                ("native.location", "10.96.0.5:80"),
            ];
            let filled = fill(&view(process(), &[], &service), spec(), &LOCAL, "{service:db}");
            assert_eq!(filled.unwrap(), expected);
        }
    }

    #[test]
    fn nodes_are_listed_by_endpoint_or_on_a_shared_network_by_slot() {
        let processes = view(process(), &["127.0.0.1", "192.0.2.2"], &[]);
        let listed = |host, text| fill(&processes, spec(), host, text).unwrap();
        assert_eq!(listed(&LOCAL, "{nodes:db}"), "127.0.0.1:8000,192.0.2.2:8001");
        assert_eq!(listed(&GATEWAY, "{nodes:db.admin}"), "172.17.0.1:9000,192.0.2.2:9001");
        assert_eq!(listed(&NAMED, "{nodes:db}"), "outside:8000,192.0.2.2:8001");

        let containers = view(container(), &["127.0.0.1"], &[]);
        let neighbours = fill(&containers, container(), &GATEWAY, "{nodes:db}");
        assert_eq!(neighbours.unwrap(), "db-0:5432,db-1:5432");
        let stranger = fill(&containers, spec(), &GATEWAY, "{nodes:db}").unwrap_err();
        assert!(stranger.message.as_str().contains("shares no declared network with db-0"));
    }

    #[test]
    fn only_addresses_of_this_machine_go_through_a_tunnel() {
        let view = view(process(), &["127.0.0.1", "192.0.2.2"], &[("location", "0.0.0.0:7000")]);
        let tunnel = |target: SocketAddr| SocketAddr::new(target.ip(), target.port() + 10_000);
        let addresses =
            Addresses { view: &view, request: &web(spec()), host: &LOCAL, tunnel: Some(&tunnel) };
        let mut text = "{service:db} {nodes:db}".to_owned();
        addresses.fill(&mut text).unwrap();
        assert_eq!(text, "127.0.0.1:17000 127.0.0.1:18000,192.0.2.2:8001");
    }

    #[test]
    fn a_node_waits_for_addresses_that_are_still_coming() {
        let awaits = |view: &View, from: &NodeRequest, is_container| {
            view.awaits_nodes(from, is_container, "db", None)
        };
        let half = view(process(), &["127.0.0.1"], &[]);
        assert!(awaits(&half, &web(spec()), false));
        assert!(!awaits(&view(process(), &["127.0.0.1"; 2], &[]), &web(spec()), false));
        // A container gets its address only once it is created, and names on a network are known.
        assert!(!awaits(&half, &request_with(&"db-1".parse().unwrap(), process()), true));
        assert!(!awaits(&view(container(), &[], &[]), &web(container()), true));
    }
}
