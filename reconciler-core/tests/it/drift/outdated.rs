//! A deploy replaces the nodes of a service that run with other secrets than it would give them.

#![cfg(test)]

use std::sync::Arc;

use reconciler_core::{
    desired::{ApplyOptions, ClusterShape, GroupKind, NodeSpec, Policy, SecretRef},
    drift::outdated_services,
    observed::StageName,
};

use crate::support::builders::{group, in_stage, shape_with, slot, stage, state};

fn token() -> SecretRef {
    "env:TOKEN".parse().unwrap()
}

/// A group of one node that has the secret.
fn web(kind: GroupKind) -> ClusterShape {
    let plain = shape_with(1, &[("web", 1, "v1")], &Policy { kind, ..Policy::default() });
    let mut spec = NodeSpec::clone(&plain.group(&group("web")).unwrap().spec);
    spec.boot.secret_env.insert("TOKEN".to_owned(), token());
    plain.with_specs([(group("web"), Arc::new(spec))])
}

/// A deploy that has found another value than the node of `live` was started with.
fn with_changed_value(live: &ClusterShape) -> ApplyOptions {
    let mut request = ApplyOptions::default();
    let node = (slot("web-0"), live.group(&group("web")).unwrap().revision);
    request.changed_secrets.insert(node, [token()].into());
    request
}

fn is_outdated(live: &ClusterShape, reached: StageName, request: &ApplyOptions) -> bool {
    let seen = state([in_stage(live, "web-0", stage(reached))]);
    !outdated_services(&seen, live, live, request).is_empty()
}

#[test]
fn only_a_running_service_is_replaced_for_a_changed_secret() {
    let service = web(GroupKind::Service);
    assert!(is_outdated(&service, StageName::Dormant, &with_changed_value(&service)));
    assert!(!is_outdated(&service, StageName::Dormant, &ApplyOptions::default()));
    assert!(!is_outdated(&service, StageName::EndpointKnown, &with_changed_value(&service)));

    let job = web(GroupKind::Job);
    assert!(!is_outdated(&job, StageName::Dormant, &with_changed_value(&job)));
}

#[test]
fn a_set_of_secrets_for_a_server_replaces_the_nodes_once() {
    let live = web(GroupKind::Service);
    let mut request = ApplyOptions::default();
    request.release.values.secrets = Some("set".to_owned());
    assert!(!is_outdated(&live, StageName::Dormant, &request));

    request.release.values.rotated.insert(token());
    assert!(is_outdated(&live, StageName::Dormant, &request));

    let mut origin = live.origin().clone();
    let revision = live.group(&group("web")).unwrap().revision;
    origin.releases.values.on_trial.insert(revision, Some("set".to_owned()));
    assert!(!is_outdated(&live.with_origin(origin), StageName::Dormant, &request));
}
