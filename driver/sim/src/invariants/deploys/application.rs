//! Invariants of the groups, routes and schedules of a release.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{ClusterShape, ResourceSpec, SecretRef, ServiceSpec},
    id::ResourceId,
    release::{Kind, Outcome},
};

use super::course::{nodes, result_of, shapes};
use crate::{
    invariants::registry::{CheckResult, Invariant, invariant, unless},
    scenario::event::Event,
    simulation::Simulation,
};

pub(crate) const INVARIANTS: [Invariant; 2] = [
    invariant(
        "atomic-restores-all",
        "releases",
        "after a failed atomic release, all that a visitor or a node can observe is as it was",
        atomic_restores_all,
    ),
    invariant(
        "logins-stay",
        "traffic",
        "a deploy removes no login while nodes with the old code serve",
        logins_stay,
    ),
];

/// The text of each part of a shape, by its name.
type Parts = BTreeMap<String, String>;

/// Each part is compared whole, so that a new key is covered without a change here. Other invariants
/// check that the nodes and the gateways then follow the shape.
fn observable(shape: &ClusterShape) -> Parts {
    let mut parts = BTreeMap::new();
    for group in shape.groups().filter(|group| group.count > 0) {
        let name = &group.group;
        parts.insert(format!("group {name}"), format!("{group:?}"));
        let settings = shape.settings(name).cloned().unwrap_or_default();
        parts.insert(format!("the settings of {name}"), format!("{settings:?}"));
    }
    for (id, spec) in shape.resources() {
        parts.insert(id.to_string(), format!("{spec:?}"));
    }
    parts.insert("the ingress".to_owned(), format!("{:?}", shape.run_settings().ingress));
    parts.insert("the backups".to_owned(), format!("{:?}", shape.run_settings().backups));
    parts.insert("the secrets".to_owned(), format!("{:?}", shape.origin().releases.values.current));
    parts
}

fn atomic_restores_all(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    // In other scripts a person scales and stops groups meanwhile, which no rollback undoes.
    if !sim.setup().is_some_and(|setup| !setup.atomic_off && setup.edits.is_some()) {
        return Ok(());
    }
    let Some(row) = sim.disk.shape() else { return Ok(()) };
    let releases = &row.shape.origin().releases;
    // A login that the failed release has added stays until its nodes are gone.
    let is_due = matches!(event, Event::Settled { .. })
        || (shapes(event).is_some() && releases.pending.is_none());
    let [.., good, failed, rollback] = &*releases.list else { return Ok(()) };
    if !is_due
        || row.shape.origin().down
        || rollback.kind != Kind::AutomaticRollback
        || result_of(sim, good) != Some(Outcome::Deployed)
    {
        return Ok(());
    }
    let Some(earlier) = sim.truth.replaced.get(&failed.number) else { return Ok(()) };
    sim.coverage.count();

    // The pending part of a release ends when that is reported as deployed.
    let Some(deployed) = sim.truth.replaced.get(&rollback.number) else { return Ok(()) };
    if deployed.origin().releases.pending.is_some() {
        return compare(&observable(earlier), &observable(&row.shape));
    }

    // A login that was reported as deployed stays, as in a manual rollback.
    only_logins_differ(earlier, deployed, &row.shape)
}

fn compare(before: &Parts, after: &Parts) -> CheckResult {
    for part in before.keys().chain(after.keys()) {
        unless(before.get(part) != after.get(part), || {
            format!("{part} was {:?}, and is {:?}", before.get(part), after.get(part))
        })?;
    }
    Ok(())
}

/// Checks that `restored` is `earlier`, except that each path that had a login in `deployed` has one.
fn only_logins_differ(
    earlier: &ClusterShape,
    deployed: &ClusterShape,
    restored: &ClusterShape,
) -> CheckResult {
    let mut after = observable(&without_logins(restored));

    // A path with a login of its own may remain, if the earlier nodes answer it.
    for (name, service) in deployed.services() {
        let Some(route) = &service.http else { continue };
        if route.options.basic_auth.is_none() || earlier.services().any(|(old, _)| old == name) {
            continue;
        }
        after.remove(&ResourceId::service(name.clone()).to_string());

        let path = &route.path;
        let group = |shape| service_of(shape, path).map(|service| &service.group);
        unless(group(restored) != group(earlier), || format!("`{path}/` goes to another group"))?;
        unless(!asks_login(restored, path), || format!("`{path}/` has lost its login"))?;
    }
    compare(&observable(&without_logins(earlier)), &after)?;

    for route in earlier.services().filter_map(|(_, service)| service.http.as_ref()) {
        let path = &route.path;
        let expected = login(deployed, path).or(login(earlier, path));
        let found = login(restored, path);
        unless(found != expected, || format!("`{path}/` asks for {found:?}, not {expected:?}"))?;
    }
    Ok(())
}

fn without_logins(shape: &ClusterShape) -> ClusterShape {
    let mut open = shape.clone();
    for (name, service) in shape.services() {
        let mut service = service.clone();
        if let Some(route) = &mut service.http {
            route.options.basic_auth = None;
        }
        open = open.with_resource(name.clone(), ResourceSpec::Service(service));
    }
    open
}

/// The service that gets a request for `path`.
fn service_of<'a>(shape: &'a ClusterShape, path: &str) -> Option<&'a ServiceSpec> {
    let routes =
        shape.services().filter_map(|(_, service)| Some((service, service.http.as_ref()?)));
    let matching = routes.filter(|(_, route)| path.starts_with(&route.path));
    matching.max_by_key(|(_, route)| route.path.len()).map(|(service, _)| service)
}

fn login<'a>(shape: &'a ClusterShape, path: &str) -> Option<&'a SecretRef> {
    service_of(shape, path)?.http.as_ref()?.options.basic_auth.as_ref()
}

/// True if a request for `path` gets nothing without a login.
fn asks_login(shape: &ClusterShape, path: &str) -> bool {
    service_of(shape, path).is_none() || login(shape, path).is_some()
}

fn logins_stay(sim: &Simulation, event: &Event<'_>) -> CheckResult {
    let Some((_, new)) = shapes(event) else { return Ok(()) };
    let [.., good, last] = &*new.origin().releases.list else { return Ok(()) };
    if last.kind != Kind::Deploy || result_of(sim, good) != Some(Outcome::Deployed) {
        return Ok(());
    }
    let Some(earlier) = sim.truth.replaced.get(&last.number) else { return Ok(()) };
    for (_, service) in earlier.services().chain(new.services()) {
        let (Some(route), Some(group)) = (&service.http, new.group(&service.group)) else {
            continue;
        };
        let has_old_code =
            nodes(sim, &group.group).any(|node| node.revision != group.revision && node.is_ready());
        if has_old_code && asks_login(earlier, &route.path) {
            sim.coverage.count();
            unless(!asks_login(new, &route.path), || {
                format!("`{}/` is open while {} has the old code", route.path, group.group)
            })?;
        }
    }
    Ok(())
}
