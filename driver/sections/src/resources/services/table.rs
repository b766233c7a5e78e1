//! Reads the `[service.NAME]` tables.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    ops::Range,
};

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::{listed, nearest},
    },
    keys,
    parse::{
        reader::{At, Section},
        version::FileVersion,
    },
};
use executor_util::placeholder::uses_port;
use reconciler_core::{
    desired::{NodeSpec, ResourceSpec, ServiceSpec},
    hazard::Hazard,
    id::ResourceName,
    time::Millis,
};

use super::{checks, http, references, surge};
use crate::{parsed_group::ParsedGroup, resources::read::Declarations};

/// The maximum number of services. Each one is a process.
const SERVICES_MAX: usize = 256;
/// The longest `drain`.
const DRAIN_MAX: Millis = Millis::from_secs(3_600);

/// Reads all services, and adjusts the groups that are behind one or refer to one. `others` are
/// the volumes and networks.
pub(crate) fn read<'d>(
    file: &Declarations<'_, 'd>,
    groups: &mut [ParsedGroup<'d>],
    others: &[(ResourceName, ResourceSpec)],
    out: &mut Report,
) -> Vec<(ResourceName, ResourceSpec)> {
    let tables = file.root.sub_free("service", "of services", out);
    if let Some((name, _)) = tables.entries().nth(SERVICES_MAX) {
        let hint = format!("at most {SERVICES_MAX} are allowed");
        out.push(Diagnostic::new(name.span, "too many services").hint(hint));
    }
    let mut services: Vec<(ResourceName, ServiceSpec)> = Vec::new();
    for (name, value) in tables.entries().take(SERVICES_MAX) {
        let section = Section::open(value, &keys::SERVICE, out);
        let Some((name, spec)) = read_service(file, &name, &section, groups, out) else { continue };
        if let Some((other, _)) = services.iter().find(|(_, it)| overlap(it.listen, spec.listen)) {
            let port = spec.listen.port();
            let message = format!("services `{other}` and `{name}` both listen on port {port}");
            let hint = "give one of them another port, or remove `listen` to get a free one";
            out.push(Diagnostic::new(span_of(&section, "listen"), message).hint(hint));
        }
        http::check_against(&section, &spec, &services, out);
        services.push((name, spec));
    }

    references::resolve(file, &services, groups, out);
    for group in &mut *groups {
        let all = services.iter().map(|(_, service)| service);
        let own: Vec<_> = all.filter(|service| service.group == group.group.group).collect();
        checks::probe_port(group, &own);
        checks::judge_traffic(group, &own, file.providers, out);
        if file.version == FileVersion::V2 {
            surge::apply(group, &own, others, out);
        }
    }
    for group in &*groups {
        if let Some(problem) = check_assets(group, &services) {
            out.refuse_group(&group.group.group, Hazard::MissingAssets, problem);
        }
        check_max_errors(group, groups, &services, out);
    }
    services.into_iter().map(|(name, spec)| (name, ResourceSpec::Service(spec))).collect()
}

/// Old and new pages need both revisions of their assets.
fn check_assets(
    group: &ParsedGroup<'_>,
    services: &[(ResourceName, ServiceSpec)],
) -> Option<Diagnostic> {
    let spec = &group.group;
    let routes = || {
        services.iter().filter_map(|(_, service)| Some((&service.group, service.http.as_ref()?)))
    };
    let has_assets = routes().any(|(owner, own)| {
        *owner == spec.group
            && routes().any(|(other, pages)| other != owner && own.has_assets_of(pages))
    });
    let sleeps = group.settings.autoscale.as_ref().is_some_and(|scale| scale.min == 0);
    let has_surge = spec.policy.update.surge(spec.count.max(1)) > 0;
    // Files in a volume outlive their node.
    if has_assets && (sleeps || !has_surge) && spec.spec.volume_mounts().is_empty() {
        let message = "old and new nodes of this group do not run together, so pages may lack their assets during a deploy";
        let hint = "set `policy.update.max_surge = 1`, and keep at least one node running";
        return Some(Diagnostic::new(span_of(&group.table(&[]), "policy"), message).hint(hint));
    }
    None
}

/// Only the ingress counts errors.
fn check_max_errors(
    group: &ParsedGroup<'_>,
    groups: &[ParsedGroup<'_>],
    services: &[(ResourceName, ServiceSpec)],
    out: &mut Report,
) {
    let name = &group.group.group;
    let visited = groups.iter().map(|other| &other.group);
    let mut visited =
        visited.filter(|other| other.group == *name || other.policy.after.contains_key(name));
    let has_domains = |group| {
        services.iter().any(|(_, service)| service.group == group && service.http.is_some())
    };

    // An application behind a web server is judged only if it asks for that.
    let is_judged = has_domains(name.clone())
        || (group.settings.max_errors.is_some()
            && visited.any(|other| has_domains(other.group.clone())));
    let update = group.table(&["policy", "update"]);
    let written = ["max_errors", "judge_for"].into_iter().find(|key| update.raw(key).is_some());
    if !is_judged && let Some(key) = written {
        let message =
            format!("`{key}` has no effect, because no service of `{name}` has `domains`");
        let hint = "give its service `domains`, set `max_errors` and list it in the `after` of a \
                    group that has them, or remove the key";
        let problem = Diagnostic::new(span_of(&update, key), message).hint(hint);
        out.refuse_group(name, Hazard::IgnoredKey, problem);
    }
}

fn read_service(
    file: &Declarations<'_, '_>,
    name: &At<&str>,
    section: &Section<'_>,
    groups: &[ParsedGroup<'_>],
    out: &mut Report,
) -> Option<(ResourceName, ServiceSpec)> {
    let parsed = name.value.parse::<ResourceName>().inspect_err(|error| {
        out.push(Diagnostic::new(name.span.clone(), error.to_string()).hint("rename the service"));
    });
    let (listen, drain) = (listen(section, out), section.duration("drain", out));
    if let Some(drain) = drain.as_ref().filter(|drain| drain.value > DRAIN_MAX) {
        let hint = "use a duration such as \"30s\"";
        out.push(Diagnostic::new(drain.span.clone(), "`drain` must be at most 1h").hint(hint));
    }
    let idle_timeout = section.duration("idle_timeout", out);
    if let Some(limit) = idle_timeout.as_ref().filter(|limit| limit.value < Millis::from_secs(1)) {
        let hint = "use a duration such as \"10m\", or remove the key for no limit";
        out.push(
            Diagnostic::new(limit.span.clone(), "`idle_timeout` must be at least 1s").hint(hint),
        );
    }
    let wanted =
        if section.raw("group").is_some() { section.text("group", out)? } else { name.clone() };
    let Some(group) = groups.iter().find(|it| it.group.group.as_str() == wanted.value) else {
        report_unknown_group(file, &wanted, out);
        return None;
    };
    let mut spec = ServiceSpec::new(group.group.group.clone(), port(section, group, out)?);
    spec.listen = listen.unwrap_or(spec.listen);
    spec.limit_requests = drain.as_ref().is_some_and(|drain| drain.value == ServiceSpec::DRAIN);
    spec.drain = drain.map_or(spec.drain, |drain| drain.value);
    spec.idle_timeout = idle_timeout.map(|limit| limit.value);
    http::read(section, file.base_dir, &mut spec, out);
    Some((parsed.ok()?, spec))
}

fn report_unknown_group(file: &Declarations<'_, '_>, wanted: &At<&str>, out: &mut Report) {
    let declared = file.root.sub_free("group", "", &mut Report::default());
    // A declared group is missing here only if it has errors of its own.
    if declared.raw(wanted.value).is_some() {
        return;
    }
    let names = || declared.entries().map(|(name, _)| name.value);
    let hint = match nearest(wanted.value, names()) {
        Some(near) => format!("did you mean `group = \"{near}\"`?"),
        None => format!("set `group` to one of {}", listed(names())),
    };
    let message = format!("the service has no nodes: there is no group `{}`", wanted.value);
    out.push(Diagnostic::new(wanted.span.clone(), message).hint(hint));
}

/// The names of a node's ports, including the one that a bare `{port}` allocates.
pub(super) fn port_names(spec: &NodeSpec) -> Vec<&str> {
    let boot = &spec.boot;
    if boot.ports.is_empty() && boot.texts().any(|text| uses_port(text)) {
        return vec!["main"];
    }
    boot.ports.iter().map(String::as_str).collect()
}

/// Reads `port`: a name, or the number that the program listens on.
fn port(section: &Section<'_>, group: &ParsedGroup<'_>, out: &mut Report) -> Option<String> {
    let (name, spec) = (&group.group.group, &group.group.spec);
    let mut names = port_names(spec);
    names.retain(|port| !spec.port(port).udp);
    let given = match section.raw("port") {
        Some(value) if value.get_ref().is_integer() => {
            Some(section.whole("port", 1..=u16::MAX.into(), out)?.value.to_string())
        }
        Some(_) => Some(section.text("port", out)?.value.to_owned()),
        None => None,
    };
    let matches = |port: &&&str| {
        let number = spec.port(port).port.map(|number| number.to_string());
        given.as_ref().is_none_or(|given| given == **port || number.as_ref() == Some(given))
    };
    if let Some(found) = names.iter().find(matches) {
        return Some((*found).to_owned());
    }
    let (message, hint) = match given.filter(|_| !names.is_empty()) {
        Some(given) => (
            format!("group `{name}` has no TCP port `{given}`"),
            format!("its TCP ports: {}; the service's own port is `listen`", listed(names)),
        ),
        None => (
            format!("group `{name}` has no TCP port for the service"),
            format!("add one to [group.{name}.boot], such as `ports = [\"http\"]`"),
        ),
    };
    out.push(Diagnostic::new(span_of(section, "port"), message).hint(hint));
    None
}

/// Reads `listen`: `PORT`, `IP:PORT`, `localhost:PORT` or `*:PORT`.
pub(crate) fn listen(section: &Section<'_>, out: &mut Report) -> Option<SocketAddr> {
    address(section, "listen", "localhost", out)
}

/// Reads an address in the same forms. A port alone is on `default_host`.
pub(super) fn address(
    section: &Section<'_>,
    key: &str,
    default_host: &str,
    out: &mut Report,
) -> Option<SocketAddr> {
    let text = if section.raw(key)?.get_ref().is_integer() {
        section.whole(key, 0..=u16::MAX.into(), out)?.value.to_string()
    } else {
        section.text(key, out)?.value.to_owned()
    };
    let (host, port) = text.rsplit_once(':').unwrap_or((default_host, &text));
    let ip = match host {
        "localhost" => Some(IpAddr::from(Ipv4Addr::LOCALHOST)),
        "*" => Some(IpAddr::from(Ipv6Addr::UNSPECIFIED)),
        _ => text.parse().ok().map(|address: SocketAddr| address.ip()),
    };
    let address = ip.zip(port.parse::<u16>().ok()).map(SocketAddr::from);
    if address.is_none() {
        let message = format!("`{text}` is not a valid address to listen on");
        let hint = "use a port such as 8080, \"IP:PORT\", or \"*:PORT\" for every interface";
        out.push(Diagnostic::new(span_of(section, key), message).hint(hint));
    }
    address
}

/// True if both addresses cannot be bound at once.
pub(super) fn overlap(a: SocketAddr, b: SocketAddr) -> bool {
    let same_host = a.ip() == b.ip() || a.ip().is_unspecified() || b.ip().is_unspecified();
    a.port() != 0 && a.port() == b.port() && same_host
}

pub(super) fn span_of(section: &Section<'_>, key: &str) -> Range<usize> {
    section.raw(key).map_or_else(|| section.span.clone(), toml::Spanned::span)
}
