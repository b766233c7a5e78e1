//! The networks that a container joins, and its names on each.

use std::{collections::HashMap, net::IpAddr, time::Instant};

use bollard::{
    Docker,
    models::{
        ContainerCreateBody, EndpointIpamConfig, EndpointSettings, NetworkConnectRequest,
        NetworkingConfig,
    },
};
use executor_docker_engine::error::Problem;
use reconciler_model::{
    desired::{ContainerSettings, NetworkAttachment},
    effect::NodeRequest,
    id::ResourceId,
};

use crate::context::DockerContext;

/// The engine's built-in networks, which do not support aliases.
const BUILT_IN: [&str; 4] = ["bridge", "default", "host", "none"];

/// Networks by their names at the engine. With none, a container is on the engine's bridge.
#[derive(Debug, Default)]
pub(crate) struct Membership(Vec<(String, EndpointSettings)>);

impl Membership {
    /// The networks of a node: those of its group, or else those of the provider's options.
    pub(crate) fn of(provider: &DockerContext, request: &NodeRequest) -> Result<Self, Problem> {
        let container = request.spec.container();
        let (group, number) = (&request.slot.group, request.slot.index.saturating_add(1));
        let in_compose =
            container.compose_project.map(|project| format!("{project}-{group}-{number}"));
        let member = |name: String, own: Option<&NetworkAttachment>| {
            let mut names = vec![request.slot.to_string(), request.slot.group.to_string()];
            names.extend(own.iter().flat_map(|own| &own.aliases).cloned());
            names.extend(in_compose.clone());
            names.extend(container.service_names.iter().flatten().cloned());
            let settings = EndpointSettings {
                aliases: (!BUILT_IN.contains(&name.as_str())).then_some(names),
                ipam_config: own.and_then(|own| own.address).map(fixed),
                ..EndpointSettings::default()
            };
            (name, settings)
        };
        let declared = request.spec.network_attachments();
        if declared.is_empty() {
            let mode = container.network_mode;
            let names = mode.map_or_else(|| provider.options.networks.clone(), |mode| vec![mode]);
            let of_host = container.service_names.iter().map(|_| super::of_host::name(provider));
            return Ok(Self(of_host.chain(names).map(|name| member(name, None)).collect()));
        }
        let find = |one: &NetworkAttachment| {
            let id = ResourceId::network(one.name.clone());
            let record = provider.resources.get().and_then(|all| all.get(&id));
            let name = record.and_then(|record| record.location().map(ToOwned::to_owned));
            let missing =
                || Problem::Unavailable(format!("network {} does not exist yet", id.name));
            Ok(member(name.ok_or_else(missing)?, Some(one)))
        };
        declared.iter().map(find).collect::<Result<_, _>>().map(Self)
    }

    /// The same networks without the node's names and addresses, for a helper container.
    pub(crate) fn anonymous(self) -> Self {
        Self(self.0.into_iter().map(|(name, _)| (name, EndpointSettings::default())).collect())
    }

    /// The network that is given at creation. Older engines accept only one there.
    pub(crate) fn first(&self) -> Option<&str> {
        self.0.first().map(|(name, _)| name.as_str())
    }

    /// Puts a container that is about to be created on the first network.
    pub(crate) fn apply(&self, body: &mut ContainerCreateBody) {
        let Some((name, settings)) = self.0.first() else { return };
        let endpoints_config = Some(HashMap::from([(name.clone(), settings.clone())]));
        let is_own = !name.starts_with(ContainerSettings::GROUP_NETWORK);
        body.networking_config = is_own.then_some(NetworkingConfig { endpoints_config });
        body.host_config.get_or_insert_default().network_mode = Some(name.clone());
    }
}

/// Connects the container `id` to each network after the first, except those that it `has`.
pub(crate) async fn connect_rest(
    provider: &DockerContext,
    networks: &Membership,
    id: &str,
    has: &[String],
    limit: Instant,
) -> Result<(), Problem> {
    for (name, settings) in networks.0.iter().skip(1).filter(|(name, _)| !has.contains(name)) {
        let endpoint_config = Some(settings.clone());
        let request = NetworkConnectRequest { container: id.to_owned(), endpoint_config };
        let connect = |client: Docker| async move { client.connect_network(name, request).await };
        provider.engine.call(limit, connect).await?;
    }
    Ok(())
}

fn fixed(address: IpAddr) -> EndpointIpamConfig {
    let text = Some(address.to_string());
    let (ipv4_address, ipv6_address) = if address.is_ipv4() { (text, None) } else { (None, text) };
    EndpointIpamConfig { ipv4_address, ipv6_address, ..EndpointIpamConfig::default() }
}
