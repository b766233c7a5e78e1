//! The default checks of a group behind a service, which keep a bad release from replacing a good one.

use std::sync::Arc;

use reconciler_core::desired::{GroupKind, Probe, ServiceSpec};

use crate::parsed_group::ParsedGroup;

/// Gives `group` a probe of the port that its `services` serve, unless its file says when a node is ready.
pub(super) fn probe_port(group: &mut ParsedGroup<'_>, services: &[&ServiceSpec]) {
    // A group has one readiness probe, and visitors matter most.
    let site = services.iter().find(|service| service.http.is_some());
    let Some(service) = site.or(services.first()) else { return };

    let policy = &group.group.policy;
    let has_probe = policy.probes.readiness.as_ref().is_some_and(|probe| !probe.is_implied());
    let health_check = group.group.spec.container().healthcheck;
    let has_check = health_check.is_some_and(|check| !check.test.is_empty() && !check.is_off());
    if policy.kind == GroupKind::Job || has_probe || has_check {
        return;
    }

    let probe = Probe::of_served_port(service.port.clone());
    group.policy_mut().probes.readiness = Some(Arc::new(probe));
}
