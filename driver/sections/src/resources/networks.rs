//! The `[network.NAME]` tables, `boot.networks`, and the default network of each provider.

use std::{collections::BTreeMap, net::IpAddr, ops::Range};

use driver_syntax::{
    diagnostics::{diagnostic::Report, suggest::nearest},
    keys,
    parse::{reader::Section, version::FileVersion},
};
use reconciler_core::{
    desired::{ContainerSettings, NetworkAttachment, NetworkSpec, NodeSpec, ResourceSpec},
    id::{GroupId, ProviderName, ResourceName},
};

use super::{network_reach, read::Declarations};
use crate::{
    container::values::{self, Format, Value, report},
    parsed_group::ParsedGroup,
    provider,
};

const DEFAULT: &str = "default";
/// The engine's own networks, which a group joins without declaring them.
const MODES: [&str; 3] = ["host", "none", "bridge"];
/// An engine has addresses for about 30 networks unless it is configured for more.
const NETWORKS_MAX: usize = 256;

const NAME: Format =
    Format { parse: values::name, expected: "letters, digits, dots, hyphens and underscores" };
const DRIVER: Format = Format { parse: |text| Some(text.into()), expected: "a driver's name" };
const SUBNET: Format = Format {
    parse: |text| subnet(text).map(|_| text.into()),
    expected: "CIDR notation, such as \"172.28.0.0/24\"",
};

/// A network, and whether its provider is settled by its table or by a group that joins it.
struct Network {
    spec: NetworkSpec,
    is_bound: bool,
}

struct Networks<'a, 'd> {
    file: &'a Declarations<'a, 'd>,
    all: BTreeMap<ResourceName, Network>,
}

/// Reads the networks, and attaches each group to those that it joins.
pub(super) fn read<'d>(
    file: &Declarations<'_, 'd>,
    groups: &mut [ParsedGroup<'d>],
    out: &mut Report,
) -> Vec<(ResourceName, ResourceSpec)> {
    let mut networks = Networks { file, all: declared(file, out) };
    let has_containers = |it: &&mut ParsedGroup<'d>| file.providers.is_container(&it.group.spec);
    for group in groups.iter_mut().filter(has_containers) {
        let joined = networks.attach(group, out);
        let is_internal = |name| networks.all.get(name).is_some_and(|it| it.spec.internal);
        if !joined.is_empty() && joined.iter().all(|one| is_internal(&one.name)) {
            network_reach::check(file.root, group, out);
        }
        group.edit_spec(|spec| spec.with_network_attachments(&joined));
    }
    let is_used = |name: &ResourceName| {
        let mut joined = groups.iter().flat_map(|it| it.group.spec.network_attachments());
        joined.any(|one| one.name == *name)
    };
    let mut providers = groups.iter().map(|it| &it.group.spec.provider);
    let first = providers.find(|name| has_networks(file, name));
    let all =
        networks.all.into_iter().filter(|(name, _)| name.as_str() != DEFAULT || is_used(name));
    let declare = |(name, mut network): (ResourceName, Network)| {
        // A network that no group joins goes where the containers are.
        if let Some(provider) = first {
            network.bind(provider);
        }
        (name, ResourceSpec::Network(network.spec))
    };
    all.map(declare).collect()
}

/// A network belongs to one engine, so a provider with hosts has none.
fn has_networks(file: &Declarations<'_, '_>, provider: &ProviderName) -> bool {
    file.providers.runs_containers(provider) && !file.providers.runs_on_hosts(provider)
}

fn declared(file: &Declarations<'_, '_>, out: &mut Report) -> BTreeMap<ResourceName, Network> {
    let tables = file.root.sub_free("network", "of networks", out);
    if tables.entries().count() > NETWORKS_MAX {
        let hint = format!("at most {NETWORKS_MAX} are allowed");
        report(tables.span.clone(), "too many networks", &hint, out);
    }
    let mut all = BTreeMap::<ResourceName, Network>::new();
    for (name, value) in tables.entries().take(NETWORKS_MAX) {
        let network = table(file, &Section::open(value, &keys::NETWORK, out), out);
        let same = |other: &&Network| {
            network.as_ref().is_some_and(|it| {
                (&it.spec.name, &it.spec.provider) == (&other.spec.name, &other.spec.provider)
            })
        };
        if all.values().filter(same).any(|other| other.spec.name.is_some() && !other.spec.external)
        {
            let message = "another network has the same `name`";
            report(name.span.clone(), message, "give each its own, or remove `name`", out);
        }
        match name.value.parse::<ResourceName>() {
            Ok(_) if MODES.contains(&name.value) => {
                let message = format!("`{}` is one of the engine's own networks", name.value);
                report(name.span, &message, "remove this table; groups can still join it", out);
            }
            Ok(name) => all.extend(network.map(|network| (name, network))),
            Err(error) => report(name.span, &error.to_string(), error.rule, out),
        }
    }
    all
}

fn table(file: &Declarations<'_, '_>, table: &Section<'_>, out: &mut Report) -> Option<Network> {
    let is_bound = table.raw("provider").is_some();
    let provider = if is_bound {
        provider::chosen(table, file.providers, out)?
    } else {
        provider::CONTAINERS.parse().ok()?
    };
    if let Some(value) = table.raw("provider")
        && file.providers.valid.contains_key(&provider)
        && !has_networks(file, &provider)
    {
        let message = format!("provider `{provider}` has no networks");
        report(value.span(), &message, "choose a provider of kind `docker`", out);
    }
    let mut spec = NetworkSpec::new(provider);
    spec.external = values::flag(table, "external", out) == Some(true);
    spec.internal = values::flag(table, "internal", out) == Some(true);
    spec.name = NAME.one(table, "name", out);
    spec.driver = DRIVER.one(table, "driver", out);
    spec.subnet = SUBNET.one(table, "subnet", out);
    spec.gateway = values::ADDRESS.one(table, "gateway", out);
    let gateway = spec.gateway.as_ref().and_then(|text| text.parse().ok());
    if let Some((gateway, value)) = gateway.zip(table.raw("gateway")) {
        check_in_subnet(gateway, &spec, value.span(), out);
    }
    let keys = ["internal", "driver", "subnet", "gateway"].into_iter().filter(|_| spec.external);
    for (key, value) in keys.filter_map(|key| Some((key, table.raw(key)?))) {
        let message = format!("`{key}` cannot be set for an external network");
        report(value.span(), &message, &format!("remove `{key}` or `external`"), out);
    }
    Some(Network { spec, is_bound })
}

impl Networks<'_, '_> {
    /// Returns the networks that `group` joins, and stores its mode if it joins none.
    fn attach(&mut self, group: &mut ParsedGroup<'_>, out: &mut Report) -> Vec<NetworkAttachment> {
        let provider = group.group.spec.provider.clone();
        let decl = self.file.providers.valid.get(&provider);
        let has_option = decl.is_some_and(|decl| decl.options.contains_key("networks"));
        let items = values::items(&group.table(&["boot"]), "networks", out);
        let has_networks = has_networks(self.file, &provider);
        if items.is_empty() && self.file.version == FileVersion::V2 && !has_option && has_networks {
            return self.default_of(&provider).map(NetworkAttachment::new).into_iter().collect();
        }
        let has_names = decl.is_some_and(|decl| {
            decl.options.get("service_names").is_some_and(|value| value == true)
        });
        if has_names && join_host_network(group, &items, out) {
            return Vec::new();
        }
        let mut joined: Vec<NetworkAttachment> = Vec::new();
        for item in &items {
            let is_shared = |name: &str| {
                let owner = name.strip_prefix(ContainerSettings::GROUP_NETWORK);
                has_networks && owner.is_some_and(|owner| owner.parse::<GroupId>().is_ok())
            };
            let mode =
                item.get_ref().as_str().filter(|name| MODES.contains(name) || is_shared(name));
            if let Some(mode) = mode {
                if items.len() > 1 {
                    let message = format!("`{mode}` cannot be combined with other networks");
                    report(item.span(), &message, &format!("write networks = [\"{mode}\"]"), out);
                }
                // The bridge is the provider's default, and so is not stored.
                let mut settings = group.group.spec.container();
                settings.network_mode = (mode != "bridge" || has_option).then(|| mode.to_owned());
                group.edit_spec(|spec| spec.with_container(&settings));
                if mode == "host" {
                    group.edit_spec(fix_ports);
                }
            } else if !has_networks {
                let message = format!("provider `{provider}` has no networks that span its hosts");
                let hint = "remove `networks`, and reach other groups through `{service:NAME}`, or by name with `service_names = true` in the provider";
                report(item.span(), &message, hint, out);
            } else if let Some(one) = self.attachment(item, group, out) {
                if joined.iter().any(|other| other.name == one.name) {
                    report(item.span(), "this network is listed twice", "remove one entry", out);
                }
                joined.push(one);
            }
        }
        joined
    }

    fn attachment(
        &mut self,
        item: Value<'_>,
        group: &ParsedGroup<'_>,
        out: &mut Report,
    ) -> Option<NetworkAttachment> {
        let provider = &group.group.spec.provider;
        if item.get_ref().as_table().is_none() {
            return self.find(item, provider, out).map(NetworkAttachment::new);
        }
        let table = Section::open(item, &keys::ATTACHMENT, out);
        table.require("name", "add the network's name, such as `name = \"default\"`", out);
        let mut one = NetworkAttachment::new(self.find(table.raw("name")?, provider, out)?);
        one.aliases = NAME.list(&table, "aliases", out);
        one.address = values::ADDRESS.one(&table, "address", out).and_then(|it| it.parse().ok());
        if let Some((address, value)) = one.address.zip(table.raw("address")) {
            let spec = &self.all.get(&one.name)?.spec;
            if !spec.external {
                check_in_subnet(address, spec, value.span(), out);
            }
        }
        Some(one)
    }

    /// Resolves the name of a network that a group of `provider` joins.
    fn find(
        &mut self,
        value: Value<'_>,
        provider: &ProviderName,
        out: &mut Report,
    ) -> Option<ResourceName> {
        let name = NAME.read(value, "networks", out)?;
        if name == DEFAULT {
            return self.default_of(provider);
        }
        let tables = self.file.root.sub_free("network", "", &mut Report::default());
        let Some((name, network)) = self.all.iter_mut().find(|(it, _)| it.as_str() == name) else {
            let hint = match nearest(&name, tables.entries().map(|(name, _)| name.value)) {
                // Its table has an error of its own.
                _ if tables.raw(&name).is_some() => return None,
                _ if MODES.contains(&name.as_str()) => format!("write networks = [\"{name}\"]"),
                Some(near) => format!("did you mean `{near}`?"),
                None => {
                    format!("add [network.{name}], with `external = true` if it exists already")
                }
            };
            report(value.span(), &format!("unknown network `{name}`"), &hint, out);
            return None;
        };
        if !network.bind(provider) {
            let message = format!("network `{name}` is on provider `{}`", network.spec.provider);
            let hint = format!("declare another network with `provider = \"{provider}\"`");
            report(value.span(), &message, &hint, out);
        }
        Some(name.clone())
    }

    /// The default network of `provider`. It is `default` if that is declared for the provider, or
    /// if the provider is the built-in one, and otherwise `default-PROVIDER`.
    fn default_of(&mut self, provider: &ProviderName) -> Option<ResourceName> {
        let plain: ResourceName = DEFAULT.parse().ok()?;
        let is_plain = match self.all.get_mut(&plain) {
            Some(network) => network.bind(provider),
            None => provider.as_str() == provider::CONTAINERS,
        };
        let own =
            || format!("{DEFAULT}-{:.55}", provider.as_str()).trim_end_matches('-').parse().ok();
        let name: ResourceName = if is_plain { plain } else { own()? };
        let spec = NetworkSpec::new(provider.clone());
        self.all.entry(name.clone()).or_insert(Network { spec, is_bound: true }).bind(provider);
        Some(name)
    }
}

/// Puts a group on the run's network of its host, unless `items` ask for more than `default` and aliases.
fn join_host_network(group: &mut ParsedGroup<'_>, items: &[Value<'_>], out: &mut Report) -> bool {
    let aliases = match items {
        [] => Vec::new(),
        [item] if item.get_ref().as_str() == Some(DEFAULT) => Vec::new(),
        [item] if item.get_ref().is_table() => {
            let table = Section::open(item, &keys::ATTACHMENT, out);
            if NAME.one(&table, "name", out).as_deref() != Some(DEFAULT)
                || table.raw("address").is_some()
            {
                return false;
            }
            NAME.list(&table, "aliases", out)
        }
        _ => return false,
    };
    let mut settings = group.group.spec.container();
    settings.service_names = Some(aliases);
    group.edit_spec(|spec| spec.with_container(&settings));
    true
}

impl Network {
    /// Puts the network on `provider`. False if it is on another one already.
    fn bind(&mut self, provider: &ProviderName) -> bool {
        if !std::mem::replace(&mut self.is_bound, true) {
            self.spec.provider = provider.clone();
        }
        self.spec.provider == *provider
    }
}

/// On the host's network, the port that a program listens on is a fixed port of the host.
fn fix_ports(spec: NodeSpec) -> NodeSpec {
    let fixed = |name: &String| {
        let mut port = spec.port(name);
        port.host_port = port.port;
        (name.clone(), port)
    };
    let ports: Vec<_> = spec.boot.ports.iter().map(fixed).collect();
    spec.with_ports(&ports)
}

fn subnet(text: &str) -> Option<(IpAddr, u32)> {
    let (address, prefix) = text.split_once('/')?;
    let (address, prefix): (IpAddr, u32) = (address.parse().ok()?, prefix.parse().ok()?);
    (1..=if address.is_ipv4() { 32 } else { 128 }).contains(&prefix).then_some((address, prefix))
}

fn check_in_subnet(address: IpAddr, spec: &NetworkSpec, span: Range<usize>, out: &mut Report) {
    let Some((base, prefix)) = spec.subnet.as_deref().and_then(subnet) else {
        let hint = "set `subnet` in the network's table, such as subnet = \"172.28.0.0/24\"";
        return report(span, "a fixed address needs a network with a `subnet`", hint, out);
    };
    let common = match (address, base) {
        (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => 0,
    };
    if common < prefix {
        let hint = format!("use an address in {base}/{prefix}");
        report(span, &format!("{address} is outside the network's subnet"), &hint, out);
    }
}
