//! Chooses the service and the port that get the domain, and leaves out the proxies before them.

use std::collections::BTreeMap;

use driver_project::{
    Facts, Folder, check,
    meaning::{ends_in, has_word},
    outcome::{ImportError, Result},
    yaml::Node,
};

use super::roles::{self, Role, Service};
use crate::site::Front;

/// The usual names of folders that a build fills.
const BUILT: &str = "static staticfiles assets public dist build modules vendor";
/// The words in the labels with which a proxy keeps visitors out.
const GUARDS: &str = "basicauth forwardauth ipallowlist ipwhitelist";

pub(super) fn choose(root: &mut Node, folder: &Folder, facts: &mut Facts) -> Result<Front> {
    let file = root.origin.path.display().to_string();
    remove_proxies(root, folder, facts);
    let all = roles::services(root, folder);

    let servers = all.iter().filter(|service| service.http_port().is_some());
    let ranked = servers.filter_map(|service| Some((rank(service, &all)?, &service.key)));
    let lowest = ranked.clone().map(|(rank, _)| rank).min();
    let best = ranked.filter(|(rank, _)| Some(*rank) == lowest).map(|(_, name)| name.clone());
    let Some(name) = facts.choose_web(&best.collect::<Vec<_>>()) else {
        return Ok(Front::default());
    };
    let service = all.iter().find(|service| service.key == name);
    facts.port = facts.port.or(service.and_then(Service::http_port));
    let (Some(service), Some(port)) = (service, facts.port) else {
        let message = format!("{file} has no service `{name}` with an HTTP port");
        let hint = "name a service with --web, and its port with --port";
        return Err(ImportError::hinted(message, hint));
    };
    facts.guess(&file, check::REAL_PORT, format!("the site is {name} on port {port}"));

    let mut ports = BTreeMap::from([(name.clone(), Some(port))]);
    for other in all.iter().filter(|other| other.may_serve()) {
        let mut public = other.public_ports().into_iter().chain(other.routed_port());
        if let Some(closed) = public.find(|it| other.key != name || ![port, 443].contains(it)) {
            facts.warn(&file, format!("port {closed} of {} is now private; to publish it, add a `[service]` with `domains` or `listen`", other.key));
        }
        if !is_behind(other, service) {
            continue;
        }

        // A web server resolves the names in its settings once, so it has to start again after those services.
        if !service.depends_on(other) {
            let condition = ["services", &name, "depends_on", &other.key, "condition"];
            root.put_text(&condition, "service_started");
        }
        ports.insert(other.key.clone(), other.http_port().filter(|_| other.speaks_http()));
    }

    // Caddy uses TLS by default.
    let has_tls = service.image == "caddy" || service.public_ports().contains(&443);
    if service.role == Role::WebServer && has_tls {
        facts.warn(&file, format!("{name} gets plain HTTP, so remove TLS and its redirect from its settings; if it only passes requests on, delete the cluster file and name the application with --web"));
    }
    Ok(Front { service: Some(name), ports, built_volumes: built_volumes(&all) })
}

/// True for an application to which `front` seems to pass requests.
fn is_behind(service: &Service, front: &Service) -> bool {
    let is_served =
        front.depends_on(service) || (!front.has("depends_on") && service.http_port().is_some());
    let is_application = service.role == Role::Application && !service.depends_on(front);
    front.role == Role::WebServer && is_application && is_served
}

/// Lower is better. `None` for a service that must not get the domain unasked.
fn rank(service: &Service, all: &[Service]) -> Option<[bool; 5]> {
    let is_own = |one: &Service| one.has("build") || one.role == Role::WebServer;
    let is_reached = service.routed_port().is_some()
        || !service.public_ports().is_empty()
        || (is_own(service) && service.has("ports"));
    let is_alone =
        all.iter().all(|other| other.role == Role::Store || other.image == service.image);
    let is_console = has_word(&service.key, "flower grafana prometheus kibana") && !is_alone;
    if !service.may_serve() || is_console || !(is_reached || is_own(service) || is_alone) {
        return None;
    }

    let is_called = all.iter().any(|it| it.depends_on(service) && it.has("ports") && is_own(it));
    let has_name = ends_in(&service.key, "web app frontend www site");
    Some([!is_reached, !is_own(service), is_called, service.role != Role::WebServer, !has_name])
}

fn built_volumes(all: &[Service]) -> BTreeMap<String, String> {
    let servers = all.iter().filter(|service| service.role == Role::WebServer);
    let served: Vec<_> =
        servers.flat_map(|server| &server.mounts).map(|(source, _)| source).collect();
    let mut found = BTreeMap::new();
    for service in all.iter().filter(|service| service.is_own() && service.may_serve()) {
        for (source, target) in &service.mounts {
            let is_workdir = service.stage().workdir == target.trim_end_matches('/');
            if ends_in(target, BUILT) || is_workdir || served.contains(&source) {
                found.entry(source.clone()).or_insert_with(|| service.key.clone());
            }
        }
    }
    found
}

/// A web server stays, because it may serve files or guard paths, unless --web names another service.
fn remove_proxies(root: &mut Node, folder: &Folder, facts: &mut Facts) {
    let file = root.origin.path.display().to_string();
    for service in roles::services(root, folder) {
        let name = &service.key;
        if service.children_of("labels").iter().any(|label| has_word(&label.key, GUARDS)) {
            facts.warn(&file, format!("the logins and address lists in the labels of {name} are left out; if they protected the site, give `[service.web]` a `basic_auth`"));
        }

        let kind = match (service.role, &facts.choices.web) {
            (_, Some(chosen)) if chosen == name => continue,
            (Role::Tool, _) => "tool",
            (Role::Gateway, _) => "proxy",
            (Role::WebServer, Some(_)) if service.has("ports") => "web server",
            (Role::Application | Role::Store | Role::WebServer, _) => continue,
        };
        facts.took(&file, format!("left out the {kind} {name}"));
        roles::remove(root, name);
    }
}
