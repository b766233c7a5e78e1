//! Tells a project's own services from the databases, proxies and tools beside them.

use std::ops::Deref;

use driver_project::{
    Engine, Folder,
    dockerfile::{Dockerfile, Stage},
    meaning::{base_name, ends_in, has_word, http_port, is_one_of, leading_port},
    yaml::Node,
};

use crate::compose::build;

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

/// A copy of a service. Reading it marks no key of the file as used.
pub(super) struct Service {
    node: Node,
    pub(super) role: Role,
    /// The name of its image, or of the one that it is built on.
    pub(super) image: String,
    pub(super) dockerfile: Option<Dockerfile>,
    /// The source and the target of each mount.
    pub(super) mounts: Vec<(String, String)>,
}

impl Deref for Service {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

/// The services as they are now.
pub(super) fn services(root: &Node, folder: &Folder) -> Vec<Service> {
    root.children_of("services").iter().map(|node| Service::read(node, folder)).collect()
}

impl Service {
    pub(super) fn read(node: &Node, folder: &Folder) -> Self {
        let settings = node.peek("build").map(build::settings);
        let dockerfile = settings.map(|settings| Dockerfile::of_build(folder, &settings));
        let stage = dockerfile.as_ref().map(Dockerfile::stage);
        // A tool may be built on a language's image. It is the project itself if it copies code.
        let has_code = stage.as_ref().is_some_and(|stage| !stage.copied.is_empty());
        let image =
            base_name(&stage.map_or(node.value_at(&["image"]), |stage| stage.base)).to_owned();

        let role = match &image {
            _ if is_one_of(&node.key, TOOLS) && !has_code => Role::Tool,
            name if is_one_of(name, TOOLS) => Role::Tool,
            name if is_one_of(name, GATEWAYS) => Role::Gateway,
            name if is_one_of(name, WEB_SERVERS) => Role::WebServer,
            name if Engine::named(name).is_some() || has_word(name, STORES) => Role::Store,
            _ if is_one_of(&node.key, "db database postgres mysql redis") => Role::Store,
            _ => Role::Application,
        };
        let mounts = node.children_of("volumes").iter().map(mount).collect();
        Self { node: node.clone(), role, image, dockerfile, mounts }
    }

    /// True for an application that is built from the project.
    pub(super) fn is_own(&self) -> bool {
        self.has("build") && self.role == Role::Application
    }

    /// False for a store, and for a service that runs only with a profile.
    pub(super) fn may_serve(&self) -> bool {
        self.role != Role::Store && !self.has("profiles")
    }

    /// True if it mounts the project's folder, as is usual in development.
    pub(super) fn mounts_code(&self) -> bool {
        self.mounts.iter().any(|(source, _)| is_code(source))
    }

    pub(super) fn depends_on(&self, other: &Self) -> bool {
        self.peek_at(&["depends_on", &other.key]).is_some()
    }

    pub(super) fn has_variable(&self, name: &str) -> bool {
        self.peek_at(&["environment", name]).is_some()
    }

    pub(super) fn command(&self) -> String {
        let parts = ["entrypoint", "command"].into_iter().filter_map(|key| self.peek(key));
        parts.flat_map(Node::texts).collect::<Vec<_>>().join(" ")
    }

    /// The TCP ports in the container that `key` lists, each with whether other machines can reach it.
    pub(super) fn ports(&self, key: &str) -> Vec<(u16, bool)> {
        let mut all = Vec::new();
        for item in self.children_of(key) {
            let whole = item.origin.variables.peek(&item.texts().join(" ")).value();
            let target = if item.is_map() { item.value_at(&["target"]) } else { whole.clone() };
            let is_local =
                whole.split([':', ' ']).any(|part| is_one_of(part, "127.0.0.1 localhost 1]"));
            let port = target.rsplit(':').next().and_then(leading_port);
            all.extend(port.filter(|_| !has_word(&whole, "udp")).map(|port| (port, !is_local)));
        }
        all
    }

    pub(super) fn public_ports(&self) -> Vec<u16> {
        self.ports("ports").iter().filter_map(|(port, public)| public.then_some(*port)).collect()
    }

    /// The port on which the service seems to serve HTTP.
    pub(super) fn http_port(&self) -> Option<u16> {
        let mut listed = self.ports("ports");
        listed.extend(self.ports("expose"));
        let any = || http_port(&listed.iter().map(|(port, _)| *port).collect::<Vec<_>>());
        let of_variable = leading_port(&self.value_at(&["environment", "PORT"]));
        let declared = self.routed_port().or(http_port(&self.public_ports())).or_else(any);
        let usual = (self.role == Role::WebServer && self.has("ports")).then_some(80);
        declared.or(of_variable).or(self.stage().port()).or(usual)
    }

    /// False for an application that speaks `FastCGI` or uwsgi to its web server.
    pub(super) fn speaks_http(&self) -> bool {
        let Stage { base, command, .. } = self.stage();
        let programs = [base, command, self.command(), self.value_at(&["image"])];
        !has_word(&programs.join(" "), "fpm uwsgi")
    }

    /// The stage that it is built from. It is empty for a published image.
    pub(super) fn stage(&self) -> Stage {
        self.dockerfile.as_ref().map(Dockerfile::stage).unwrap_or_default()
    }

    /// The port to which Traefik or nginx-proxy sends requests.
    pub(super) fn routed_port(&self) -> Option<u16> {
        let mut entries = self.children_of("labels").iter().chain(self.children_of("environment"));
        let is_route = |key| has_word(key, "traefik virtual") && ends_in(key, "port");
        leading_port(&entries.find(|entry| is_route(&entry.key))?.value_at(&[]))
    }
}

fn mount(item: &Node) -> (String, String) {
    if item.is_map() {
        return (item.value_at(&["source"]), item.value_at(&["target"]));
    }
    let short = item.value_at(&[]);
    let (source, rest) = short.split_once(':').unwrap_or(("", &short));
    (source.to_owned(), rest.split(':').next().unwrap_or(rest).to_owned())
}

pub(super) fn is_code(source: &str) -> bool {
    is_one_of(source, ". ./")
}

/// Removes a service, and the dependencies on it.
pub(super) fn remove(root: &mut Node, name: &str) {
    let Some(services) = root.peek_mut("services") else { return };
    services.retain(|service| service.key != name);
    for entry in services.children_mut().iter_mut().flat_map(Node::children_mut) {
        if is_one_of(&entry.key, "depends_on links volumes_from") {
            entry.retain(|it| it.key != name && it.text_at(&[]).split(':').next() != Some(name));
        }
    }
}
