//! The key `ports`. A fixed TCP port of a replicated service becomes a `[service]`.

use std::{net::IpAddr, ops::RangeInclusive};

use driver_project::{template::Template, yaml::Node};

use super::project::{Project, Service};
use crate::{
    document::{Table, Value},
    names,
};

/// The most ports that a node can have.
const PORTS_MAX: usize = 64;
/// Compose publishes on every interface, where strangers would reach a database with its development password.
const ADDRESS: &str = "127.0.0.1";
const SYNTAX: &str =
    "invalid port; write `[[ADDRESS:]HOST_PORT:]PORT[/udp]`, with numbers from 1 to 65535";

/// One item of `ports`. The host port and the address may be empty.
#[derive(Clone)]
struct Port {
    name: Option<String>,
    address: Template,
    host: Template,
    target: Template,
    protocol: String,
}

/// Writes `boot.ports`, and returns the tables of the services. A site publishes no port at a fixed address.
pub(super) fn write(project: &Project<'_>, service: &Service<'_>, table: &mut Table) -> Vec<Table> {
    let ports = read(service.node);
    let mut entries: Vec<(String, Value)> = Vec::new();
    let mut services = Vec::new();
    for (item, mut port) in ports.iter().cloned() {
        let name =
            names::unused(&port.name(), |name| entries.iter().any(|(known, _)| known == name));
        if project.target.site.is_some() {
            entries.push((name, Value::scalar(port.inner())));
            continue;
        }
        if let Some(Ok(number)) = port.host.as_literal().map(str::parse) {
            port.host = project.variables.offer(&names::port_variable(number));
        }

        let is_shared = service.is_replicated && port.host != Template::default();
        if is_shared && port.protocol == "tcp" {
            let further = names::valid(&format!("{}-{name}", service.group));
            let is_group = |own: &str| project.services.iter().any(|other| other.group == own);
            let further = names::unused(&further, is_group);
            let is_first = services.is_empty();
            let listener = Table::new("service", if is_first { &service.group } else { &further })
                .with("group", (!is_first).then_some(&service.group))
                .with("port", (ports.len() > 1).then_some(&name))
                .with("listen", format!("{}:{}", port.address(), port.host.written()));
            services.push(listener);
            entries.push((name, Value::scalar(port.inner())));
            continue;
        }

        if is_shared {
            item.note("the host port is not imported: replicas cannot share a UDP port, so each gets a free one");
        }
        let is_free = is_shared || port.host == Template::default();
        let host = if is_free { "auto".to_owned() } else { port.host.written() };
        entries.push((name, format!("{}:{host}:{}", port.address(), port.inner()).into()));
    }
    table.set("boot.ports", Value::table(entries));
    services
}

/// The single ports of a service, each with the item that declares it.
fn read(service: &Node) -> Vec<(&Node, Port)> {
    let mut ports: Vec<(&Node, Port)> = Vec::new();
    let mode = service.fixed_of("network_mode");
    if let ("host" | "none", Some(list)) = (mode.as_str(), service.get("ports")) {
        list.skip("no port can be published with this `network_mode`");
        return ports;
    }

    for item in service.items_of("ports") {
        let port = if item.is_map() { Some(long(item)) } else { short(item) };
        let room = PORTS_MAX - ports.len();
        for port in port.and_then(|port| expand(port, item, room)).unwrap_or_default() {
            match ports.iter_mut().find(|(_, known)| known.overlaps(&port)) {
                Some((_, known)) if known.address == port.address => {}
                Some((_, known)) => known.address = Template::literal("*"),
                None => ports.push((item, port)),
            }
        }
    }
    ports
}

impl Port {
    /// True for the same port twice, or for one each on all IPv4 and on all IPv6 addresses.
    fn overlaps(&self, other: &Self) -> bool {
        let is_everywhere = |port: &Self| {
            port.address == Template::default()
                || matches!(&*port.address(), "*" | "0.0.0.0" | "[::]")
        };
        (&self.host, &self.target, &self.protocol) == (&other.host, &other.target, &other.protocol)
            && (self.address == other.address || (is_everywhere(self) && is_everywhere(other)))
    }

    fn name(&self) -> String {
        let known = match (self.target.value().as_str(), self.protocol.as_str()) {
            ("80", "tcp") => "http".to_owned(),
            ("443", "tcp") => "https".to_owned(),
            (number, protocol) => format!("{protocol}{number}"),
        };
        names::valid(self.name.as_ref().unwrap_or(&known))
    }

    /// The address that Compose names, or else the loopback.
    fn address(&self) -> String {
        let mut address = self.address.clone();
        address.default_to(|_| ADDRESS.to_owned());
        match address.written() {
            text if text.is_empty() => ADDRESS.to_owned(),
            text if address.value().contains(':') && !address.value().starts_with('[') => {
                format!("[{text}]")
            }
            text => text,
        }
    }

    /// The port in the container, with its protocol.
    fn inner(&self) -> String {
        self.target.written() + if self.protocol == "udp" { "/udp" } else { "" }
    }
}

fn short(item: &Node) -> Option<Port> {
    let is_address = |value: &str| value.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let text = item.setting()?;
    let text =
        item.fill_some(&text, |it| it.value().contains([':', '/']) && !is_address(&it.value()));

    let parts = text.split('/');
    let protocol = parts.get(1).map_or("tcp".to_owned(), |protocol| item.fill(protocol));
    let mut fields = parts.first()?.split(':');
    let target = fields.pop().unwrap_or_default();
    let host = fields.pop().unwrap_or_default();
    // An IPv6 address may come without brackets.
    let address = match fields.as_slice() {
        [address] => address.clone(),
        all => Template::literal(all.iter().map(Template::value).collect::<Vec<_>>().join(":")),
    };
    Some(Port { name: None, address, host, target, protocol })
}

fn long(item: &Node) -> Port {
    // Outside a swarm, both modes publish the port on the host.
    item.fixed_of("mode");
    Port {
        name: item.get("name").map(Node::fixed),
        address: item.get("host_ip").map(Node::template).unwrap_or_default(),
        host: item.get("published").map(Node::template).unwrap_or_default(),
        target: item.require("target").template(),
        protocol: item.get("protocol").map_or("tcp".to_owned(), Node::fixed),
    }
}

/// Checks a port, and turns a range into at most `room` single ports.
fn expand(mut port: Port, item: &Node, room: usize) -> Option<Vec<Port>> {
    port.protocol.make_ascii_lowercase();
    if !matches!(port.protocol.as_str(), "tcp" | "udp") {
        item.skip("only TCP and UDP ports can be published");
        return None;
    }
    if [&port.target, &port.host].iter().any(|text| text.is_mandatory() && text.value().is_empty())
    {
        return (room > 0).then(|| vec![port]);
    }
    let target = port.target.value();
    if let (Some(variable), "") = (port.target.variables().first(), target.as_str()) {
        item.skip(format!("{} is empty; set it and import again", variable.name));
        return None;
    }

    let targets = range(&target, item)?;
    if targets.len() > room {
        item.skip(format!(
            "a node has at most {PORTS_MAX} ports; for more, set `boot.networks = [\"host\"]`"
        ));
        return None;
    }
    if let Some(name) = port.host.default_to(|_| target.clone()) {
        item.note(format!("{name} is empty, so the container's port is now its default"));
    }
    if port.host.value() == "0" {
        item.fill(&std::mem::take(&mut port.host));
    }
    let host = port.host.value();
    let mut hosts = if host.is_empty() { None } else { range(&host, item) };
    if !host.contains('-') && !target.contains('-') {
        return Some(vec![port]);
    }

    // A range cannot stay a variable.
    item.fill(&port.host);
    item.fill(&port.target);
    if hosts.take_if(|hosts| hosts.len() != targets.len()).is_some() {
        if targets.len() > 1 {
            item.fail("the two port ranges differ in length");
        }
        item.note("the host range is not imported: each node gets a free port, which `levelhead status` shows");
    }
    let number = |port: u16| Template::literal(port.to_string());
    let single = |target| {
        let host = hosts.as_mut().and_then(Iterator::next).map(number).unwrap_or_default();
        Port { host, target: number(target), ..port.clone() }
    };
    Some(targets.map(single).collect())
}

fn range(text: &str, item: &Node) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.trim().parse(), last.trim().parse()) {
        (Ok(first @ 1..), Ok(last)) if first <= last => return Some(first..=last),
        _ => item.fail(SYNTAX),
    }
    None
}
