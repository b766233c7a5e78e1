//! The `host` of a volume, at a provider that has hosts.

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::listed,
    },
    parse::reader::Section,
};
use reconciler_core::desired::VolumeSpec;

use super::users::User;

/// Reads `host`, which may be left out if the provider has only one of `sites`.
pub(super) fn read(
    table: &Section<'_>,
    spec: &mut VolumeSpec,
    users: &[User<'_, '_>],
    sites: &[String],
    out: &mut Report,
) {
    super::backup::check_host(table, sites, out);
    let (provider, all) = (&spec.provider, || listed(sites.iter().map(String::as_str)));
    let mut refuse = |span, message: String, hint: String| {
        out.push(Diagnostic::new(span, message).hint(hint));
    };
    let written = table.raw("host").map(|value| (value.get_ref().as_str(), value.span()));
    match (written, sites) {
        (None, []) => return,
        (Some((_, span)), []) => {
            refuse(span, format!("provider `{provider}` has no hosts"), "remove `host`".into());
        }
        (None, [only]) => spec.site = Some(only.clone()),
        (None, _) => {
            let message =
                format!("provider `{provider}` has several hosts, and a volume is on one");
            refuse(table.span.clone(), message, format!("add `host`, one of {}", all()));
        }
        (Some((Some(name), _)), _) if sites.iter().any(|site| site == name) => {
            spec.site = Some(name.to_owned());
        }
        (Some((_, span)), _) => {
            let message = format!("provider `{provider}` has no such host");
            refuse(span, message, format!("use one of {}", all()));
        }
    }
    spec.for_containers = users.first().is_some_and(User::has_image);
    if let Some(other) = users.iter().find(|user| user.has_image() != spec.for_containers) {
        let message = "processes and containers cannot share a volume".to_owned();
        refuse(other.span.clone(), message, "give each kind a volume of its own".into());
    }
}
