//! `networks = ["group:NAME"]`: a container joins the network namespace of another group's node.

use driver_syntax::diagnostics::diagnostic::Report;

use crate::{container::values::report, parsed_group::ParsedGroup};

/// The keys of `boot` that belong to the container which owns the namespace.
const OWNER_KEYS: [&str; 4] = ["ports", "hostname", "dns", "extra_hosts"];

/// Checks each group that shares the network of another.
pub(super) fn check(groups: &[ParsedGroup<'_>], out: &mut Report) {
    for group in groups {
        let Some(name) = group.group.spec.container().network_owner() else { continue };
        let boot = group.table(&["boot"]);
        let span = boot.raw("networks").map_or_else(|| boot.span.clone(), toml::Spanned::span);
        let owner = groups.iter().map(|other| &other.group).find(|other| other.group == name);
        let can_own = owner.is_some_and(|owner| {
            owner.spec.provider == group.group.spec.provider
                && owner.spec.container().network_owner().is_none()
        });
        if !can_own {
            let message = format!("group `{name}` has no network to share");
            let hint = "name another group of the same provider that has a network of its own";
            report(span, &message, hint, out);
        } else if !group.group.policy.after.contains_key(&name) {
            let message = format!("the network of `{name}` exists only while that group runs");
            report(span, &message, &format!("add `after = {{ {name} = \"started\" }}`"), out);
        }
        for (key, value) in OWNER_KEYS.iter().filter_map(|key| Some((key, boot.raw(key)?))) {
            let message = format!("a container on the network of `{name}` cannot set `{key}`");
            report(value.span(), &message, &format!("move it to [group.{name}]"), out);
        }
    }
}
