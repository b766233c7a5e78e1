//! The `autoscale` table of a group.

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::Section,
};
use reconciler_core::{
    desired::{Autoscale, ClusterShape, GroupKind, ResourceSpec},
    id::{GroupId, ResourceName},
    limits,
};

use super::{boot, parsed_group::ParsedGroup, provider::Providers};

/// The counts with which the groups that have `autoscale` start.
pub struct InitialCounts(Vec<(GroupId, u32)>);

impl InitialCounts {
    pub fn apply(&self, shape: ClusterShape) -> ClusterShape {
        self.0.iter().fold(shape, |shape, (group, count)| shape.with_count(group, *count))
    }
}

/// Reads the tables. Until the result is applied, each of their groups has a count of `max`, so
/// that ports, volumes and capacities are checked for its largest size.
pub fn read(groups: &mut [ParsedGroup<'_>], out: &mut Report) -> InitialCounts {
    let mut counts = Vec::new();
    for parsed in groups.iter_mut().filter(|parsed| parsed.section.raw("autoscale").is_some()) {
        let table = parsed.section.sub("autoscale", &keys::AUTOSCALE, out);
        if parsed.group.policy.kind == GroupKind::Job {
            let hint = "remove `kind = \"job\"`, and let each node take work until it is stopped";
            out.push(Diagnostic::new(table.span, "`autoscale` is not for jobs").hint(hint));
        } else if let Some(settings) = settings(&table, out) {
            let written = parsed.section.raw("count").map_or(0, |_| parsed.group.count);
            counts.push((parsed.group.group.clone(), settings.bounded(written)));
            parsed.group.count = settings.max;
            parsed.settings.autoscale = Some(settings);
        }
    }
    InitialCounts(counts)
}

fn settings(table: &Section<'_>, out: &mut Report) -> Option<Autoscale> {
    table.require("max", "add the largest number of nodes, such as `max = 4`", out);
    let max = table.whole("max", 1..=limits::GROUP_COUNT_MAX, out).map(|max| max.value);
    let min = table.whole("min", 0..=max.unwrap_or(u32::MAX), out).map_or(1, |min| min.value);
    let down_after = table.period("down_after", out).unwrap_or(Autoscale::DOWN_AFTER);
    let command = table.raw("command").map(|_| boot::owned(&boot::command(table, out)));
    let (key, other, hint) = if command.is_some() {
        ("target", "connections", "with `command`, give the load of one node as in `target = 10`")
    } else {
        (
            "connections",
            "target",
            "give the load of one node as in `connections = 4`, or set `command` and `target`",
        )
    };
    if let Some(value) = table.raw(other) {
        let relation = if command.is_some() { "with" } else { "without" };
        let message = format!("`{other}` has no effect {relation} `command`");
        out.push(Diagnostic::new(value.span(), message).hint(format!("remove it; {hint}")));
        return None;
    }
    table.require(key, hint, out);
    let target = table.whole(key, 1..=u32::MAX, out)?.value;
    Some(Autoscale { min, max: max?, target, command, down_after })
}

/// Refuses `connections` in a group whose connections cannot be counted.
pub fn check(
    groups: &[ParsedGroup<'_>],
    resources: &[(ResourceName, ResourceSpec)],
    providers: &Providers,
    out: &mut Report,
) {
    for parsed in groups.iter().filter(|parsed| parsed.settings.autoscale.is_some()) {
        let Some(value) = parsed.table(&["autoscale"]).raw("connections") else { continue };
        let name = &parsed.group.group;
        let mut services = resources.iter().filter_map(|(_, spec)| spec.as_service());
        let provider = providers.valid.get(&parsed.group.spec.provider);
        if provider.is_some_and(|provider| provider.kind == "kubernetes") {
            let message = "connections cannot be counted, because Kubernetes routes them itself";
            out.push(Diagnostic::new(value.span(), message).hint("use `command` and `target`"));
        } else if !services.any(|service| service.group == *name) {
            let message =
                format!("group `{name}` has no service whose connections could be counted");
            let hint = format!("add [service.{name}], or use `command` and `target`");
            out.push(Diagnostic::new(value.span(), message).hint(hint).doubtful());
        }
    }
}
