//! Finds the address at which a probe reaches a container port that it names by number.

use bollard::models::NetworkSettings;
use executor_docker_engine::{Engine, error::Problem};
use reconciler_model::{
    observed::{Endpoint, LeaseFacts},
    redact::Redacted,
};

use crate::context::DockerContext;

/// The published port if there is one, and otherwise the container's own address if the engine is
/// on this machine.
pub(crate) async fn find(
    provider: &DockerContext,
    lease: &LeaseFacts,
    endpoint: &Endpoint,
    port: u16,
) -> Result<(String, u16), Redacted> {
    let container =
        provider.engine.inspect_container(lease.id.as_str(), Engine::inspect_deadline()).await;
    let container = container.map_err(|error| Problem::from(error).message())?;
    let network = container.network_settings.unwrap_or_default();
    if network.networks.as_ref().is_some_and(|all| all.contains_key("host")) {
        return Ok((endpoint.host.to_string(), port));
    }
    if let Some(published) = published(&network, port) {
        return Ok((endpoint.host.to_string(), published));
    }
    let networks = network.networks.unwrap_or_default().into_values();
    let own = networks.filter_map(|network| network.ip_address).filter(|ip| !ip.is_empty()).min();
    own.filter(|_| provider.engine.host.is_here()).map(|ip| (ip, port)).ok_or_else(|| {
        Redacted::new(&format!(
            "container port {port} is not published; add it to `boot.ports`, as in {{ probe = {port} }}"
        ))
    })
}

fn published(network: &NetworkSettings, port: u16) -> Option<u16> {
    let bindings = network.ports.as_ref()?.get(&format!("{port}/tcp"))?.as_ref()?;
    bindings.iter().find_map(|binding| binding.host_port.as_ref()?.parse().ok())
}
