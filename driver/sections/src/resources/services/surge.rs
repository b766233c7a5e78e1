//! The surge rules of version 2: a group behind a service surges, and one with slot data cannot.

use driver_syntax::diagnostics::diagnostic::{Diagnostic, Report};
use executor_util::placeholder::uses_data;
use reconciler_core::{
    desired::{Amount, ResourceSpec, UpdateMode},
    id::ResourceName,
};

use crate::parsed_group::ParsedGroup;

/// Applies the rules to `group`. `resources` has the declared volumes.
pub(crate) fn apply(
    group: &mut ParsedGroup<'_>,
    is_served: bool,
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
