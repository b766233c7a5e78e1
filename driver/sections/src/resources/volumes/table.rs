//! The `[volume.NAME]` tables.

use std::collections::BTreeSet;

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::listed,
    },
    keys,
    parse::{
        quantity,
        reader::{self, At, Section},
    },
};
use reconciler_core::{
    desired::{Reclaim, ResourceSpec, VolumeAccess, VolumeSpec},
    id::{ProviderName, ResourceName},
};

use super::{
    mounts,
    users::{self, User},
};
use crate::{parsed_group::ParsedGroup, provider, resources::read::Declarations};

/// The maximum number of volumes. Each one is inspected separately.
const VOLUMES_MAX: usize = 1_024;

/// Reads the volumes, and adds to each group the ones that it mounts.
pub(in crate::resources) fn read<'d>(
    file: &Declarations<'_, 'd>,
    groups: &mut [ParsedGroup<'d>],
    out: &mut Report,
) -> Vec<(ResourceName, ResourceSpec)> {
    let tables = file.root.sub_free("volume", "of volumes, such as [volume.data]", out);
    let names: Vec<_> = tables.entries().map(|(name, _)| name.value).collect();
    if names.len() > VOLUMES_MAX {
        let message = format!("too many volumes: {}", names.len());
        let hint = format!("at most {VOLUMES_MAX} are allowed");
        out.push(Diagnostic::new(tables.span.clone(), message).hint(hint));
        return Vec::new();
    }
    let mounted: Vec<_> = groups.iter().map(|group| mounts::read(group, &names, out)).collect();
    let mut all: Vec<(ResourceName, VolumeSpec)> = Vec::new();
    for (key, value) in tables.entries() {
        let table = Section::open(value, &keys::VOLUME, out);
        let name = key.value.parse::<ResourceName>().inspect_err(|error| {
            out.push(Diagnostic::new(key.span.clone(), error.to_string()).hint(error.rule));
        });
        let Ok(name) = name else { continue };
        let users = groups.iter().zip(&mounted).filter_map(|(it, all)| User::of(it, all, &name));
        let users: Vec<_> = users.collect();
        let Some(provider) = provider(file, &key, &table, &users, groups, out) else { continue };
        let before = out.len();
        let spec = spec(file, &table, &users, provider, out);
        if out.len() == before {
            users::check(file.version, &name, &spec, &users, out);
        }
        let is_same = |it: &VolumeSpec| {
            (&it.provider, &it.site, &it.name) == (&spec.provider, &spec.site, &spec.name)
        };
        if let Some((other, _)) = all.iter().find(|(_, it)| it.name.is_some() && is_same(it)) {
            let message = format!("volumes `{other}` and `{name}` have the same `name`");
            out.push(Diagnostic::new(key.span, message).hint("give one of them another `name`"));
        }
        all.push((name, spec));
    }
    for (group, mounts) in groups.iter_mut().zip(mounted).filter(|(_, it)| !it.is_empty()) {
        let mut linked = BTreeSet::new();
        for mount in mounts
            .iter()
            .filter(|mount| mount.value.path.as_ref().is_some_and(|path| !path.starts_with('/')))
        {
            if !linked.insert(&mount.value.name) {
                let message = format!(
                    "volume `{}` is linked to two paths, which would mix their files",
                    mount.value.name
                );
                out.push(
                    Diagnostic::new(mount.span.clone(), message)
                        .hint("declare one volume for each path"),
                );
            }

            if all.iter().any(|(name, spec)| {
                *name == mount.value.name && spec.access == VolumeAccess::PerSlot
            }) {
                let message = "nodes share the directory of a release, so it cannot link to a per-slot volume";
                let hint =
                    "remove the path and use `{volume:NAME}`, or change the volume's `access`";
                out.push(Diagnostic::new(mount.span.clone(), message).hint(hint));
            }
        }
        let mounts: Vec<_> = mounts.into_iter().map(|mount| mount.value).collect();
        group.edit_spec(|spec| spec.with_volume_mounts(&mounts));
    }
    all.into_iter().map(|(name, spec)| (name, ResourceSpec::Volume(spec))).collect()
}

/// The provider that the table names, or else that of the volume's users, or else that of all groups.
fn provider(
    file: &Declarations<'_, '_>,
    name: &At<&str>,
    table: &Section<'_>,
    users: &[User<'_, '_>],
    groups: &[ParsedGroup<'_>],
    out: &mut Report,
) -> Option<ProviderName> {
    let able = || listed(file.providers.with_volumes.iter().map(ProviderName::as_str));
    let (provider, span, hint) = if let Some(written) = table.raw("provider") {
        let provider = provider::chosen(table, file.providers, out)?;
        (provider, written.span(), format!("use one of {}", able()))
    } else if let Some(user) = users.first() {
        let hint = format!("remove this mount, or run the group on one of {}", able());
        (user.provider().clone(), user.span.clone(), hint)
    } else {
        let hint = format!("add `provider` to [volume.{}]: one of {}", name.value, able());
        let mut providers = groups.iter().map(|group| &group.group.spec.provider);
        let first = providers.next()?;
        // A group with errors may be the one that mounts it.
        if providers.any(|other| other != first) && out.is_empty() {
            let message = format!("no group mounts volume `{}`, so it has no provider", name.value);
            out.push(Diagnostic::new(name.span.clone(), message).hint(hint));
            return None;
        }
        (first.clone(), name.span.clone(), hint)
    };
    let kind = file.providers.capabilities(&provider)?.kind;
    if !file.providers.with_volumes.contains(&provider) {
        let message = format!("provider `{provider}` is of kind `{kind}`, which has no volumes");
        out.push(Diagnostic::new(span, message).hint(hint));
        return None;
    }
    Some(provider)
}

fn spec(
    file: &Declarations<'_, '_>,
    table: &Section<'_>,
    users: &[User<'_, '_>],
    provider: ProviderName,
    out: &mut Report,
) -> VolumeSpec {
    let is_directory = file.providers.capabilities(&provider).is_some_and(|it| !it.images);
    let (hosts, mut spec) = (file.providers.hosts(&provider), VolumeSpec::new(provider));
    super::site::read(table, &mut spec, users, hosts, out);
    let is_directory = is_directory || (!hosts.is_empty() && !spec.for_containers);
    spec.access = choice(table, "access", VolumeAccess::ALL, VolumeAccess::as_str, out);
    spec.reclaim = choice(table, "reclaim", Reclaim::ALL, Reclaim::as_str, out);
    spec.min_free_mib = min_free(table, out);
    spec.external = table.flag("external", out);
    spec.name = table.text("name", out).map(|name| name.value.to_owned());
    spec.files_from = files_from(file, table, users, &spec, out);
    let mut refuse = |key: &str, message: &str, hint: &str| {
        let span = table.raw(key).map_or_else(|| table.span.clone(), toml::Spanned::span);
        out.push(Diagnostic::new(span, message).hint(hint));
    };
    match spec.name.as_deref() {
        Some("") => refuse("name", "`name` is empty", "remove `name` to use the default"),
        Some(name) if !is_directory && !is_engine_name(name) => refuse(
            "name",
            "this is not a valid name for a Docker volume",
            "use 2 to 200 letters, digits, `_`, `.` and `-`, starting with a letter or digit",
        ),
        None if spec.external && is_directory => refuse(
            "external",
            "an external volume of processes needs the path of its directory",
            "add `name = \"/path/to/directory\"`",
        ),
        Some(_) | None => {}
    }
    if spec.external && spec.reclaim != Reclaim::Keep {
        refuse("reclaim", "an external volume is never deleted", "remove `reclaim`");
    }
    if spec.external && spec.access == VolumeAccess::PerSlot {
        refuse("access", "an external volume cannot be `per-slot`", "remove `external`");
    }
    spec
}

fn files_from(
    file: &Declarations<'_, '_>,
    table: &Section<'_>,
    users: &[User<'_, '_>],
    spec: &VolumeSpec,
    out: &mut Report,
) -> Option<reconciler_core::id::GroupId> {
    let name = table.text("files_from", out)?;
    if !spec.for_containers && file.providers.capabilities(&spec.provider)?.kind != "docker" {
        let message = "`files_from` needs a volume of Docker containers";
        out.push(Diagnostic::new(name.span, message).hint("remove `files_from`"));
        return None;
    }
    let mut groups = users.iter().map(|user| &user.group.group.group);
    let found = groups.find(|group| group.as_str() == name.value);
    if found.is_none() {
        let message = format!("no group `{}` mounts this volume", name.value);
        let hint = "name a group that has the volume in `boot.volumes`";
        out.push(Diagnostic::new(name.span, message).hint(hint));
    }
    found.cloned()
}

fn is_engine_name(name: &str) -> bool {
    (2..=200).contains(&name.len())
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-'))
}

/// Reads one of the words for `all`.
fn choice<T: Copy + Default>(
    table: &Section<'_>,
    key: &str,
    all: &[T],
    word: fn(T) -> &'static str,
    out: &mut Report,
) -> T {
    let Some(text) = table.text(key, out) else { return T::default() };
    all.iter().copied().find(|one| word(*one) == text.value).unwrap_or_else(|| {
        let message = format!("unknown value `{}` for `{key}`", text.value);
        let hint = format!("use one of {}", listed(all.iter().map(|one| word(*one))));
        out.push(Diagnostic::new(text.span, message).hint(hint));
        T::default()
    })
}

/// Reads `min_free` in MiB. Unlike other sizes it may be zero, which turns the check off.
fn min_free(table: &Section<'_>, out: &mut Report) -> Option<u32> {
    let value = table.raw("min_free")?;
    let number = value.get_ref().as_integer().map(ToString::to_string);
    let text = match &number {
        Some(number) => At { value: number.as_str(), span: value.span() },
        None => reader::text(value, "a size such as \"1G\"", out)?,
    };
    if text.value.trim_end_matches(|c: char| c.is_ascii_alphabetic() || c == ' ') == "0" {
        return Some(0);
    }
    let mib = reader::quantity(text, quantity::mebibytes, out)?.value;
    Some(u32::try_from(mib).unwrap_or(u32::MAX))
}
