//! Finds how a container reaches the driver's machine: at its network's gateway, or by a name if the
//! engine runs in a virtual machine.

use std::{
    env::consts,
    io,
    net::{IpAddr, Ipv4Addr, UdpSocket},
};

use bollard::{Docker, models::NetworkInspect, query_parameters::InspectNetworkOptions};
use executor_docker_engine::{
    Engine,
    error::{EngineError, Problem},
};
use executor_plugin::{BoxFuture, HostName};
use reconciler_model::{desired::NodeSpec, effect::EffectFailure, id::ResourceId};

use crate::context::DockerContext;

/// Docker Desktop and its like resolve this name, and forward its ports to the machine's loopback.
const HOST_NAME: &str = "host.docker.internal";

impl HostName for DockerContext {
    fn host_name<'a>(
        &'a self,
        spec: &'a NodeSpec,
    ) -> BoxFuture<'a, Result<Option<&'static str>, EffectFailure>> {
        Box::pin(async move {
            let is_apart = needs_name(self, spec).await.map_err(|problem| problem.failure())?;
            Ok(is_apart.then_some(HOST_NAME))
        })
    }
}

/// True if the engine's socket is on this machine, but its networks are not.
async fn needs_name(provider: &DockerContext, spec: &NodeSpec) -> Result<bool, Problem> {
    // tidy: reads the `/info` of the Docker Engine
    let engine = &provider.engine;
    if !engine.host.is_here() {
        return Ok(false);
    }
    let name = network(provider, spec)?;
    if name == "none" {
        return Ok(false);
    }
    if consts::OS != "linux" {
        return Ok(true);
    }
    // A socket proxy may hide `/info`, and an engine may have no default bridge. The other failures
    // must not pass for an answer, because that is kept for the life of the node.
    let info = match engine.get("/info".to_owned(), Engine::inspect_deadline()).await {
        Err(EngineError::Refused { status: 401..=405, .. }) => serde_json::Value::Null,
        info => info?,
    };
    // Another engine on this machine may have the same gateway.
    if info["OperatingSystem"] == "Docker Desktop" {
        return Ok(true);
    }
    // These have their networks elsewhere or create them late, and do not forward to loopback.
    let mut options = info["SecurityOptions"].as_array().into_iter().flatten();
    if options.any(|option| option == "name=rootless") || info.get("BuildahVersion").is_some() {
        return Ok(false);
    }
    let found = match inspect(provider, if name == "host" { "bridge" } else { &name }).await {
        Err(error) if error.is_absence() => return Ok(false),
        found => found?,
    };
    let is_bridge = found.driver.as_deref() == Some("bridge");
    Ok(is_bridge && gateway(found).is_some_and(is_foreign))
}

/// True if no interface of this machine has `address`.
fn is_foreign(address: Ipv4Addr) -> bool {
    UdpSocket::bind((address, 0))
        .is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
}

/// The gateway of the first network of a node with `spec`.
pub(crate) async fn find(provider: &DockerContext, spec: &NodeSpec) -> Result<IpAddr, Problem> {
    if !provider.engine.host.is_here() {
        return Err(Problem::Invalid("its engine is on another machine".to_owned()));
    }
    let name = network(provider, spec)?;
    match name.as_str() {
        "host" => return Ok(Ipv4Addr::LOCALHOST.into()),
        "none" => return Err(Problem::Invalid("it has no network".to_owned())),
        _ => {}
    }
    let missing = || Problem::Invalid(format!("its network {name} has no IPv4 gateway"));
    gateway(inspect(provider, &name).await?).map(IpAddr::from).ok_or_else(missing)
}

async fn inspect(provider: &DockerContext, name: &str) -> Result<NetworkInspect, EngineError> {
    let inspect = |client: Docker| async move {
        client.inspect_network(name, None::<InspectNetworkOptions>).await
    };
    provider.engine.call(Engine::inspect_deadline(), inspect).await
}

fn gateway(found: NetworkInspect) -> Option<Ipv4Addr> {
    let pools = found.ipam.and_then(|ipam| ipam.config).unwrap_or_default();
    pools.iter().find_map(|pool| {
        // An engine that was given only a subnet takes its first address, and may not report that.
        let base: Ipv4Addr = pool.subnet.as_ref()?.split_once('/')?.0.parse().ok()?;
        let first = Ipv4Addr::from_bits(base.to_bits().saturating_add(1));
        Some(pool.gateway.as_ref().and_then(|text| text.parse().ok()).unwrap_or(first))
    })
}

/// The name of that network at the engine.
fn network(provider: &DockerContext, spec: &NodeSpec) -> Result<String, Problem> {
    let Some(declared) = spec.network_attachments().into_iter().next() else {
        let name =
            spec.container().network_mode.or_else(|| provider.options.networks.first().cloned());
        return Ok(name.filter(|name| name != "default").unwrap_or_else(|| "bridge".to_owned()));
    };
    let id = ResourceId::network(declared.name);
    let record = provider.resources.get().and_then(|all| all.get(&id));
    let name = record.and_then(|record| record.location().map(ToOwned::to_owned));
    name.ok_or_else(|| Problem::Unavailable(format!("network {} does not exist yet", id.name)))
}
