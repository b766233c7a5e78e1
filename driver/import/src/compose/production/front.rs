//! Chooses the service and the port that get the domain, and leaves out the proxies before them.

use std::collections::BTreeMap;

use driver_project::{
    Facts, check,
    meaning::{ends_in, has_word, is_one_of, leading_port},
    outcome::{ImportError, Result},
    yaml::Node,
};

use super::roles::{self, Reader, Role, depends_on};
use crate::compose::convert::Front;

/// The most files that are read as the settings of one web server.
const SETTINGS_MAX: usize = 50;
/// The directives with which a web server does more than pass requests on.
const RULES: &str = "alias try_files file_server fastcgi_pass php_fastcgi uwsgi_pass auth_basic basicauth basic_auth forward_auth auth_request deny internal 401 403";

/// The ports to which the project's own proxies pass requests, by service.
type Routes = BTreeMap<String, Option<u16>>;

pub(super) fn choose(
    root: &mut Node,
    reader: Reader<'_>,
    facts: &mut Facts,
) -> Result<Option<Front>> {
    let file = root.origin.path.display().to_string();
    let routes = remove_proxies(root, reader, facts);
    let all = root.children_of("services").to_vec();
    let port_of = |service: &Node| {
        let route = routes.get(&service.key);
        route.copied().flatten().or(reader.http_port(service)).or(route.map(|_| 80))
    };

    let servers = all.iter().filter(|service| port_of(service).is_some());
    let ranked: Vec<_> = servers
        .filter_map(|service| Some((rank(service, &all, reader, &routes)?, &service.key)))
        .collect();
    let best = ranked.iter().map(|(rank, _)| rank).min();
    let best =
        ranked.iter().filter(|(rank, _)| Some(rank) == best).map(|(_, name)| (*name).clone());
    let Some(name) = facts.choose_web(best.collect()) else { return Ok(None) };
    let service = all.iter().find(|service| service.key == name);
    let Some((service, port)) =
        service.and_then(|service| Some((service, facts.port.or(port_of(service))?)))
    else {
        let hint = "name a service with --web, and its port with --port";
        return Err(ImportError::hinted(
            format!("{file} has no service `{name}` with an HTTP port"),
            hint,
        ));
    };
    facts.guess(&file, check::PORT, format!("the site is {name} on port {port}"));

    for other in all
        .iter()
        .filter(|other| reader.role(other) != Role::Store && other.peek("profiles").is_none())
    {
        let public = reader
            .ports(other, "ports")
            .into_iter()
            .filter_map(|(number, is_public)| is_public.then_some(number));
        if let Some(closed) = public
            .chain(reader.routed_port(other))
            .find(|number| other.key != name || ![port, 443].contains(number))
        {
            facts.warn(&file, format!("port {closed} of {} is now private; to publish it, add a `[service]` with `domains` or `listen`", other.key));
        }
    }

    let mut behind = Routes::new();
    if reader.role(service) == Role::WebServer {
        let settings = settings_of(service, reader);
        let is_http = !has_word(&settings, "fastcgi uwsgi grpc stream");
        for (target, port) in targets_in(&settings, service, &all, reader) {
            // A web server resolves the names in its settings once, so it has to start again after those services.
            if !depends_on(service, &target.key) && !depends_on(target, &name) {
                root.put_text(
                    &["services", &name, "depends_on", &target.key, "condition"],
                    "service_started",
                );
            }
            behind
                .insert(target.key.clone(), port.or(reader.http_port(target)).filter(|_| is_http));
        }
    }
    Ok(Some(Front { service: name, port, behind, built_volumes: built_volumes(&all, reader) }))
}

/// Lower is better. `None` for a service that must not get the domain unasked.
fn rank(service: &Node, all: &[Node], reader: Reader<'_>, routes: &Routes) -> Option<[bool; 5]> {
    let is_own =
        |service: &Node| service.peek("build").is_some() || reader.role(service) == Role::WebServer;
    let is_routed = routes.contains_key(&service.key) || reader.routed_port(service).is_some();
    let is_reached = is_routed
        || reader
            .ports(service, "ports")
            .iter()
            .any(|(_, is_public)| *is_public || is_own(service));
    let is_alone = all.iter().all(|other| {
        reader.role(other) == Role::Store || reader.image(other) == reader.image(service)
    });
    let is_console = has_word(&service.key, "flower grafana prometheus kibana") && !is_alone;
    let is_off =
        reader.role(service) == Role::Store || is_console || service.peek("profiles").is_some();
    if is_off || !(is_reached || is_own(service) || is_alone) {
        return None;
    }

    let is_called = all.iter().any(|other| {
        depends_on(other, &service.key) && other.peek("ports").is_some() && is_own(other)
    });
    let has_name = ends_in(&service.key, "web app frontend www site");
    Some([
        !is_reached,
        !is_own(service),
        is_called,
        reader.role(service) != Role::WebServer,
        !has_name,
    ])
}

fn built_volumes(all: &[Node], reader: Reader<'_>) -> BTreeMap<String, String> {
    let servers = all.iter().filter(|service| reader.role(service) == Role::WebServer);
    let served: Vec<_> =
        servers.flat_map(|server| reader.mounts(server)).map(|(source, _)| source).collect();
    let mut found = BTreeMap::new();
    for service in
        all.iter().filter(|service| reader.is_own(service) && service.peek("profiles").is_none())
    {
        let workdir = reader.dockerfile(service).unwrap_or_default().stage().workdir;
        for (source, target) in reader.mounts(service) {
            let is_built =
                ends_in(&target, "static staticfiles assets public dist build modules vendor");
            if is_built || target.trim_end_matches('/') == workdir || served.contains(&source) {
                found.entry(source).or_insert_with(|| service.key.clone());
            }
        }
    }
    found
}

fn remove_proxies(root: &mut Node, reader: Reader<'_>, facts: &mut Facts) -> Routes {
    let file = root.origin.path.display().to_string();
    let all = root.children_of("services").to_vec();
    let mut routes = Routes::new();
    for service in &all {
        let name = &service.key;
        let labels = service.children_of("labels");
        if labels
            .iter()
            .any(|label| has_word(&label.key, "basicauth forwardauth ipallowlist ipwhitelist"))
        {
            facts.warn(&file, format!("the logins and address lists in the labels of {name} are left out; if they protected the site, give `[service.web]` a `basic_auth`"));
        }

        match reader.role(service) {
            _ if facts.choices.web.as_ref() == Some(name) => continue,
            Role::Application | Role::Store => continue,
            Role::Tool => facts.took(&file, format!("left out the tool {name}")),
            Role::Gateway => facts.took(&file, format!("left out the proxy {name}")),
            Role::WebServer => {
                let settings = settings_of(service, reader);
                let targets = targets_in(&settings, service, &all, reader);
                if targets.len() != 1
                    || settings.split([' ', '\t', '\n', ';']).any(|word| is_one_of(word, RULES))
                {
                    if has_word(&settings, "ssl tls")
                        || (reader.image(service) == "caddy" && !has_word(&settings, "80 8080"))
                    {
                        facts.warn(&file, format!("{name} stays, because it does more than pass requests on; it gets plain HTTP, so remove TLS and its redirect from its settings"));
                    }
                    continue;
                }
                routes.extend(targets.iter().map(|(target, port)| (target.key.clone(), *port)));
                let check = "if it blocks paths or limits requests, keep it with --web";
                facts.guess(
                    &file,
                    check,
                    format!("{name} only passes requests on, and is left out"),
                );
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
    let files = places.iter().flat_map(|place| reader.folder.below(place));
    let files = files.filter(|path| has_word(path, "conf cfg template caddyfile envoy enabled"));
    texts.extend(files.take(SETTINGS_MAX).map(|path| reader.folder.statements(path)));
    texts.join("\n")
}

/// The applications whose addresses are in `settings`, each with the port in that address.
fn targets_in<'a>(
    settings: &str,
    server: &Node,
    all: &'a [Node],
    reader: Reader<'_>,
) -> Vec<(&'a Node, Option<u16>)> {
    let words = settings.split(|c: char| c.is_whitespace() || ";\"'=".contains(c));
    let addresses = words
        .filter(|word| word.contains(':'))
        .map(|word| word.trim_start_matches("http://").trim_end_matches('/'));
    let addresses: Vec<_> =
        addresses.map(|address| address.split_once(':').unwrap_or((address, ""))).collect();

    let mut targets = Vec::new();
    for other in all.iter().filter(|other| {
        other.key != server.key
            && other.peek("profiles").is_none()
            && reader.role(other) != Role::Store
    }) {
        let names = [&other.key, other.text_at(&["container_name"])];
        let ports: Vec<_> = addresses
            .iter()
            .filter(|(host, _)| !host.is_empty() && names.contains(host))
            .map(|(_, port)| leading_port(port))
            .collect();
        targets.extend((!ports.is_empty()).then(|| (other, ports.into_iter().flatten().next())));
    }
    targets
}
