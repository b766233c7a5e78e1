//! The key `ports`. A fixed TCP port of a replicated service becomes a `[service]`.

use std::ops::RangeInclusive;

use driver_project::{outcome::Result, template::Template, yaml::Node};

use super::project::{Project, Service};
use crate::{
    document::{Table, Value},
    names,
    variables::{Variables, resolved},
};

/// The most ports that a node can have.
const PORTS_MAX: usize = 64;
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

/// Writes `boot.ports`, and returns the tables of the services. With `is_private`, no port is
/// published at a fixed address.
pub(super) fn write(
    project: &Project<'_>,
    service: &Service<'_>,
    is_private: bool,
    table: &mut Table,
) -> Result<Vec<Table>> {
    let mode =
        service.node.get("network_mode").map(|mode| project.variables.fixed(mode)).transpose()?;
    if let (Some("host" | "none"), Some(ports)) = (mode.as_deref(), service.node.get("ports")) {
        ports.skip("no port can be published with this `network_mode`");
        return Ok(Vec::new());
    }
    let mut ports: Vec<(&Node, Port)> = Vec::new();
    for item in service.node.items_of("ports")? {
        let port = if item.is_map() {
            Some(long(item, project.variables)?)
        } else {
            short(item, project.variables)?
        };
        for port in port
            .map(|port| expand(port, item, PORTS_MAX - ports.len()))
            .transpose()?
            .into_iter()
            .flatten()
        {
            match ports.iter_mut().find(|(_, known)| known.overlaps(&port)) {
                Some((_, known)) if known.address == port.address => {}
                Some((_, known)) => known.address = Template::default(),
                None => ports.push((item, port)),
            }
        }
    }
    let (mut entries, mut services): (Vec<(String, Value)>, _) = (Vec::new(), Vec::new());
    for (item, mut port) in ports.iter().cloned() {
        let name = unused(&port.name(), |name| entries.iter().any(|(known, _)| known == name));
        if is_private {
            let protocol = if port.protocol == "udp" { "/udp" } else { "" };
            entries.push((name, Value::scalar(format!("{}{protocol}", port.target.written()))));
            continue;
        }
        if project.target.site.is_none()
            && let Some(Ok(number)) = port.host.as_literal().map(str::parse)
        {
            port.host = project.variables.offer(&names::port_variable(number));
        }
        let is_shared = service.is_replicated && port.host != Template::default();
        if is_shared && port.protocol == "tcp" {
            let is_first = services.is_empty();
            let further = names::valid(&format!("{}-{name}", service.group));
            let own = if is_first { service.group.clone() } else { further };
            let own = unused(&own, |own| {
                !is_first && project.services.iter().any(|other| other.group == own)
            });
            let mut listener = Table::new("service", &own);
            listener.set("group", (!is_first).then(|| Value::text(&service.group)));
            listener.set("port", (ports.len() > 1).then(|| Value::text(&name)));
            listener
                .set("listen", Value::Text(format!("{}:{}", port.address(), port.host.written())));
            services.push(listener);
            entries.push((name, Value::scalar(port.target.written())));
            continue;
        }
        if is_shared {
            item.note("the host port is not imported: replicas cannot share a UDP port, so each gets a free one");
            port.host = Template::default();
        }
        entries.push((name, Value::Text(port.written())));
    }
    table.set("boot.ports", Value::Table(entries));
    Ok(services)
}

/// `name`, with a number if it is taken.
fn unused(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let stem: String = name.chars().take(58).collect();
    let numbered = (2..=u16::MAX).map(|number| format!("{stem}_{number}"));
    [name.to_owned()].into_iter().chain(numbered).find(|name| !is_taken(name)).unwrap_or_default()
}

impl Port {
    /// True for the same port twice, or for one each on all IPv4 and on all IPv6 addresses.
    fn overlaps(&self, other: &Self) -> bool {
        let is_everywhere = |port: &Self| matches!(&*port.address(), "*" | "0.0.0.0" | "[::]");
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

    /// The address, or `*` if the port is published on all interfaces.
    fn address(&self) -> String {
        let mut address = self.address.clone();
        address.default_to(|_| "*".to_owned());
        match address.written() {
            text if text.is_empty() => "*".to_owned(),
            text if address.value().contains(':') && !address.value().starts_with('[') => {
                format!("[{text}]")
            }
            text => text,
        }
    }

    fn written(&self) -> String {
        let host =
            if self.host == Template::default() { "auto".to_owned() } else { self.host.written() };
        let protocol = if self.protocol == "udp" { "/udp" } else { "" };
        format!("{}:{host}:{}{protocol}", self.address(), self.target.written())
    }
}

fn short(item: &Node, variables: &Variables) -> Result<Option<Port>> {
    let Some(text) = variables.setting(Some(item))? else { return Ok(None) };
    let is_address =
        |value: &str| value.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok();
    let text =
        resolved(&text, item, |it| it.value().contains([':', '/']) && !is_address(&it.value()));
    let mut parts = text.split('/').into_iter();
    let mut fields = parts.next().unwrap_or_default().split(':');
    let protocol =
        parts.next().map_or_else(|| "tcp".to_owned(), |it| resolved(&it, item, |_| true).value());
    let (target, host) = (fields.pop().unwrap_or_default(), fields.pop().unwrap_or_default());
    // An IPv6 address may come without brackets.
    let address = match fields.as_slice() {
        [address] => address.clone(),
        all => Template::literal(all.iter().map(Template::value).collect::<Vec<_>>().join(":")),
    };
    Ok(Some(Port { name: None, address, host, target, protocol }))
}

fn long(item: &Node, variables: &Variables) -> Result<Port> {
    let template = |key| item.get(key).map(|node| variables.template(node)).transpose();
    let fixed = |key| item.get(key).map(|node| variables.fixed(node)).transpose();
    // Outside a swarm, both modes publish the port on the host.
    fixed("mode")?;
    Ok(Port {
        name: fixed("name")?,
        address: template("host_ip")?.unwrap_or_default(),
        host: template("published")?.unwrap_or_default(),
        target: variables.template(item.require("target")?)?,
        protocol: fixed("protocol")?.unwrap_or_else(|| "tcp".to_owned()),
    })
}

/// Checks a port, and turns a range into at most `room` single ports.
fn expand(mut port: Port, item: &Node, room: usize) -> Result<Vec<Port>> {
    port.protocol.make_ascii_lowercase();
    if !matches!(port.protocol.as_str(), "tcp" | "udp") {
        item.skip("only TCP and UDP ports can be published");
        return Ok(Vec::new());
    }
    let is_required = |it: &Template| {
        it.variables().iter().any(|it| it.operator.ends_with('?') && it.value().is_empty())
    };
    if is_required(&port.target) || is_required(&port.host) {
        return Ok(vec![port].into_iter().take(room).collect());
    }
    if let Some(variable) =
        port.target.variables().first().filter(|_| port.target.value().is_empty())
    {
        item.skip(format!("{} is empty; set it and import again", variable.name));
        return Ok(Vec::new());
    }
    let targets = range(&port.target.value()).ok_or_else(|| item.error(SYNTAX))?;
    let target = port.target.value();
    if let Some(name) = port.host.default_to(|_| target) {
        item.note(format!("{name} is empty, so the container's port is now its default"));
    }
    if port.host.value() == "0" {
        port.host = resolved(&port.host, item, |_| true).edit(|_| String::new());
    }
    let hosts = Some(port.host.value()).filter(|host| !host.is_empty());
    let mut hosts = hosts.map(|host| range(&host).ok_or_else(|| item.error(SYNTAX))).transpose()?;
    if targets.len() > room {
        item.skip(format!(
            "a node has at most {PORTS_MAX} ports; for more, set `boot.networks = [\"host\"]`"
        ));
        return Ok(Vec::new());
    }
    match hosts.as_ref().map(ExactSizeIterator::len) {
        None | Some(1)
            if targets.len() == 1
                && !format!("{}{}", port.host.value(), port.target.value()).contains('-') =>
        {
            return Ok(vec![port]);
        }
        Some(count) if count > 1 && targets.len() == 1 => {
            item.note("the host range is not imported: each node gets a free port, which `levelhead status` shows");
            hosts = None;
        }
        Some(count) if count != targets.len() => {
            return Err(item.error("the two port ranges differ in length"));
        }
        Some(_) | None => {}
    }
    resolved(&port.host, item, |_| true);
    resolved(&port.target, item, |_| true);
    let number = |port: u16| Template::literal(port.to_string());
    let single = |target| Port {
        host: hosts.as_mut().and_then(Iterator::next).map(number).unwrap_or_default(),
        target: number(target),
        ..port.clone()
    };
    Ok(targets.map(single).collect())
}

fn range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let range = first.trim().parse().ok()?..=last.trim().parse().ok()?;
    (!range.is_empty() && !range.contains(&0)).then_some(range)
}
