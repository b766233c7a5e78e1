//! The default checks of a group behind a service, which keep a bad release from replacing a good one.

use std::sync::Arc;

use driver_syntax::diagnostics::diagnostic::{Diagnostic, Report};
use reconciler_core::{
    desired::{GroupKind, Probe, ServiceSpec},
    hazard::Hazard,
    reconcile::MAX_ERRORS,
    time::Millis,
};

use crate::{parsed_group::ParsedGroup, provider::Providers, update::JUDGED_OBSERVATION};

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

/// Lets visitors judge the updates of `group`, if one of its `services` has domains.
pub(super) fn judge_traffic(
    group: &mut ParsedGroup<'_>,
    services: &[&ServiceSpec],
    providers: &Providers,
    out: &mut Report,
) {
    let has_domains = services.iter().any(|service| service.http.is_some());
    let is_job = group.group.policy.kind == GroupKind::Job;
    if !has_domains || is_job || group.settings.max_errors.is_some() {
        return;
    }

    // The requests of a cluster's Ingress pass no gateway.
    let mut declared = group.rules.providers.iter().filter_map(|name| providers.valid.get(name));
    if declared.all(|provider| provider.kind == "kubernetes") {
        require_probe(group, out);
        return;
    }

    group.settings.max_errors = Some(MAX_ERRORS);
    if group.table(&["policy", "update"]).raw("observation").is_none() {
        // A default must not conflict with a short deadline in the file.
        let update = &mut group.policy_mut().update;
        update.observation =
            JUDGED_OBSERVATION.min(Millis::new(update.progress_deadline.get() / 2));
    }
}

/// An open port says nothing about the pages, so a release that answers only 500 would count as deployed.
fn require_probe(group: &ParsedGroup<'_>, out: &mut Report) {
    let readiness = group.group.policy.probes.readiness.as_deref();
    if !readiness.is_some_and(Probe::is_of_served_port) {
        return;
    }

    let name = &group.group.group;
    let message = format!(
        "nothing would notice that the pages of `{name}` fail, because Levelhead does not see the \
         requests of a cluster's Ingress"
    );
    let hint = format!("add `policy.probes.readiness = {{ http = \"/\" }}` to [group.{name}]");
    let problem = Diagnostic::new(group.table(&["boot"]).span.clone(), message).hint(hint);
    out.refuse_group(name, Hazard::UnjudgedRelease, problem);
}
