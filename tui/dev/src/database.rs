//! Guesses which groups are databases. `dev` says whenever it leaves one running because of that.

use reconciler_core::desired::NodeSpec;

/// The starts of the names of programs and images.
const STORES: &str = "beanstalkd cassandra clickhouse cockroach couchdb elasticsearch etcd influx kafka \
    keydb mariadb meilisearch memcached minio mongo mysql nats neo4j opensearch pg_ctl pgvector postg \
    postmaster rabbitmq redis timescale typesense valkey";

pub fn is_container(spec: &NodeSpec) -> bool {
    spec.shape.image.is_some() || spec.is_built()
}

/// True if the file name of `path`, a program or an image, is that of a store.
pub fn is_store(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    STORES.split(' ').any(|store| name.starts_with(store))
}

/// True for a known store, and for other people's programs that have a place for data.
pub fn holds_data(spec: &NodeSpec) -> bool {
    let command = &spec.boot.command;
    // A shell's script may prepare the data before it starts the server.
    let last = command
        .last()
        .and_then(|script| script.rsplit([';', '&', '\n']).find(|part| !part.trim().is_empty()));
    let mut words = last.unwrap_or_default().split_whitespace();
    let scripted = words.find(|word| !["exec", "env"].contains(word) && !word.contains('='));
    let is_shell = command.get(1).is_some_and(|flag| flag.starts_with('-') && flag.ends_with('c'));
    let program = if is_shell { scripted } else { command.first().map(String::as_str) };
    let has_volume = spec.volume_mounts().iter().any(|mount| !mount.read_only);
    let runs_own_code = spec.is_built() || spec.source().is_some();
    program.is_some_and(is_store)
        || spec.shape.image.as_deref().is_some_and(is_store)
        || (!runs_own_code && (has_volume || spec.boot.uses_data()))
}
