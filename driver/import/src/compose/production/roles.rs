//! Tells a project's own services from the databases, proxies and tools beside them.

use std::path::Path;

use driver_project::{
    Engine, Folder,
    dockerfile::Dockerfile,
    meaning::{has_word, image_name, is_one_of, leading_port},
    yaml::Node,
};

use crate::variables::Variables;

const STORES: &str = "cassandra clickhouse cockroach couchdb elasticsearch etcd influxdb kafka keydb meilisearch memcached minio mongo mongodb nats neo4j opensearch pgbouncer rabbitmq solr typesense zookeeper";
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
    pub(super) folder: &'a Folder<'a>,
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
        image_name(&image).to_owned()
    }

    pub(super) fn role(self, service: &Node) -> Role {
        let image = self.image(service);
        let rows = [(TOOLS, Role::Tool), (GATEWAYS, Role::Gateway), (WEB_SERVERS, Role::WebServer)];
        let is_store = Engine::named(&image).is_some()
            || has_word(&image, STORES)
            || is_one_of(&service.key, "db database postgres mysql redis");
        // A tool may be built on a language's image. It is the project itself if it copies code.
        if is_one_of(&service.key, TOOLS)
            && self.dockerfile(service).is_none_or(|file| file.copied.is_empty())
        {
            return Role::Tool;
        }
        let usual = if is_store { Role::Store } else { Role::Application };
        rows.iter().find(|(names, _)| is_one_of(&image, names)).map_or(usual, |(_, role)| *role)
    }

    /// The TCP ports in the container that `key` lists, each with the whole entry.
    pub(super) fn ports(self, service: &Node, key: &str) -> Vec<(u16, String)> {
        let mut all = Vec::new();
        for item in service.children_of(key) {
            let whole = self.variables.peek(&item.texts().join(" ")).value();
            let target = if item.is_map() { self.value(item, &["target"]) } else { whole.clone() };
            if !has_word(&whole, "udp") {
                all.extend(
                    target.rsplit(':').next().and_then(leading_port).map(|port| (port, whole)),
                );
            }
        }
        all
    }

    /// The source and the target of each mount.
    pub(super) fn mounts(self, service: &Node) -> Vec<(String, String)> {
        let mut all = Vec::new();
        for item in service.children_of("volumes") {
            let short = self.value(item, &[]);
            all.push(match short.split(':').collect::<Vec<_>>()[..] {
                _ if item.is_map() => {
                    (self.value(item, &["source"]), self.value(item, &["target"]))
                }
                [source, target, ..] => (source.to_owned(), target.to_owned()),
                _ => (String::new(), short.clone()),
            });
        }
        all
    }
}

pub(super) fn command_of(service: &Node) -> String {
    ["entrypoint", "command"]
        .iter()
        .filter_map(|key| service.peek(key))
        .flat_map(Node::texts)
        .collect::<Vec<_>>()
        .join(" ")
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
