//! Chooses the service and the port that get the domain, and leaves out the proxies before them.

use std::collections::BTreeMap;

use driver_project::{
    Facts, Folder, check,
    meaning::{ends_in, has_word, is_one_of, leading_port},
    outcome::{ImportError, Result},
    yaml::Node,
};

use super::roles::{self, Reach, Role, Service};
use crate::compose::Front;

/// The most files that are read as the settings of one web server.
const SETTINGS_MAX: usize = 50;
/// The directives with which a web server does more than pass requests on.
const RULES: &str = "alias try_files file_server fastcgi_pass php_fastcgi uwsgi_pass auth_basic basicauth basic_auth forward_auth auth_request deny internal 401 403";

/// The ports to which the project's own proxies pass requests, by service.
type Routes = BTreeMap<String, Option<u16>>;

pub(super) fn choose(root: &mut Node, folder: &Folder, facts: &mut Facts) -> Result<Front> {
    let file = root.origin.path.display().to_string();
    let routes = remove_proxies(root, folder, facts);
    let all = roles::services(root, folder);
    let port_of = |service: &Service| {
        let route = routes.get(&service.key);
        route.copied().flatten().or(service.http_port()).or(route.map(|_| 80))
    };

    let servers = all.iter().filter(|service| port_of(service).is_some());
    let ranked = servers.filter_map(|service| Some((rank(service, &all, &routes)?, &service.key)));
    let lowest = ranked.clone().map(|(rank, _)| rank).min();
    let best = ranked.filter(|(rank, _)| Some(*rank) == lowest).map(|(_, name)| name.clone());
    let Some(name) = facts.choose_web(&best.collect::<Vec<_>>()) else {
        return Ok(Front::default());
    };
    let service = all.iter().find(|service| service.key == name);
    let (Some(service), Some(port)) = (service, facts.port.or(service.and_then(port_of))) else {
        let message = format!("{file} has no service `{name}` with an HTTP port");
        return Err(ImportError::hinted(
            message,
            "name a service with --web, and its port with --port",
        ));
    };
    facts.guess(&file, check::PORT, format!("the site is {name} on port {port}"));

    for other in all.iter().filter(|other| other.may_serve()) {
        let mut public = other.ports("ports", Reach::Public).into_iter().chain(other.routed_port());
        if let Some(closed) = public.find(|it| other.key != name || ![port, 443].contains(it)) {
            facts.warn(&file, format!("port {closed} of {} is now private; to publish it, add a `[service]` with `domains` or `listen`", other.key));
        }
    }

    let mut ports = Routes::from([(name.clone(), Some(port))]);
    let settings = settings_of(service, folder);
    let is_http = !has_word(&settings, "fastcgi uwsgi grpc stream");
    for (target, port) in targets_in(&settings, service, &all) {
        // A web server resolves the names in its settings once, so it has to start again after those services.
        if !service.depends_on(target) && !target.depends_on(service) {
            root.put_text(
                &["services", &name, "depends_on", &target.key, "condition"],
                "service_started",
            );
        }
        ports.insert(target.key.clone(), port.or(target.http_port()).filter(|_| is_http));
    }
    Ok(Front { service: Some(name), ports, built_volumes: built_volumes(&all) })
}

/// Lower is better. `None` for a service that must not get the domain unasked.
fn rank(service: &Service, all: &[Service], routes: &Routes) -> Option<[bool; 5]> {
    let is_own = |one: &Service| one.has("build") || one.role == Role::WebServer;
    let is_reached = routes.contains_key(&service.key)
        || service.routed_port().is_some()
        || !service.ports("ports", Reach::Public).is_empty()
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
        let workdir = service.dockerfile.as_ref().map(|file| file.stage().workdir);
        for (source, target) in &service.mounts {
            let is_built =
                ends_in(target, "static staticfiles assets public dist build modules vendor");
            let is_workdir = workdir.as_deref() == Some(target.trim_end_matches('/'));
            if is_built || is_workdir || served.contains(&source) {
                found.entry(source.clone()).or_insert_with(|| service.key.clone());
            }
        }
    }
    found
}

fn remove_proxies(root: &mut Node, folder: &Folder, facts: &mut Facts) -> Routes {
    let file = root.origin.path.display().to_string();
    let all = roles::services(root, folder);
    let mut routes = Routes::new();
    for service in &all {
        let name = &service.key;
        let is_guard =
            |label: &Node| has_word(&label.key, "basicauth forwardauth ipallowlist ipwhitelist");
        if service.children_of("labels").iter().any(is_guard) {
            facts.warn(&file, format!("the logins and address lists in the labels of {name} are left out; if they protected the site, give `[service.web]` a `basic_auth`"));
        }

        let settings = settings_of(service, folder);
        let has_rules = settings.split([' ', '\t', '\n', ';']).any(|word| is_one_of(word, RULES));
        match (service.role, targets_in(&settings, service, &all).as_slice()) {
            _ if facts.choices.web.as_ref() == Some(name) => continue,
            (Role::Application | Role::Store, _) => continue,
            (Role::Tool, _) => facts.took(&file, format!("left out the tool {name}")),
            (Role::Gateway, _) => facts.took(&file, format!("left out the proxy {name}")),
            (Role::WebServer, [(target, port)]) if !has_rules => {
                routes.insert(target.key.clone(), *port);
                let check = "if it blocks paths or limits requests, keep it with --web";
                facts.guess(
                    &file,
                    check,
                    format!("{name} only passes requests on, and is left out"),
                );
            }
            (Role::WebServer, _) => {
                // Caddy uses TLS unless its settings name a port for HTTP.
                let is_automatic = service.image == "caddy" && !has_word(&settings, "80 8080");
                if is_automatic || has_word(&settings, "ssl tls") {
                    facts.warn(&file, format!("{name} stays, because it does more than pass requests on; it gets plain HTTP, so remove TLS and its redirect from its settings"));
                }
                continue;
            }
        }
        roles::remove(root, name);
    }
    routes
}

/// The command and the files of a web server. Empty for any other service.
fn settings_of(service: &Service, folder: &Folder) -> String {
    if service.role != Role::WebServer {
        return String::new();
    }
    let mounted = service.mounts.iter().filter(|(source, _)| source.starts_with('.'));
    let mut places: Vec<_> = mounted.map(|(source, _)| roles::path_in(service, source)).collect();
    let mut texts = vec![service.command()];
    if let Some(file) = &service.dockerfile {
        // An image with pages of its own is an application.
        if folder.mentions(&file.path, &["--from", "/html"]) {
            texts.push("file_server".to_owned());
        }
        places.push(file.context.clone());
    }

    let files = places.iter().flat_map(|place| folder.below(place));
    let files = files.filter(|path| has_word(path, "conf cfg template caddyfile envoy enabled"));
    texts.extend(files.take(SETTINGS_MAX).map(|path| folder.statements(path)));
    texts.join("\n")
}

/// The applications whose addresses are in `settings`, each with the port in that address.
fn targets_in<'a>(
    settings: &str,
    server: &Node,
    all: &'a [Service],
) -> Vec<(&'a Service, Option<u16>)> {
    let words = settings.split(|c: char| c.is_whitespace() || ";\"'=".contains(c));
    let addresses = words.filter(|word| word.contains(':'));
    let addresses = addresses.map(|word| word.trim_start_matches("http://").trim_end_matches('/'));
    let addresses = addresses.map(|address| address.split_once(':').unwrap_or((address, "")));

    let mut targets = Vec::new();
    for other in all.iter().filter(|other| other.key != server.key && other.may_serve()) {
        let names = [&other.key, other.text_at(&["container_name"])];
        let mut own =
            addresses.clone().filter(|(host, _)| !host.is_empty() && names.contains(host));
        if own.clone().next().is_some() {
            targets.push((other, own.find_map(|(_, port)| leading_port(port))));
        }
    }
    targets
}
