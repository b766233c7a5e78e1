//! Decides which domains the gateways serve.
//!
//! A cluster serves the domains of its Pods itself. But after a move, DNS still leads to the old gateway, so
//! that serves the Pods until the file retires it.

use alloc::collections::BTreeSet;

use crate::{
    desired::{ClusterShape, ServiceSpec},
    id::{ProviderName, ResourceId, ResourceName},
    observed::ClusterState,
    redact::Redacted,
    run_record::SupportKind,
};

/// True for a provider that serves domains itself.
pub type IsCluster<'a> = &'a dyn Fn(&ProviderName) -> bool;

/// True if the group of the service `name` is declared on a cluster.
pub fn is_on_cluster(shape: &ClusterShape, name: &ResourceName, is_cluster: IsCluster<'_>) -> bool {
    let group = service(shape, name).and_then(|service| shape.group(&service.group));
    group.is_some_and(|group| is_cluster(&group.spec.provider))
}

/// True if gateways serve the domains of `name`.
pub fn has_gateway(shape: &ClusterShape, name: &ResourceName, is_cluster: IsCluster<'_>) -> bool {
    let Some(http) = service(shape, name).and_then(|service| service.http.as_ref()) else {
        return false;
    };
    !is_on_cluster(shape, name, is_cluster)
        || (shape.origin().kept_gateways.contains(name) && !http.native.retires_gateway)
}

/// The services that have had a gateway, once `live` has become `target`. A retired one stays among them, so
/// that the retirement can be undone.
pub fn kept(
    live: &ClusterShape,
    target: &ClusterShape,
    is_cluster: IsCluster<'_>,
) -> BTreeSet<ResourceName> {
    let mut names = BTreeSet::new();
    if live.origin().down {
        return names;
    }
    for (name, _) in live.services() {
        let moves = has_gateway(live, name, is_cluster) && is_on_cluster(target, name, is_cluster);
        if moves || live.origin().kept_gateways.contains(name) {
            names.insert(name.clone());
        }
    }
    names
}

fn service<'a>(shape: &'a ClusterShape, name: &ResourceName) -> Option<&'a ServiceSpec> {
    shape.services().find(|(other, _)| *other == name).map(|(_, spec)| spec)
}

/// A service whose gateway `target` closes although its Ingress does not work, and the reason for that.
pub fn closed_too_early<'a>(
    observed: &'a ClusterState,
    live: &ClusterShape,
    target: &'a ClusterShape,
    is_cluster: IsCluster<'_>,
) -> Option<(&'a ResourceName, &'a Redacted)> {
    let mut closed = target.services().filter(|(name, service)| {
        has_gateway(live, name, is_cluster)
            && service.http.as_ref().is_some_and(|http| http.native.retires_gateway)
    });
    closed.find_map(|(name, _)| {
        let kind = SupportKind::Resource { id: ResourceId::service(name.clone()) };
        Some((
            name,
            observed
                .run_record()
                .supports
                .iter()
                .find(|support| support.kind == kind)?
                .trouble
                .as_ref()?,
        ))
    })
}
