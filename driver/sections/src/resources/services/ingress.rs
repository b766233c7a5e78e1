//! Reads the `[ingress]` table.

use std::net::IpAddr;

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::listed,
    },
    keys,
    parse::reader::Section,
};
use ipnet::IpNet;
use reconciler_core::{
    desired::{Acme, HttpRoute, Ingress, Location, ResourceSpec, Tls},
    id::ResourceName,
};

use super::{
    http::{file, words},
    table::{address, overlap, span_of},
};
use crate::resources::read::Declarations;

/// The ingress, if the file has the table or a service has domains.
pub fn read(
    declared: &Declarations<'_, '_>,
    resources: &[(ResourceName, ResourceSpec)],
    out: &mut Report,
) -> Option<Ingress> {
    let services = || resources.iter().filter_map(|(name, it)| Some((name, it.as_service()?)));
    if declared.root.raw("ingress").is_none() && services().all(|(_, it)| it.http.is_none()) {
        return None;
    }
    let (table, default) = (declared.root.sub("ingress", &keys::INGRESS, out), Ingress::default());
    let http = address(&table, "http", "*", out).unwrap_or(default.http);
    let https = address(&table, "https", "*", out).unwrap_or(default.https);
    let mut names =
        services().filter_map(|(_, service)| service.http.as_ref()).flat_map(HttpRoute::names);
    let has_local_name = names.any(|name| HttpRoute::is_local(name));
    let ingress = Ingress {
        hides_localhost: has_local_name && !is_for_other_machines(declared, &table),
        hosts: hosts(declared, &table, out),
        http,
        https,
        acme: acme(declared, &table, out),
        trusted_proxies: trusted_proxies(&table, out),
        trusted_headers: trusted_headers(&table, out),
        firewall: table.flag("firewall", out),
    };
    let mut routes = services().filter_map(|(_, service)| service.http.as_ref());
    if routes.any(|http| {
        http.tls == Tls::Automatic && !http.names().all(|name| HttpRoute::is_local(name))
    }) {
        check_contact(&ingress.acme, &table, out);
    }
    for (key, address) in [("http", http), ("https", https)] {
        let on_driver = services().filter(|_| ingress.hosts.is_empty());
        let mut clashing = on_driver.filter(|(_, service)| overlap(service.listen, address));
        let (message, hint) = if address.port() == 0 {
            (format!("`{key}` needs a port from 1 to 65535"), "remove the key for the usual port")
        } else if key == "https" && overlap(http, https) {
            ("`http` and `https` have the same port".to_owned(), "give each a port of its own")
        } else if let Some((name, _)) = clashing.next() {
            let message =
                format!("service `{name}` listens on port {} of the ingress", address.port());
            (message, "remove its `listen`; clients reach it by its `domains`")
        } else {
            continue;
        };
        out.push(Diagnostic::new(span_of(&table, key), message).hint(hint));
    }
    Some(ingress)
}

/// True if the file puts the gateway on a server, or names an address of it other than the loopback.
fn is_for_other_machines(declared: &Declarations<'_, '_>, table: &Section<'_>) -> bool {
    let quiet = &mut Report::default();
    let has_server = table.raw("hosts").is_some()
        || declared.root.sub_free("driver", "", quiet).raw("host").is_some();

    let mut named =
        ["http", "https"].into_iter().filter_map(|key| address(table, key, "localhost", quiet));
    has_server || named.any(|named| !named.ip().is_loopback())
}

fn hosts(declared: &Declarations<'_, '_>, table: &Section<'_>, out: &mut Report) -> Vec<Location> {
    let known: Vec<_> = (declared.providers.on_hosts.iter())
        .flat_map(|(provider, sites)| {
            sites.iter().map(|site| Location::new(provider.clone(), Some(site.clone())))
        })
        .collect();
    let find = |name: &str| -> Vec<_> {
        let matches = |it: &&Location| it.site.as_deref() == Some(name) || it.to_string() == name;
        known.iter().filter(matches).cloned().collect()
    };
    if table.raw("hosts").is_none() {
        // Through its own gateway, the driver's host reaches the others without a tunnel.
        let ignored = &mut Report::default();
        let driver = declared.root.sub_free("driver", "", ignored).text("host", ignored);
        return driver.and_then(|name| find(name.value).into_iter().next()).into_iter().collect();
    }
    let mut all = Vec::new();
    for name in words(table, "hosts", out) {
        let (message, hint) = match find(name.value).as_slice() {
            [one] => {
                all.push(one.clone());
                continue;
            }
            [] if known.is_empty() => {
                ("is not a host", "declare it in an `ssh` provider, or remove `hosts`".to_owned())
            }
            [] => {
                let names = listed(known.iter().filter_map(|it| it.site.as_deref()));
                ("is not a host of an `ssh` provider", format!("the hosts are {names}"))
            }
            [first, ..] => ("is a host of several providers", format!("write \"{first}\"")),
        };
        out.push(Diagnostic::new(name.span, format!("{:?} {message}", name.value)).hint(hint));
    }
    all.sort();
    all.dedup();
    all
}

fn trusted_proxies(table: &Section<'_>, out: &mut Report) -> Vec<String> {
    let mut all = Vec::new();
    for entry in words(table, "trusted_proxies", out) {
        let text = entry.value.trim();
        let single = || text.parse::<IpAddr>().map(|ip| IpNet::from(ip.to_canonical()));
        let Ok(network) = text.parse::<IpNet>().or_else(|_no_length| single()) else {
            let message = format!("{text:?} is not an IP address or a network");
            let hint = "write one in each entry, such as \"10.0.0.5\" or \"10.0.0.0/8\"";
            out.push(Diagnostic::new(entry.span, message).hint(hint));
            continue;
        };
        if network.prefix_len() == 0 {
            let message = format!("with {text:?}, any client can claim any address");
            let hint = "list only the proxies, unless a firewall keeps all others away";
            out.warn(Diagnostic::new(entry.span, message).hint(hint));
        }
        all.push(network.trunc().to_string());
    }
    all
}

fn trusted_headers(table: &Section<'_>, out: &mut Report) -> Vec<String> {
    const RESERVED: [&str; 7] =
        ["connection", "content-length", "cookie", "host", "te", "transfer-encoding", "upgrade"];
    let mut all = Vec::new();
    for entry in words(table, "trusted_headers", out) {
        let name = entry.value.trim().to_ascii_lowercase();
        let is_name = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
        if name.is_empty() || !is_name || RESERVED.contains(&name.as_str()) {
            let message = format!("{:?} is not a header that a proxy adds", entry.value);
            let hint = "write one whole name in each entry, such as \"X-Forwarded-User\"";
            out.push(Diagnostic::new(entry.span, message).hint(hint));
        } else if !all.contains(&name) {
            all.push(name);
        }
    }
    if !all.is_empty() && table.raw("trusted_proxies").is_none() {
        let message = "these headers are removed from every request, because no proxy is trusted";
        let hint = "list the proxy's address in `trusted_proxies`";
        out.warn(Diagnostic::new(span_of(table, "trusted_headers"), message).hint(hint));
    }
    all
}

/// Let's Encrypt makes no account for an address of the domains that are reserved for examples.
fn check_contact(acme: &Acme, table: &Section<'_>, out: &mut Report) {
    let Some((_, domain)) = acme.email.as_ref().and_then(|email| email.split_once('@')) else {
        return;
    };
    let reserved = ["example.com", "example.net", "example.org"];
    if acme.directory.is_none() && reserved.contains(&domain.to_ascii_lowercase().as_str()) {
        let table = table.sub_free("acme", "", &mut Report::default());
        let message = format!("Let's Encrypt refuses addresses at {domain}");
        let hint = "write your own address, or remove `email`";
        out.push(Diagnostic::new(span_of(&table, "email"), message).hint(hint));
    }
}

fn acme(declared: &Declarations<'_, '_>, table: &Section<'_>, out: &mut Report) -> Acme {
    let table = table.sub("acme", &keys::ACME, out);
    let mut checked = |key: &str, is_valid: fn(&str) -> bool, example: &str| {
        let text = table.text(key, out)?;
        if !is_valid(text.value) || !text.value.bytes().all(|byte| byte.is_ascii_graphic()) {
            let message = format!("{:?} is not a valid `{key}`", text.value);
            out.push(Diagnostic::new(text.span, message).hint(format!("for example, {example:?}")));
        }
        Some(text.value.to_owned())
    };
    let email = checked(
        "email",
        |text| {
            let is_part = |part: &str| !part.is_empty() && !part.contains(['@', ':', ',', '<']);
            text.split_once('@').is_some_and(|(user, host)| is_part(user) && is_part(host))
        },
        "you@your-domain.com",
    );
    let staging = "https://acme-staging-v02.api.letsencrypt.org/directory";
    let directory = checked(
        "directory",
        |url| {
            url.split_once("://")
                .is_some_and(|(scheme, rest)| scheme == "https" && !rest.is_empty())
        },
        staging,
    );
    let profile = checked("profile", |name| !name.is_empty(), "shortlived");
    Acme { email, directory, profile, ca: file(&table, "ca", declared.base_dir, out) }
}
