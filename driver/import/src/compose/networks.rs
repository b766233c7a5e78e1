//! The keys `networks` and `network_mode`, the names by which peers reach a service, and the
//! top-level `networks`.

use std::collections::{BTreeMap, BTreeSet};

use driver_project::{
    outcome::Rank,
    template::Template,
    yaml::{Content, Node, PROJECT_NAME},
};

use super::project::{Project, Service};
use crate::{
    document::{Table, Value},
    names,
};

const DEFAULT: &str = "default";
/// The engine's own networks, whose names are reserved.
const MODES: [&str; 3] = ["host", "none", "bridge"];

pub(super) struct Networks<'a> {
    project: &'a Project<'a>,
    names: BTreeMap<String, String>,
    /// The aliases that other services' `links` give a group.
    linked: BTreeMap<&'a str, BTreeSet<String>>,
    used: BTreeSet<String>,
}

impl<'a> Networks<'a> {
    pub(super) fn new(project: &'a Project<'a>) -> Self {
        let mut linked: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        for item in project.services.iter().flat_map(|service| service.node.items_of("links")) {
            let text = item.fixed();
            let (name, alias) = text.split_once(':').unwrap_or((&text, &text));
            if let Some(other) = project.service(name, item) {
                linked.entry(&other.group).or_default().insert(Template::literal(alias).written());
            }
        }
        let keys = project.root.entries_of("networks").iter().map(|entry| &entry.key);
        Self { project, names: names::assign(keys, &MODES), linked, used: BTreeSet::new() }
    }

    /// The items of `boot.networks`.
    pub(super) fn attach(&mut self, service: &Service<'_>) -> Vec<Value> {
        let node = service.node;
        let entries = node.entries_of("networks");
        let mut aliases = self.linked.remove(service.group.as_str()).unwrap_or_default();
        if let Some(mode) = self.mode(node).or_else(|| self.external_mode(entries)) {
            return vec![mode.into()];
        }

        if node.key.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c)) {
            aliases.insert(node.key.clone());
        }
        aliases.extend(node.setting_of("container_name").map(|alias| alias.written()));
        aliases.remove(&service.group);

        let usual = [node.sibling(DEFAULT, Content::Null)];
        let entries = if entries.is_empty() { &usual } else { entries };
        let attached: Vec<_> =
            entries.iter().map(|entry| self.attachment(entry, aliases.clone())).collect();
        if attached == [DEFAULT.into()] { Vec::new() } else { attached }
    }

    /// The network that `network_mode` names, if it can be carried over.
    fn mode(&self, service: &Node) -> Option<String> {
        let node = service.get("network_mode").or_else(|| service.get("net"))?;
        let mode = node.fixed();
        if MODES.contains(&mode.as_str()) {
            return Some(mode);
        }
        if let Some(Service { group, .. }) = network_owner(self.project, service) {
            return Some(format!("group:{group}"));
        }

        if mode.contains(':') {
            node.skip("only the network of a service in this file can be shared; this container gets its own");
        } else if !matches!(mode.as_str(), "" | DEFAULT) {
            node.skip("declare the network with `external = true`, and list it in `boot.networks`");
        }
        None
    }

    /// Compose files also reach the engine's own networks by declaring them external.
    fn external_mode(&self, entries: &[Node]) -> Option<String> {
        let [entry] = entries else { return None };
        let network = self.project.root.peek_at(&["networks", &entry.key])?;
        let name = network.peek("name").or(network.peek("external")?.peek("name"));
        let name = name.map_or(network.key.as_str(), Node::text);
        MODES.contains(&name).then(|| {
            network.accept();
            entry.accept();
            name.to_owned()
        })
    }

    fn attachment(&mut self, entry: &Node, mut aliases: BTreeSet<String>) -> Value {
        let key = entry.as_map().fixed_key();
        if key != DEFAULT {
            self.project.declared("networks", &key, entry);
        }
        self.used.insert(key.clone());

        let own = entry.items_of("aliases").iter().filter_map(Node::setting);
        aliases.extend(own.map(|alias| alias.written()));
        Value::with("name", self.names.get(&key).unwrap_or(&key))
            .and("aliases", Value::list(aliases))
            .and("address", entry.setting_of("ipv4_address"))
            .or_only_entry()
    }

    /// The `[network]` tables of the declared networks in use.
    pub(super) fn tables(&self) -> Vec<Table> {
        let mut tables = Vec::new();
        for (key, name) in self.names.iter().filter(|(key, _)| self.used.contains(*key)) {
            let Some(network) = self.project.root.peek_at(&["networks", key]) else { continue };
            let mut table = Table::new("network", name);
            if !write_external(network, name, &mut table) {
                // Compose's name for it is the default, unless its key has changed.
                let usual = Template::literal(format!("{}_{key}", self.project.name));
                let is_renamed = key != name && !self.project.name.is_empty();
                table.set("name", network.setting_of("name").or(is_renamed.then_some(usual)));
                settings(network, &mut table);
            }
            tables.push(table);
        }
        tables
    }
}

/// The service that owns the network which `service` shares, directly or through others.
pub(super) fn network_owner<'a>(
    project: &'a Project<'a>,
    service: &Node,
) -> Option<&'a Service<'a>> {
    let next = |node: &Node| {
        let place = node.get("network_mode").or_else(|| node.get("net"))?;
        let mut all = project.services.iter();
        match place.fixed().split_once(':')? {
            ("service", name) => project.service(name, place),
            ("container", name) => {
                all.find(|other| other.node.value_at(&["container_name"]) == name)
            }
            _ => None,
        }
    };
    let chain = std::iter::successors(next(service), |owner| next(owner.node));
    chain.take(project.services.len()).last()
}

/// Writes `external` and `name`, and returns true, if the volume or network is external.
pub(super) fn write_external(declared: &Node, new_name: &str, table: &mut Table) -> bool {
    if declared.as_map().key != new_name {
        declared.note_as(Rank::Harmless, format!("renamed to `{new_name}`"));
    }
    let legacy = declared.get("external").filter(|external| external.is_map());
    if legacy.is_none() && declared.flag_of("external") != Some(true) {
        return false;
    }

    let name =
        legacy.and_then(|old| old.setting_of("name")).or_else(|| declared.setting_of("name"));
    table.set("external", true);
    table.set("name", name.unwrap_or(Template::literal(&declared.key)));
    true
}

/// Every checkout would get the same volume from a name, so one is written only if the input has it,
/// or if there is data to adopt.
pub(super) fn volume_name(project: &Project<'_>, volume: &Node) -> Option<Template> {
    let written = volume.setting_of("name");
    let usual = format!("{}_{}", project.name, volume.key);
    match project.target.site {
        Some(_) if written.is_some() => return written,
        Some(site) if site.has_hosts() => {
            volume.note(format!("it starts empty; to take over from Compose on that server, stop Compose, and set `external = true` and `name = \"{usual}\"`"));
            return None;
        }
        Some(_) => return (!project.name.is_empty()).then(|| Template::literal(usual)),
        None => {}
    }

    if let Some(name) = written.filter(|name| name.as_literal() != Some(&usual)) {
        return Some(name);
    }
    if let Some(own) = (project.target.separate_volume)(&usual) {
        return Some(Template::literal(&own));
    }
    if project.name.is_empty() || !(project.target.may_have_volume)(&usual) {
        return None;
    }
    volume.note(format!("keeps the data in {usual}; a second checkout gets its own volume with another {PROJECT_NAME}"));
    let key = Template::literal(&volume.key).written();
    Some(project.variables.offer(&format!("${{{PROJECT_NAME}:-{}}}_{key}", project.name)))
}

fn settings(network: &Node, table: &mut Table) {
    table.set("internal", network.flag_of("internal").filter(|on| *on));
    let driver = network.setting_of("driver");
    if network.text_at(&["driver"]) == "overlay" {
        network.require("driver").skip("a run is on one engine, so the network is a bridge");
    } else {
        table.set("driver", driver.filter(|name| name.as_literal() != Some("bridge")));
    }

    let Some(ipam) = network.get("ipam").map(Node::as_map) else { return };
    ipam.accept_default("driver", DEFAULT);
    let mut has_subnet = false;
    for pool in ipam.items_of("config") {
        let subnet = pool.as_map().setting_of("subnet");
        if has_subnet || subnet.as_ref().is_none_or(|subnet| subnet.value().contains(':')) {
            pool.skip("a network has one IPv4 subnet; for more, create it with `docker` and declare it with `external = true`");
        } else {
            has_subnet = true;
            table.set("subnet", subnet);
            table.set("gateway", pool.setting_of("gateway"));
        }
    }
}
