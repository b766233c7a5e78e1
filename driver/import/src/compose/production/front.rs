//! Chooses the service and the port that get the domain, and leaves out the proxies before them.

use std::collections::{BTreeMap, BTreeSet};

use driver_project::{
    Choices, Facts,
    meaning::{ends_in, has_word, http_port, is_one_of, leading_port},
    outcome::{ImportError, Result},
    yaml::Node,
};

use super::roles::{self, Reader, Role};
use crate::compose::convert::Front;

/// The most files that are read as the settings of one web server.
const SETTINGS_MAX: usize = 50;

/// The ports to which the project's own proxies pass requests, by service.
type Routes = BTreeMap<String, Option<u16>>;

pub(super) fn choose(
    root: &mut Node,
    reader: Reader<'_>,
    choices: &Choices,
    facts: &mut Facts,
) -> Result<Option<Front>> {
    let file = root.origin.path.display().to_string();
    let routes = remove_proxies(root, reader, choices, facts);
    add_dependencies(root, reader);
    let services = root.children_of("services");
    let mut ranked: Vec<_> = services
        .iter()
        .filter_map(|service| Some((rank(service, services, reader, &routes)?, service)))
        .collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    let best = ranked
        .iter()
        .filter(|(rank, _)| *rank == ranked[0].0)
        .map(|(_, service)| service.key.clone());
    let Some(name) = facts.choose_web(best.collect(), choices) else { return Ok(None) };
    let Some(service) = services.iter().find(|service| service.key == name) else {
        let names: Vec<_> = services.iter().map(|service| service.key.as_str()).collect();
        return Err(ImportError::hinted(
            format!("{file} has no service `{name}`, only {}", names.join(", ")),
            "name one of those with --web",
        ));
    };
    let Some(port) = choices.port.or_else(|| port_of(service, reader, &routes)) else {
        return Err(ImportError::hinted(
            format!("{file} names no HTTP port of `{name}`"),
            "name it with --port",
        ));
    };
    facts.took(&file, format!("the site is {name} on port {port}"));
    for other in services
        .iter()
        .filter(|other| reader.role(other) != Role::Store && other.peek("profiles").is_none())
    {
        let public = reader
            .ports(other, "ports")
            .into_iter()
            .filter(|(_, entry)| !is_loopback(entry))
            .map(|(number, _)| number);
        let mut ports = public.chain(routed_port(other, reader, &routes));
        if let Some(closed) =
            ports.find(|number| other.key != name || ![port, 443].contains(number))
        {
            facts.warn(&file, format!("port {closed} of {} is now private; to publish it, add a `[service]` with `domains` or `listen`", other.key));
        }
    }
    Ok(Some(Front {
        behind: behind(service, services, reader),
        applications: applications(service, services, reader),
        service: name,
        port,
    }))
}

/// A web server resolves the names in its settings once, so it has to start again after those services.
fn add_dependencies(root: &mut Node, reader: Reader<'_>) {
    let services = root.children_of("services").to_vec();
    for server in services.iter().filter(|service| reader.role(service) == Role::WebServer) {
        let targets = targets_in(&settings_of(server, reader), server, &services, reader);
        for target in services.iter().filter(|service| targets.contains_key(&service.key)) {
            let is_listed =
                server.children_of("depends_on").iter().any(|entry| entry.key == target.key);
            if !is_listed
                && target.peek("profiles").is_none()
                && !depends_on(root, &target.key, &server.key)
            {
                root.put_text(
                    &["services", &server.key, "depends_on", &target.key, "condition"],
                    "service_started",
                );
            }
        }
    }
}

/// True if `service` waits for `other`, also through further services.
fn depends_on(root: &Node, service: &str, other: &str) -> bool {
    let services = root.children_of("services");
    let mut reached = BTreeSet::from([service]);
    for _ in services {
        for known in services {
            if reached.contains(known.key.as_str()) {
                reached
                    .extend(known.children_of("depends_on").iter().map(|entry| entry.key.as_str()));
            }
        }
    }
    reached.contains(other)
}

/// The project's own services to which the web server `front` speaks HTTP, with their ports.
fn behind(front: &Node, all: &[Node], reader: Reader<'_>) -> BTreeMap<String, u16> {
    let settings = (reader.role(front) == Role::WebServer).then(|| settings_of(front, reader));
    let Some(settings) = settings.filter(|text| !has_word(text, "fastcgi uwsgi grpc stream"))
    else {
        return BTreeMap::new();
    };
    let targets = targets_in(&settings, front, all, reader);
    let own = all
        .iter()
        .filter(|service| targets.contains_key(&service.key) && service.peek("build").is_some());
    own.filter_map(|service| Some((service.key.clone(), port_of(service, reader, &targets)?)))
        .collect()
}

/// The applications that the web server `front` depends on, other than jobs.
fn applications(front: &Node, all: &[Node], reader: Reader<'_>) -> Vec<String> {
    if reader.role(front) != Role::WebServer {
        return Vec::new();
    }
    let settings = settings_of(front, reader);
    let mut found = Vec::new();
    for entry in front.children_of("depends_on") {
        let is_job = reader.value(entry, &["condition"]) == "service_completed_successfully";
        let called = all.iter().find(|service| service.key == entry.key);
        if !is_job
            && settings.contains(&entry.key)
            && called.is_some_and(|service| reader.role(service) == Role::Application)
        {
            found.push(entry.key.clone());
        }
    }
    found
}

fn is_loopback(entry: &str) -> bool {
    entry.split([':', ' ']).any(|part| is_one_of(part, "127.0.0.1 localhost 1]"))
}

/// Lower is better. `None` for a service that must not get the domain unasked.
fn rank(service: &Node, all: &[Node], reader: Reader<'_>, routes: &Routes) -> Option<[bool; 5]> {
    let role = reader.role(service);
    let is_built = service.peek("build").is_some();
    let published = reader.ports(service, "ports");
    let is_routed =
        routes.contains_key(&service.key) || routed_port(service, reader, routes).is_some();
    let is_reached =
        is_routed || published.iter().any(|(_, entry)| is_built || !is_loopback(entry));
    let is_alone = all.iter().all(|other| {
        other.key == service.key
            || reader.role(other) == Role::Store
            || reader.image(other) == reader.image(service)
    });
    let is_console = has_word(&service.key, "flower grafana prometheus kibana") && !is_alone;
    if role == Role::Store
        || is_console
        || service.peek("profiles").is_some()
        || !(is_reached || is_built || is_alone)
    {
        return None;
    }
    port_of(service, reader, routes)?;
    let is_called = all.iter().any(|other| {
        other.children_of("depends_on").iter().any(|entry| entry.key == service.key)
            && other.peek("ports").is_some()
            && (other.peek("build").is_some() || reader.role(other) == Role::WebServer)
    });
    let is_own = is_built || role == Role::WebServer;
    Some([
        !is_reached,
        !is_own,
        is_called,
        role != Role::WebServer,
        !ends_in(&service.key, "web app frontend www site"),
    ])
}

fn routed_port(service: &Node, reader: Reader<'_>, routes: &Routes) -> Option<u16> {
    let label = service
        .children_of("labels")
        .iter()
        .find(|label| has_word(&label.key, "traefik") && ends_in(&label.key, "port"));
    let named = label.map_or_else(
        || reader.value(service, &["environment", "VIRTUAL_PORT"]),
        |label| reader.value(label, &[]),
    );
    routes.get(&service.key).copied().flatten().or(leading_port(&named))
}

fn port_of(service: &Node, reader: Reader<'_>, routes: &Routes) -> Option<u16> {
    let listed = |key| {
        let mut all = reader.ports(service, key);
        if all.iter().any(|(_, entry)| !is_loopback(entry)) {
            all.retain(|(_, entry)| !is_loopback(entry));
        }
        http_port(&all.into_iter().map(|(port, _)| port).collect::<Vec<_>>())
    };
    routed_port(service, reader, routes)
        .or_else(|| listed("ports"))
        .or_else(|| listed("expose"))
        .or_else(|| leading_port(&reader.value(service, &["environment", "PORT"])))
        .or_else(|| reader.dockerfile(service)?.stage().port())
        .or(routes.contains_key(&service.key).then_some(80))
}

fn remove_proxies(
    root: &mut Node,
    reader: Reader<'_>,
    choices: &Choices,
    facts: &mut Facts,
) -> Routes {
    let file = root.origin.path.display().to_string();
    let services = root.children_of("services").to_vec();
    let mut routes = Routes::new();
    for service in services.iter().filter(|service| choices.web.as_ref() != Some(&service.key)) {
        let name = &service.key;
        match reader.role(service) {
            Role::Application | Role::Store => continue,
            Role::Tool => facts.took(&file, format!("left out the tool {name}")),
            Role::Gateway => {
                if services.iter().flat_map(|other| other.children_of("labels")).any(|label| {
                    has_word(&label.key, "basicauth forwardauth ipallowlist ipwhitelist")
                }) {
                    facts.warn(&file, format!("the logins and address lists of {name} are left out; if they protected the site, give `[service.web]` a `basic_auth`"));
                }
                facts.took(&file, format!("left out the proxy {name}"));
            }
            Role::WebServer => {
                let settings = settings_of(service, reader);
                let targets = targets_in(&settings, service, &services, reader);
                let has_rules = settings.split_whitespace().any(|word| is_one_of(word, "alias try_files file_server auth_basic basicauth basic_auth forward_auth auth_request deny internal; 401; 403; 401 403"));
                let is_needed =
                    has_word(&settings, "fastcgi uwsgi") || targets.len() != 1 || has_rules;
                if is_needed {
                    if has_word(&settings, "ssl tls")
                        || (reader.image(service) == "caddy" && !has_word(&settings, "80 8080"))
                    {
                        facts.warn(&file, format!("{name} stays, because it does more than pass requests on; it gets plain HTTP, so remove TLS and its redirect from its settings"));
                    }
                    continue;
                }
                if has_word(&settings, "404 410 444 limit") {
                    facts.warn(&file, format!("{name} may block paths or limit requests, which the site will not; to keep it, use --web {name}"));
                }
                routes.extend(targets);
                facts.took(&file, format!("left out the proxy {name}"));
            }
        }
        roles::remove(root, name);
    }
    routes
}

fn settings_of(service: &Node, reader: Reader<'_>) -> String {
    let mounted = reader.mounts(service).into_iter().filter(|(source, _)| source.starts_with('.'));
    let mut places: Vec<_> = mounted.map(|(source, _)| Reader::path(service, source)).collect();
    let mut texts = vec![roles::command_of(service)];
    if let Some(file) = reader.dockerfile(service) {
        // An image with pages of its own is an application.
        texts.extend(
            reader
                .folder
                .mentions(&file.path, &["--from", "/html"])
                .then(|| "file_server".to_owned()),
        );
        places.push(file.context);
    }
    let files = places.iter().flat_map(|place| reader.folder.below(place)).filter(|path| {
        ends_in(path, "conf cfg template") || has_word(path, "caddyfile envoy enabled available")
    });
    texts.extend(files.take(SETTINGS_MAX).map(|path| reader.folder.statements(path)));
    texts.join("\n")
}

/// The applications that `settings` name. Without any, those that the server depends on and that have a port.
fn targets_in(settings: &str, server: &Node, services: &[Node], reader: Reader<'_>) -> Routes {
    let others = || {
        services.iter().filter(|other| {
            other.key != server.key
                && matches!(reader.role(other), Role::Application | Role::WebServer)
        })
    };
    let mut targets = Routes::new();
    for word in settings.split(|c: char| c.is_whitespace() || ";\"'=".contains(c)) {
        let address = word.trim_start_matches("http://").trim_end_matches('/');
        let (host, port) = address.split_once(':').unwrap_or((address, ""));
        let is_address = !port.is_empty() || word.starts_with("http://");
        if let Some(other) = others().find(|other| {
            is_address
                && !host.is_empty()
                && [&other.key, other.text_at(&["container_name"])].contains(&host)
        }) {
            let known = targets.entry(other.key.clone()).or_default();
            *known = known.or(leading_port(port));
        }
    }
    if settings.trim().is_empty() {
        let awaited = server.children_of("depends_on");
        let called = others().filter(|other| {
            awaited.iter().any(|entry| entry.key == other.key)
                && port_of(other, reader, &Routes::new()).is_some_and(|port| port != 9000)
        });
        targets.extend(called.map(|other| (other.key.clone(), None)));
    }
    targets
}
