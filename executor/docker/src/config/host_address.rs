//! Finds the address at which a container reaches the driver's machine: its network's gateway.

use std::net::{IpAddr, Ipv4Addr};

use bollard::{Docker, query_parameters::InspectNetworkOptions};
use reconciler_model::{desired::NodeSpec, id::ResourceId};

use crate::{context::DockerContext, error::Problem};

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
    let name = name.as_str();
    let inspect = |client: Docker| async move {
        client.inspect_network(name, None::<InspectNetworkOptions>).await
    };
    let found = provider.engine.call(DockerContext::inspect_deadline(), inspect).await?;
    let pools = found.ipam.and_then(|ipam| ipam.config).unwrap_or_default();
    let gateway = pools.iter().find_map(|pool| {
        // An engine that was given only a subnet takes its first address, and may not report that.
        let base: Ipv4Addr = pool.subnet.as_ref()?.split_once('/')?.0.parse().ok()?;
        let first = Ipv4Addr::from_bits(base.to_bits().saturating_add(1));
        Some(pool.gateway.as_ref().and_then(|text| text.parse().ok()).unwrap_or(first))
    });
    let missing = || Problem::Invalid(format!("its network {name} has no IPv4 gateway"));
    gateway.map(IpAddr::from).ok_or_else(missing)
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
