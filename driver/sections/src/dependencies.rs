//! The `after` and `kind` keys of groups, and the checks for dependencies that can never be met.

use std::{collections::BTreeMap, ops::Range};

use driver_syntax::{
    diagnostics::{
        diagnostic::{Diagnostic, Report},
        suggest::{listed, nearest},
    },
    parse::reader::{At, Section, wrong_type},
};
use reconciler_core::{
    desired::{GateCondition, Gates, GroupKind, find_cycle},
    id::GroupId,
    tree::CollectTree as _,
};
use toml::{Spanned, de::DeValue};

/// The kind and dependencies of one group, with their locations.
pub(crate) struct Declared {
    name: String,
    span: Range<usize>,
    kind: GroupKind,
    is_scheduled: bool,
    after: Vec<Gate>,
    /// The error and the names, if `after` is a list. The advice depends on those groups.
    listed: Option<(Diagnostic, Vec<String>)>,
}

/// One entry of `after`.
struct Gate {
    on: String,
    span: Range<usize>,
    /// The condition and its location, or `None` if it is invalid.
    condition: Option<(GateCondition, Range<usize>)>,
}

impl Declared {
    pub(crate) fn read(name: &At<&str>, group: &Section<'_>, out: &mut Report) -> Self {
        let listed = without_conditions(group);
        let after = if listed.is_some() { Vec::new() } else { group.text_map("after", out) };
        let after = after.into_iter().map(|(on, value)| Gate {
            on: on.value.to_owned(),
            span: on.span,
            condition: condition(&value, out).map(|condition| (condition, value.span)),
        });
        Self {
            name: name.value.to_owned(),
            span: name.span.clone(),
            after: after.collect(),
            kind: kind(group, out),
            is_scheduled: group.raw("schedule").is_some(),
            listed,
        }
    }

    pub(crate) const fn kind(&self) -> GroupKind {
        self.kind
    }

    /// Returns the dependencies that are valid.
    pub(crate) fn gates(&self) -> Gates {
        let gate = |gate: &Gate| Some((gate.on.parse().ok()?, gate.condition.as_ref()?.0));
        self.after.iter().filter_map(gate).collect_tree()
    }
}

/// A plain list of names in `after` is an error, because it has no conditions.
fn without_conditions(group: &Section<'_>) -> Option<(Diagnostic, Vec<String>)> {
    let value = group.raw("after").filter(|value| !value.get_ref().is_table())?;
    let value_of = value.get_ref();
    let items = value_of.as_array().into_iter().flatten().map(Spanned::get_ref);
    let mut names: Vec<&str> = items.chain([value_of]).filter_map(DeValue::as_str).collect();
    if names.is_empty() {
        names.push("db");
    }
    let names = names.into_iter().map(str::to_owned).collect();
    Some((wrong_type(value, "a table of groups and conditions"), names))
}

fn kind(group: &Section<'_>, out: &mut Report) -> GroupKind {
    let Some(kind) = group.text("kind", out) else { return GroupKind::default() };
    match kind.value {
        "service" => GroupKind::Service,
        "job" => GroupKind::Job,
        other => {
            let message = format!("unknown group kind `{other}`");
            let hint = "use \"service\" (keeps running) or \"job\" (runs to completion)";
            out.push(Diagnostic::new(kind.span, message).hint(hint));
            GroupKind::default()
        }
    }
}

fn condition(value: &At<&str>, out: &mut Report) -> Option<GateCondition> {
    let found = GateCondition::ALL.into_iter().find(|known| known.as_str() == value.value);
    if found.is_none() {
        let known = || GateCondition::ALL.map(GateCondition::as_str);
        let hint = nearest(value.value, known()).map_or_else(
            || format!("expected one of {}", listed(known())),
            |near| format!("did you mean \"{near}\"?"),
        );
        let message = format!("unknown dependency condition `{}`", value.value);
        out.push(Diagnostic::new(value.span.clone(), message).hint(hint));
    }
    found
}

/// Checks the dependencies between all groups.
pub(crate) fn check(all: &[Declared], out: &mut Report) {
    let by_name: BTreeMap<&str, &Declared> =
        all.iter().map(|declared| (declared.name.as_str(), declared)).collect_tree();
    for group in all {
        if let Some((error, names)) = &group.listed {
            let gate = |name: &String| {
                let is_job = by_name.get(name.as_str()).is_some_and(|on| on.kind == GroupKind::Job);
                format!("{name} = \"{}\"", if is_job { "completed" } else { "ready" })
            };
            let gates: Vec<_> = names.iter().map(gate).collect();
            out.push(error.clone().hint(format!("write `after = {{ {} }}`", gates.join(", "))));
        }
        for gate in &group.after {
            check_gate(group, gate, &by_name, out);
        }
    }
    check_cycles(all, out);
}

fn check_gate(
    group: &Declared,
    gate: &Gate,
    by_name: &BTreeMap<&str, &Declared>,
    out: &mut Report,
) {
    let name = &group.name;
    if gate.on == *name {
        let message = format!("group `{name}` depends on itself");
        let hint = "remove this entry from `after`";
        out.push(Diagnostic::new(gate.span.clone(), message).hint(hint));
        return;
    }
    let Some(on) = by_name.get(gate.on.as_str()) else {
        let message = format!("group `{name}` depends on unknown group `{}`", gate.on);
        let others = || by_name.keys().copied().filter(|other| other != name);
        let hint = nearest(&gate.on, others()).map_or_else(
            || format!("other groups: {}", listed(others().take(16))),
            |near| format!("did you mean `{near}`?"),
        );
        out.push(Diagnostic::new(gate.span.clone(), message).hint(hint).doubtful());
        return;
    };
    if on.is_scheduled {
        let message = format!("`{}` has a schedule, so no group can wait for it", gate.on);
        let hint = format!("remove this entry, or `schedule` from [group.{}]", gate.on);
        let diagnostic = Diagnostic::new(gate.span.clone(), message).hint(hint);
        out.push(diagnostic.related(on.span.clone(), "declared here").doubtful());
    }
    if let Some((GateCondition::Completed, span)) = &gate.condition
        && on.kind != GroupKind::Job
    {
        let message = format!("`{}` is not a job, so it never completes", gate.on);
        let hint = format!("use \"ready\", or set `kind = \"job\"` in [group.{}]", gate.on);
        let diagnostic = Diagnostic::new(span.clone(), message).hint(hint);
        out.push(diagnostic.related(on.span.clone(), "declared here").doubtful());
    }
}

/// Reports a dependency cycle at its first edge.
fn check_cycles(all: &[Declared], out: &mut Report) {
    let names = |group: &Declared| {
        let on = group.after.iter().filter(|gate| gate.on != group.name);
        let on: Vec<GroupId> = on.filter_map(|gate| gate.on.parse().ok()).collect();
        Some((group.name.parse::<GroupId>().ok()?, on))
    };
    let edges: Vec<(GroupId, Vec<GroupId>)> = all.iter().filter_map(names).collect();
    let Some(cycle) = find_cycle(edges.iter().map(|(name, on)| (name, on.iter()))) else { return };
    let edge = |at: usize| {
        let (from, on) = (cycle.get(at)?, cycle.get((at + 1) % cycle.len())?);
        let group = all.iter().find(|group| group.name == from.as_str())?;
        let gate = group.after.iter().find(|gate| gate.on == on.as_str())?;
        Some((gate.span.clone(), format!("`{from}` depends on `{on}`")))
    };
    let Some((span, label)) = edge(0) else { return };
    let shown: Vec<&str> = cycle.iter().chain(cycle.first()).map(GroupId::as_str).collect();
    let message = format!("dependency cycle: {}", shown.join(" -> "));
    let diagnostic = Diagnostic::new(span, message).label(label);
    let diagnostic = diagnostic.hint("none of these groups could start; remove one `after` entry");
    out.push(match edge(1) {
        Some((span, label)) => diagnostic.related(span, label),
        None => diagnostic,
    });
}
