//! Reports the keys that a provider accepts and does not carry out.

use driver_sections::provider::Providers;
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys::{self, TableSchema, Type, support::Level},
    parse::reader::Section,
};
use reconciler_core::{
    desired::{ClusterShape, GroupKind, MountSource, RunNodeGroupSpec},
    hazard::Hazard,
    id::GroupId,
};
use toml::de::DeValue;

/// Call it for a file without errors, which would repeat the refusals.
pub(crate) fn check(
    root: &Section<'_>,
    shape: &ClusterShape,
    providers: &Providers,
    out: &mut Report,
) {
    let provider_kind = |name: &_| providers.valid.get(name).map(|decl| decl.kind.as_str());
    let kinds_of = |name: &GroupId| -> Vec<&str> {
        let listed =
            shape.group(name).map(|group| shape.placement().providers_of(name, &group.spec));
        listed.into_iter().flatten().filter_map(provider_kind).collect()
    };
    let table = |kind: &str, name: &str| root.raw(kind)?.get_ref().get(name);
    for group in shape.groups() {
        let Some(written) = table("group", group.group.as_str()) else { continue };
        let kinds = kinds_of(&group.group);
        let user = User { group: Some(&group.group), kinds: &kinds };
        check_table(written.get_ref(), &keys::GROUP, user, out);
        if !kinds.contains(&"kubernetes") {
            continue;
        }

        let problem = |(message, hint)| Diagnostic::new(written.span(), message).hint(hint);
        if let Some(lost) = lost_data(group) {
            out.refuse_group(&group.group, Hazard::DataNotKept, problem(lost));
        }
        if let Some(bare) = bare_pods(shape, group) {
            out.warn(problem(bare));
        }
    }
    for (id, spec) in shape.resources() {
        let Some(written) = table(id.kind.as_str(), id.name.as_str()) else { continue };
        let own = Vec::from_iter(spec.provider().and_then(provider_kind));
        if let Some(service) = spec.as_service() {
            let user = User { group: Some(&service.group), kinds: &kinds_of(&service.group) };
            check_table(written.get_ref(), &keys::SERVICE, user, out);
        } else if spec.as_volume().is_some() {
            check_table(written.get_ref(), &keys::VOLUME, User { group: None, kinds: &own }, out);
        } else {
            check_table(written.get_ref(), &keys::NETWORK, User { group: None, kinds: &own }, out);
        }
    }
    // `[ingress]` has an effect if any site uses it.
    let mut kinds: Vec<_> = shape
        .services()
        .filter(|(_, service)| service.http.is_some())
        .flat_map(|(_, service)| kinds_of(&service.group))
        .collect();
    kinds.dedup();
    if kinds.len() == 1
        && let Some(written) = root.raw("ingress")
    {
        check_table(written.get_ref(), &keys::INGRESS, User { group: None, kinds: &kinds }, out);
    }
}

/// The group that a table is for, if it has one, and the kinds of its providers.
#[derive(Clone, Copy)]
struct User<'a> {
    group: Option<&'a GroupId>,
    kinds: &'a [&'a str],
}

fn check_table(written: &DeValue<'_>, schema: &TableSchema, user: User<'_>, out: &mut Report) {
    let kinds = user.kinds;
    for (name, value) in written.as_table().into_iter().flatten() {
        let Some(key) = schema.key(name.get_ref()) else { continue };
        let Some(rule) = key.support else { continue };
        if value.get_ref().as_bool() == Some(false)
            || value.get_ref().as_array().is_some_and(|list| list.is_empty())
            || value.get_ref().as_table().is_some_and(toml::de::DeTable::is_empty)
        {
            continue;
        }
        let Some(kind) =
            kinds.iter().find(|kind| matches!(rule.level(kind), Some(Level::Ignored | Level::No)))
        else {
            check_value(value.get_ref(), &key.value, user, out);
            continue;
        };
        let is_ignored = rule.level(kind) == Some(Level::Ignored);
        let verdict = if is_ignored { "has no effect" } else { "is not supported" };
        let message = format!("`{}` {verdict} on `{kind}`: {}", key.name, rule.reason);
        let diagnostic = Diagnostic::new(value.span(), message).hint(rule.advice);

        // Every plan would refuse it.
        if *rule == keys::support::GATEWAY && kinds.len() == 1 {
            out.push(diagnostic);
        } else if !is_ignored || *rule == keys::support::GATEWAY_SETUP {
            // A site that moves to a cluster still needs its gateway's keys.
            out.warn(diagnostic);
        } else if let Some(group) = user.group {
            out.refuse_group(group, Hazard::IgnoredKey, diagnostic);
        } else {
            out.refuse(Hazard::IgnoredKey, diagnostic);
        }
    }
}

fn check_value(written: &DeValue<'_>, expected: &Type, user: User<'_>, out: &mut Report) {
    if let Type::Table(schema) = expected {
        check_table(written, schema, user, out);
    } else if let Type::Either(choices) = expected {
        for choice in *choices {
            check_value(written, choice, user, out);
        }
    } else if let Type::List(inner) | Type::Several(inner) = expected {
        for item in written.as_array().into_iter().flatten() {
            check_value(item.get_ref(), inner, user, out);
        }
    }
}

/// The warning and the advice for a service that Kubernetes cannot heal.
fn bare_pods(shape: &ClusterShape, group: &RunNodeGroupSpec) -> Option<(String, String)> {
    if group.policy.kind == GroupKind::Job {
        return None;
    }

    let name = &group.group;
    let why = shape.needs_driver(group)?;
    Some((
        format!(
            "`{name}` stays on bare Pods, which heal only while a driver runs: a StatefulSet {why}"
        ),
        "remove that setting to let Kubernetes heal the group".to_owned(),
    ))
}

/// The message and the advice for a group of Pods that has slot data.
fn lost_data(group: &RunNodeGroupSpec) -> Option<(String, String)> {
    let name = &group.group;
    let mut mounts = group.spec.container().mounts.into_iter();
    let mounted = mounts
        .find(|(_, mount)| !matches!(mount.source, MountSource::Bind(_) | MountSource::Tmpfs));
    let (place, change) = match mounted {
        _ if group.spec.boot.uses_data() => (
            "{data}".to_owned(),
            format!("`boot.volumes = [\"{name}\"]`, and write to {{volume:{name}}}"),
        ),
        Some((path, _)) => {
            (path.clone(), format!("`boot.volumes = [\"{name}:{path}\"]` in place of the mount"))
        }
        None => return None,
    };
    Some((
        format!("the data of `{name}` in {place} is lost whenever its Pod ends or restarts"),
        format!("add `[volume.{name}]` with `access = \"per-slot\"`, set {change}"),
    ))
}
