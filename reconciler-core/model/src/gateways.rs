//! Decides which domains the gateways serve, and which Pods still depend on the driver's machine.
//!
//! A cluster serves the domains of its Pods itself. But after a move, DNS still leads to the old gateway, so
//! that serves the Pods until the file retires it. A Pod likewise keeps the addresses that it started with.

use alloc::collections::{BTreeMap, BTreeSet};

use crate::{
    desired::{ClusterShape, GroupKind, OutsideCaller, RunNodeGroupSpec, ServiceSpec},
    id::{GroupId, ProviderName, ResourceId, ResourceName},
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

/// The first service that the Pods of `group` call outside the cluster, if they are started under `shape`.
fn outside_call(
    shape: &ClusterShape,
    group: &RunNodeGroupSpec,
    is_cluster: IsCluster<'_>,
) -> Option<OutsideCaller> {
    if group.count == 0 || !is_cluster(&group.spec.provider) {
        return None;
    }
    let mut used = group.spec.services_used().into_iter();
    let service = used.find(|name| !is_on_cluster(shape, name, is_cluster))?;
    Some(OutsideCaller { revision: group.revision, round: group.power.least_round(), service })
}

/// The groups whose Pods may have an address on the driver's machine, once `live` has become `target`.
/// An entry outlasts its revision, since a failed update keeps the old Pods.
pub fn outside_callers(
    live: &ClusterShape,
    target: &ClusterShape,
    is_cluster: IsCluster<'_>,
) -> BTreeMap<GroupId, OutsideCaller> {
    let mut callers = live.origin().outside_callers.clone();
    for shape in [live, target] {
        for group in shape.groups() {
            if let Some(call) = outside_call(shape, group, is_cluster) {
                callers.insert(group.group.clone(), call);
            }
        }
    }
    callers.retain(|name, _| target.group(name).is_some_and(|group| group.count > 0));
    callers
}

/// The groups whose Pods would lose a service if the driver left its machine, each with that service.
pub fn tied_to_driver(
    shape: &ClusterShape,
    is_cluster: IsCluster<'_>,
) -> BTreeMap<GroupId, ResourceName> {
    let mut tied = BTreeMap::new();
    for (name, call) in outside_callers(shape, shape, is_cluster) {
        let runs = shape.group(&name).is_some_and(|group| {
            group.revision == call.revision && group.power.least_round() == call.round
        });
        if runs {
            tied.insert(name, call.service);
        }
    }
    tied
}

/// The unchanged groups of Pods that call a service which leaves the cluster, each with that service. Its
/// address there ends with its last Pod, so they must restart.
pub fn callers_left_behind(
    live: &ClusterShape,
    target: &ClusterShape,
    is_cluster: IsCluster<'_>,
) -> BTreeMap<GroupId, ResourceName> {
    let mut callers = BTreeMap::new();
    for group in target.groups().filter(|group| is_cluster(&group.spec.provider)) {
        let is_unchanged =
            live.group(&group.group).is_some_and(|old| old.revision == group.revision);
        if !is_unchanged || group.policy.kind != GroupKind::Service {
            continue;
        }
        let leaving = group.spec.services_used().into_iter().find(|name| {
            is_on_cluster(live, name, is_cluster) && !is_on_cluster(target, name, is_cluster)
        });
        callers.extend(leaving.map(|service| (group.group.clone(), service)));
    }
    callers
}
