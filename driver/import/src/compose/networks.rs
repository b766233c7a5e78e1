//! The keys `networks` and `network_mode`, the names by which peers reach a service, and the
//! top-level `networks`.

use std::collections::{BTreeMap, BTreeSet};

use driver_project::{
    outcome::{Rank, Result},
    template::Template,
    yaml::Node,
};

use super::{
    container,
    project::{Project, Service},
};
use crate::{
    document::{Table, Value},
    names,
    site::Site,
    variables::{PROJECT_NAME, Variables},
};

const DEFAULT: &str = "default";
/// The engine's own networks, whose names are reserved.
const MODES: [&str; 3] = ["host", "none", "bridge"];

pub(super) struct Networks<'a> {
    project: &'a Project<'a>,
    names: BTreeMap<&'a str, String>,
    /// The aliases that other services' `links` give a group.
    linked: BTreeMap<&'a str, BTreeSet<String>>,
    used: BTreeSet<String>,
}

impl<'a> Networks<'a> {
    pub(super) fn new(project: &'a Project<'a>) -> Result<Self> {
        let keys: Vec<&str> =
            project.root.entries_of("networks")?.iter().map(|entry| entry.key.as_str()).collect();
        let mut linked: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        for service in &project.services {
            for item in service.node.items_of("links")? {
                let text = project.variables.fixed(item)?;
                let (name, alias) = text.split_once(':').unwrap_or((&text, &text));
                let other = project.service(name, item)?;
                linked.entry(&other.group).or_default().insert(Template::literal(alias).written());
            }
        }
        Ok(Self { project, names: names::assign(&keys, &MODES), linked, used: BTreeSet::new() })
    }

    /// Writes `boot.networks`.
    pub(super) fn attach(&mut self, service: &Service<'_>, table: &mut Table) -> Result<()> {
        let (node, variables) = (service.node, self.project.variables);
        let entries = node.entries_of("networks")?;
        if let Some(mode) = self.mode(node, entries)? {
            if let Some(name) = node.get("container_name") {
                name.skip("Levelhead names its containers, and this network has no aliases");
            }
            if self.linked.contains_key(service.group.as_str()) {
                node.note(
                    "`links` to this service do not resolve, because its network has no aliases",
                );
            }
            table.set_list("boot.networks", vec![Value::Text(mode)]);
            return Ok(());
        }
        let mut aliases = self.linked.get(service.group.as_str()).cloned().unwrap_or_default();
        if node.key.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c)) {
            aliases.insert(node.key.clone());
        }
        if let Some(name) = node.get("container_name")
            && let Some(alias) = variables.setting(Some(name))?
        {
            aliases.insert(alias.written());
            name.note_as(
                Rank::Harmless,
                "peers still reach the container by this name, but `docker` shows another",
            );
        }
        aliases.remove(&service.group);
        let mut attached = Vec::new();
        for entry in entries {
            entry.entries()?;
            let key = container::key(entry, variables)?;
            if key != DEFAULT {
                self.project.declared("networks", &key, entry)?;
            }
            let mut aliases = aliases.clone();
            for alias in entry.items_of("aliases")? {
                aliases.extend(variables.setting(Some(alias))?.map(|alias| alias.written()));
            }
            attached.push(self.attachment(
                key,
                aliases,
                variables.setting(entry.get("ipv4_address"))?,
            ));
        }
        if entries.is_empty() {
            attached.push(self.attachment(DEFAULT.to_owned(), aliases, None));
        }
        if attached != [Value::text(DEFAULT)] {
            table.set_list("boot.networks", attached);
        }
        Ok(())
    }

    /// The engine's own network that the service uses, if any.
    fn mode(&self, service: &Node, entries: &[Node]) -> Result<Option<String>> {
        let variables = self.project.variables;
        if let Some(node) = service.get("network_mode").or_else(|| service.get("net")) {
            let mode = variables.fixed(node)?;
            if MODES.contains(&mode.as_str()) {
                return Ok(Some(mode));
            }
            if let Some(owner) = network_owner(self.project, service)? {
                let message =
                    format!("it is restarted whenever {} is, to join the new network", owner.group);
                node.note_as(Rank::Harmless, message);
                return Ok(Some(format!("group:{}", owner.group)));
            }
            if mode.contains(':') {
                node.skip("only the network of a service in this file can be shared; this container gets its own");
            } else if !matches!(mode.as_str(), "" | DEFAULT) {
                node.skip(
                    "declare the network with `external = true`, and list it in `boot.networks`",
                );
            }
        }
        // Compose files reach these networks by declaring them external.
        let [entry] = entries else { return Ok(None) };
        let Some(network) = self.declared(&entry.key).filter(|it| it.peek("external").is_some())
        else {
            return Ok(None);
        };
        let name = network.peek("name").or_else(|| network.peek("external")?.peek("name"));
        let name = name.map_or(Ok(network.key.as_str()), Node::text)?;
        Ok(MODES.contains(&name).then(|| {
            network.accept();
            entry.accept();
            name.to_owned()
        }))
    }

    fn attachment(
        &mut self,
        key: String,
        aliases: BTreeSet<String>,
        address: Option<Template>,
    ) -> Value {
        let name = Value::Text(self.names.get(key.as_str()).unwrap_or(&key).clone());
        self.used.insert(key);
        if aliases.is_empty() && address.is_none() {
            return name;
        }
        let aliases = (!aliases.is_empty())
            .then(|| Value::List(aliases.into_iter().map(Value::Text).collect()));
        Value::fields([
            ("name", Some(name)),
            ("aliases", aliases),
            ("address", address.map(|it| Value::Text(it.written()))),
        ])
    }

    fn declared(&self, key: &str) -> Option<&'a Node> {
        self.project.root.peek("networks")?.peek(key)
    }

    /// The `[network]` tables of the declared networks in use.
    pub(super) fn tables(&self) -> Result<Vec<Table>> {
        let (variables, mut tables) = (self.project.variables, Vec::new());
        for (key, name) in self.names.iter().filter(|(key, _)| self.used.contains(**key)) {
            let Some(network) = self.declared(key) else { continue };
            let mut table = Table::new("network", name);
            if !identity(self.project, network, name, false, &mut table)? {
                settings(variables, network, &mut table)?;
            }
            tables.push(table);
        }
        Ok(tables)
    }
}

/// The service that owns the network which `service` shares, directly or through others.
pub(super) fn network_owner<'a>(
    project: &'a Project<'a>,
    service: &Node,
) -> Result<Option<&'a Service<'a>>> {
    let (mut owner, mut node) = (None, service);
    for _ in &project.services {
        let Some(place) = node.get("network_mode").or_else(|| node.get("net")) else { break };
        let next = match project.variables.fixed(place)?.split_once(':') {
            Some(("service", name)) => Some(project.service(name, place)?),
            Some(("container", name)) => project.services.iter().find(|other| {
                let own = other.node.peek("container_name");
                own.is_some_and(|own| {
                    project.variables.template(own).is_ok_and(|own| own.value() == name)
                })
            }),
            Some(_) | None => None,
        };
        let Some(next) = next else { break };
        (owner, node) = (Some(next), next.node);
    }
    Ok(owner)
}

/// Writes `external` and `name` of a volume or network. Returns true if it is external.
///
/// The name that Compose gave it is written for a volume that may exist, or if its key has changed.
pub(super) fn identity(
    project: &Project<'_>,
    declared: &Node,
    new_name: &str,
    is_volume: bool,
    table: &mut Table,
) -> Result<bool> {
    let variables = project.variables;
    declared.entries()?;
    if declared.key != new_name {
        declared.note_as(Rank::Harmless, format!("renamed to `{new_name}`"));
    }
    let external = declared.get("external");
    let legacy = external.filter(|external| external.is_map());
    let is_external = legacy.is_some() || variables.flag(external)? == Some(true);
    let name =
        variables.setting(legacy.and_then(|it| it.get("name")).or_else(|| declared.get("name")))?;
    let mut name = name.or_else(|| is_external.then(|| Template::literal(&declared.key)));
    let usual = format!("{}_{}", project.name, declared.key);
    if is_volume && !is_external && project.target.site.is_none() {
        name = local_volume_name(
            project,
            declared,
            name.filter(|name| name.as_literal() != Some(&usual)),
        );
    } else if name.is_none() && is_volume && project.target.site.is_some_and(Site::has_hosts) {
        // With a name, every run on the host would ask for the same volume.
        declared.note(format!("it starts empty; to take over from Compose on that server, stop Compose, and set `external = true` and `name = \"{usual}\"`"));
    } else if name.is_none() && (is_volume || declared.key != new_name) && !project.name.is_empty()
    {
        name = Some(Template::literal(usual));
    }
    table.set("external", is_external.then_some(Value::Flag(true)));
    table.set("name", name.map(|name| Value::Text(name.written())));
    Ok(is_external)
}

/// Every checkout would get the same volume from a name, so one is written only if the input has it,
/// or if there is data to adopt.
fn local_volume_name(
    project: &Project<'_>,
    volume: &Node,
    written: Option<Template>,
) -> Option<Template> {
    if let Some(name) = written {
        if name.as_literal().is_some() {
            volume.note(
                "only one checkout can have a volume of this `name`; without it, each gets its own",
            );
        }
        return Some(name);
    }
    let usual = format!("{}_{}", project.name, volume.key);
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

fn settings(variables: &Variables, network: &Node, table: &mut Table) -> Result<()> {
    let text = |node| -> Result<_> {
        Ok(variables.setting(node)?.map(|text| Value::Text(text.written())))
    };
    table.set(
        "internal",
        variables.flag(network.get("internal"))?.filter(|on| *on).map(Value::Flag),
    );
    match network.get("driver") {
        Some(driver) if driver.text()? == "overlay" => {
            driver.skip("a run is on one engine, so the network is a bridge");
        }
        driver => {
            table.set("driver", text(driver)?.filter(|driver| *driver != Value::text("bridge")));
        }
    }
    let Some(ipam) = network.section(&["ipam"])? else { return Ok(()) };
    if let Some(driver) = ipam.get("driver").filter(|driver| driver.text() != Ok(DEFAULT)) {
        driver.skip("create the network with `docker`, then declare it with `external = true` and its `name`");
    }
    let mut has_subnet = false;
    for pool in ipam.items_of("config")? {
        pool.entries()?;
        let subnet = variables.setting(pool.get("subnet"))?;
        match subnet.filter(|subnet| !has_subnet && !subnet.value().contains(':')) {
            Some(subnet) => {
                has_subnet = true;
                table.set("subnet", Value::Text(subnet.written()));
                table.set("gateway", text(pool.get("gateway"))?);
            }
            None => pool.skip("a network has one IPv4 subnet; for more, create it with `docker` and declare it with `external = true`"),
        }
    }
    Ok(())
}
