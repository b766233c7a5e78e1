//! Records what a file declares for each group, for the edits that come after it.

use driver_sections::parsed_group::ParsedGroup;
use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::{reader::Section, version::FileVersion},
};
use reconciler_core::{
    desired::{DeclaredGroup, GroupKind, Origin, UpdateWatch},
    id::ProviderName,
};

/// The origin of the file's shape. It is empty for a version 1 file that uses no newer key.
pub(super) fn origin(
    root: &Section<'_>,
    version: FileVersion,
    groups: &[ParsedGroup<'_>],
    is_cluster: impl Fn(&ProviderName) -> bool,
    out: &mut Report,
) -> Origin {
    let mut origin = Origin::default();
    for parsed in groups {
        let (group, mut declared) = (&parsed.group, DeclaredGroup::default());
        (declared.count, declared.off) = (group.count, group.power.is_all_off());
        declared.follows_image =
            follows_image(parsed, version, out) && group.spec.shape.image.is_some();
        declared.may_surge = parsed.may_surge && group.policy.kind == GroupKind::Service;
        declared.watch = watch(parsed, version);
        origin.groups.insert(group.group.clone(), declared);
    }
    let is_needed = version == FileVersion::V2
        || root.raw("on_edit").is_some()
        || origin.groups.values().any(|declared| declared.follows_image)
        || groups.iter().any(|parsed| is_cluster(&parsed.group.spec.provider));
    if is_needed { origin } else { Origin::default() }
}

/// In version 2, a service that has neither a probe nor `observation` gets a trial of its first node.
fn watch(parsed: &ParsedGroup<'_>, version: FileVersion) -> UpdateWatch {
    let policy = &parsed.group.policy;
    let is_judged = policy.probes.declared().any(|(_, probe)| !probe.is_engine_health())
        || parsed.table(&["policy", "update"]).raw("observation").is_some()
        || parsed.settings.max_errors.is_some();
    match (version, policy.kind) {
        (FileVersion::V1, _) | (_, GroupKind::Job) => UpdateWatch::Ready,
        (FileVersion::V2, GroupKind::Service) if is_judged => UpdateWatch::Stable,
        (FileVersion::V2, GroupKind::Service) => UpdateWatch::FirstNode,
    }
}

/// Reads `shape.on_new_image`.
fn follows_image(group: &ParsedGroup<'_>, version: FileVersion, out: &mut Report) -> bool {
    let Some(text) = group.table(&["shape"]).text("on_new_image", out) else {
        return version == FileVersion::V2;
    };
    if !matches!(text.value, "update" | "report") {
        let message = format!("unknown value `{}` for `on_new_image`", text.value);
        let hint = "use \"update\" to have `up` roll out a rebuilt image, or \"report\"";
        out.push(Diagnostic::new(text.span, message).hint(hint));
    }
    text.value == "update"
}
