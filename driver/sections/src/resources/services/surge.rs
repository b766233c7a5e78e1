//! The surge rules of version 2: a web server behind a service surges, and a group with slot data cannot.
//!
//! Any other program may be a database, and two copies of one on the same files lose writes.

use driver_syntax::diagnostics::diagnostic::{Diagnostic, Report};
use executor_util::placeholder::uses_data;
use reconciler_core::{
    desired::{Amount, ProbeCheck, ResourceSpec, ServiceSpec, UpdateMode},
    id::ResourceName,
};

use crate::parsed_group::ParsedGroup;

/// Applies the rules to `group`. `services` are its own, and `resources` has the declared volumes.
pub(crate) fn apply(
    group: &mut ParsedGroup<'_>,
    services: &[&ServiceSpec],
    resources: &[(ResourceName, ResourceSpec)],
    out: &mut Report,
) {
    let (spec, policy) = (&group.group.spec, &group.group.policy.update);
    let update = group.table(&["policy", "update"]);
    let has_data = spec.boot.uses_data();
    if let Some(given) = update.raw("max_surge") {
        if has_data && !policy.max_surge.is_zero() {
            let message = "a group that uses `{data}` cannot surge: the directory has one writer";
            let hint = "remove `max_surge` and `max_unavailable` to replace one node at a time";
            out.push(Diagnostic::new(given.span(), message).hint(hint));
        }
        return;
    }

    if !speaks_http(group, services) {
        return;
    }

    // A process has no `workdir` in its spec if that is `{data}`. A converted version 1 file has
    // this setting and may surge, but only because it says so.
    let workdir = group.table(&["boot"]).text("workdir", &mut Report::default());
    let has_data = has_data || workdir.is_some_and(|workdir| uses_data(workdir.value));
    // A lone container often keeps a database in a bind mount. Several already share theirs.
    let has_data = has_data || (group.group.count <= 1 && spec.container().has_writable_bind());
    let access = |name: &ResourceName| {
        let mut named = resources.iter().filter(|(known, _)| known == name);
        named.find_map(|(_, spec)| Some(spec.as_volume()?.access)).unwrap_or_default()
    };
    let can_surge = policy.mode == UpdateMode::Rolling && spec.claims(access).is_empty();
    let has_budget = update.raw("max_unavailable").is_some();
    let is_served = !services.is_empty();
    group.may_surge = !is_served && can_surge && !has_data && !has_budget;
    if is_served && can_surge && !has_data {
        group.settings.surge_unless_data = true;
        let policy = &mut group.policy_mut().update;
        policy.max_surge = Amount::Nodes(1);
        if !has_budget {
            policy.max_unavailable = Amount::Nodes(0);
        }
    }
}

fn speaks_http(group: &ParsedGroup<'_>, services: &[&ServiceSpec]) -> bool {
    let mut probes = group.group.policy.probes.declared();
    services.iter().any(|service| service.http.is_some())
        || probes.any(|(_, probe)| matches!(probe.check, ProbeCheck::Http { .. }))
}
