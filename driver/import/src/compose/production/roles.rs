//! Tells a project's own services from the databases, proxies and tools beside them.

use std::path::Path;

use driver_project::{
    Engine, Folder,
    dockerfile::Dockerfile,
    meaning::{base_name, ends_in, has_word, http_port, is_one_of, leading_port},
    yaml::Node,
};

use crate::variables::Variables;

const STORES: &str = "cassandra clickhouse cockroach couchdb elasticsearch etcd influxdb kafka keycloak keydb localstack meilisearch memcached minio mongo mongodb nats neo4j opensearch pgbouncer rabbitmq solr typesense zookeeper";
const TOOLS: &str = "adminer cloudbeaver dozzle mailcatcher maildev mailhog mailpit mongo-express pgadmin pgadmin4 pgweb phpmyadmin portainer portainer-ce redis-commander redisinsight watchtower";
/// These do only what the gateway does.
const GATEWAYS: &str = "acme-companion caddy-docker-proxy certbot cloudflared https-portal letsencrypt-nginx-proxy-companion nginx-proxy nginx-proxy-manager swag traefik";
const WEB_SERVERS: &str = "caddy envoy haproxy httpd nginx nginx-unprivileged openresty";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Application,
    Store,
    Tool,
    Gateway,
    /// It may serve the application's files, or only pass requests on.
    WebServer,
}

/// Reads services without marking their keys as used.
#[derive(Clone, Copy)]
pub(super) struct Reader<'a> {
    pub(super) folder: &'a Folder,
    pub(super) variables: &'a Variables,
}

impl Reader<'_> {
    pub(super) fn value(self, node: &Node, path: &[&str]) -> String {
        self.variables.peek(node.text_at(path)).value()
    }

    /// The path `written` in the file of `node`, from the project's folder.
    pub(super) fn path(node: &Node, written: impl AsRef<Path>) -> String {
        let path = executor_source::scan::normalized(&node.origin.base.join(written));
        if path.as_os_str().is_empty() { ".".to_owned() } else { path.display().to_string() }
    }

    pub(super) fn dockerfile(self, service: &Node) -> Option<Dockerfile> {
        let build = service.peek("build")?;
        let given = |key| Some(self.value(build, &[key])).filter(|text| !text.is_empty());
        let context = given("context").unwrap_or_default();
        let name = given("dockerfile").unwrap_or("Dockerfile".to_owned());
        let mut file =
            Dockerfile::read(self.folder, &Self::path(build, Path::new(&context).join(name)));
        file.context = Self::path(build, context);
        file.target = given("target");
        Some(file)
    }

    /// The name of its image, or of the one that it is built on.
    pub(super) fn image(self, service: &Node) -> String {
        let image = self
            .dockerfile(service)
            .map_or_else(|| self.value(service, &["image"]), |file| file.stage().base);
        base_name(&image).to_owned()
    }

    pub(super) fn role(self, service: &Node) -> Role {
        let image = self.image(service);
        // A tool may be built on a language's image. It is the project itself if it copies code.
        let has_code =
            || self.dockerfile(service).is_some_and(|file| !file.stage().copied.is_empty());
        match &image {
            _ if is_one_of(&service.key, TOOLS) && !has_code() => Role::Tool,
            name if is_one_of(name, TOOLS) => Role::Tool,
            name if is_one_of(name, GATEWAYS) => Role::Gateway,
            name if is_one_of(name, WEB_SERVERS) => Role::WebServer,
            name if Engine::named(name).is_some() || has_word(name, STORES) => Role::Store,
            _ if is_one_of(&service.key, "db database postgres mysql redis") => Role::Store,
            _ => Role::Application,
        }
    }

    /// True for an application that is built from the project.
    pub(super) fn is_own(self, service: &Node) -> bool {
        service.peek("build").is_some() && self.role(service) == Role::Application
    }

    /// The TCP ports in the container that `key` lists, each with whether other machines can reach it.
    pub(super) fn ports(self, service: &Node, key: &str) -> Vec<(u16, bool)> {
        let mut all = Vec::new();
        for item in service.children_of(key) {
            let whole = self.variables.peek(&item.texts().join(" ")).value();
            let target = if item.is_map() { self.value(item, &["target"]) } else { whole.clone() };
            let port = target
                .rsplit(':')
                .next()
                .and_then(leading_port)
                .filter(|_| !has_word(&whole, "udp"));
            let is_local =
                whole.split([':', ' ']).any(|part| is_one_of(part, "127.0.0.1 localhost 1]"));
            all.extend(port.map(|port| (port, !is_local)));
        }
        all
    }

    /// The port on which the service seems to serve HTTP.
    pub(super) fn http_port(self, service: &Node) -> Option<u16> {
        let listed = |key| {
            let all = self.ports(service, key);
            let is_public = all.iter().any(|(_, is_public)| *is_public);
            let best = all.iter().filter(|(_, reach)| *reach == is_public).map(|(port, _)| *port);
            http_port(&best.collect::<Vec<_>>())
        };
        let of_variable = leading_port(&self.value(service, &["environment", "PORT"]));
        let declared =
            self.routed_port(service).or(listed("ports")).or(listed("expose")).or(of_variable);
        declared.or_else(|| self.dockerfile(service)?.stage().port())
    }

    /// The port to which Traefik or nginx-proxy sends requests.
    pub(super) fn routed_port(self, service: &Node) -> Option<u16> {
        let mut entries =
            service.children_of("labels").iter().chain(service.children_of("environment"));
        let entry = entries
            .find(|entry| has_word(&entry.key, "traefik virtual") && ends_in(&entry.key, "port"))?;
        leading_port(&self.value(entry, &[]))
    }

    /// The source and the target of each mount.
    pub(super) fn mounts(self, service: &Node) -> Vec<(String, String)> {
        let mut all = Vec::new();
        for item in service.children_of("volumes") {
            let short = self.value(item, &[]);
            let (source, rest) = short.split_once(':').unwrap_or(("", &short));
            let short = (source.to_owned(), rest.split(':').next().unwrap_or(rest).to_owned());
            let long = (self.value(item, &["source"]), self.value(item, &["target"]));
            all.push(if item.is_map() { long } else { short });
        }
        all
    }
}

pub(super) fn command_of(service: &Node) -> String {
    let parts = ["entrypoint", "command"].into_iter().filter_map(|key| service.peek(key));
    parts.flat_map(Node::texts).collect::<Vec<_>>().join(" ")
}

pub(super) fn has_variable(service: &Node, name: &str) -> bool {
    service.children_of("environment").iter().any(|entry| entry.key == name)
}

pub(super) fn depends_on(service: &Node, other: &str) -> bool {
    service.children_of("depends_on").iter().any(|entry| entry.key == other)
}

pub(super) fn services_mut(root: &mut Node) -> &mut [Node] {
    root.peek_mut("services").map(Node::children_mut).unwrap_or_default()
}

/// Removes a service, and the dependencies on it.
pub(super) fn remove(root: &mut Node, name: &str) {
    let Some(services) = root.peek_mut("services") else { return };
    services.retain(|service| service.key != name);
    for entry in services.children_mut().iter_mut().flat_map(Node::children_mut) {
        if is_one_of(&entry.key, "depends_on links volumes_from") {
            entry.retain(|other| {
                other.key != name && other.text_at(&[]).split(':').next() != Some(name)
            });
        }
    }
}
