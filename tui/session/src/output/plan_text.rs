//! Formats a plan as text: a section per changed group, then the totals and the hash.
//!
//! ```text
//! ~ group web
//!     ~ count: 1 -> 2
//!     ~ boot.env.VERSION: "1" -> "2" (forces replacement)
//!
//!   -/+ replace web-0  (configuration changed; currently ready)
//!     + create  web-1  (does not exist yet)
//!
//! Plan: 1 to create, 1 to replace, 0 to repair, 0 to destroy, 0 unchanged, 0 held.
//! ```

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::{ChangeKind, ChangeView, Plan, PlanGroupView, ResourceChangeView};
use reconciler_core::{
    drift::DriftKind, effect::ActionKind, plan::ResourceChangeKind, tree::CollectTree as _,
};

/// The lines of a plan, without the final `next:` line.
pub fn lines(plan: &Plan) -> Vec<String> {
    lines_with(plan, Vec::new())
}

/// Like [`lines`], with `additions` just before the totals.
pub fn lines_with(plan: &Plan, additions: Vec<String>) -> Vec<String> {
    let mut paragraphs: Vec<_> =
        plan.groups.iter().flat_map(|changed| group(plan, changed)).collect();
    paragraphs.extend(after_groups(plan, additions, footer(plan)));
    paragraphs.retain(|paragraph| !paragraph.is_empty());
    paragraphs.join(&String::new())
}

/// The paragraphs that follow those of the groups. Some may be empty.
pub(super) fn after_groups(
    plan: &Plan,
    mut additions: Vec<String>,
    footer: String,
) -> Vec<Vec<String>> {
    let mut paragraphs = Vec::new();
    let resources = &plan.resources;
    paragraphs.push(resources.iter().flat_map(resource).collect());
    paragraphs.push(plan.changed_keys(None));
    // Drift that the driver repairs by itself is already listed as changes.
    // The faults of a node that the plan replaces or destroys are about to end.
    let changes = plan.groups.iter().flat_map(|group| &group.changes);
    let replaced: BTreeSet<_> = changes
        .filter(|it| matches!(it.kind, ChangeKind::Replace | ChangeKind::Destroy) && !it.ready)
        .map(|it| it.slot.to_string())
        .collect_tree();
    let drift = plan
        .drift
        .iter()
        .filter(|drift| drift.needs_a_person() && !replaced.contains(&drift.subject));
    let drift = drift.map(|drift| format!("drift: {}", drift.line()));
    let window = plan.outside_window.as_ref().map(|outside| outside.summary.clone());
    paragraphs.push(
        drift
            .chain(guardrails(plan))
            .chain(window)
            .chain(plan.history_note().map(str::to_owned))
            .chain(plan.after_success_note())
            .chain(plan.unchecked_notes())
            .collect(),
    );
    let cost = plan.cost.map(|cost| cost.to_string());
    let totals = [Some(summary(plan)), resource_totals(resources), cost, Some(footer)];
    additions.extend(totals.into_iter().flatten());
    paragraphs.push(additions);
    paragraphs
}

/// The flags that confirm this plan: its hash, and the word that a guardrail requires.
pub fn confirmation(plan: &Plan) -> String {
    let typed = plan.demand.as_ref().map(|demand| format!(" --typed {}", demand.word()));
    format!("--confirm {}{}", plan.hash.short(), typed.unwrap_or_default())
}

/// The paragraphs of one group: changed keys, nodes and notes. Empty if the group is unchanged.
fn group(plan: &Plan, group: &PlanGroupView) -> Vec<Vec<String>> {
    let (from, to) = (group.from, group.to);
    let count = (from != to).then(|| format!("~ count: {from} -> {to}"));
    let keys: Vec<_> = count.into_iter().chain(plan.changed_keys(Some(&group.group))).collect();
    if keys.is_empty() && group.changes.is_empty() && plan.notes_of(&group.group).is_empty() {
        return Vec::new();
    }
    let mark = match (from, to) {
        (0, 1..) => '+',
        (1.., 0) => '-',
        _ => '~',
    };
    let mut head = vec![format!("{mark} group {}", group.group)];
    head.extend(keys.iter().map(|key| format!("    {key}")));
    let mut nodes: Vec<_> = group.changes.iter().map(node).collect();
    if keys.is_empty() {
        head.append(&mut nodes);
    }
    let impact = group.impact.as_ref().map(|impact| format!("This {}.", impact.summary));
    let remarks = impact.into_iter().chain(remarks(plan, group));
    vec![head, nodes, remarks.map(|note| format!("    {note}")).collect()]
}

/// The sentences about a group, apart from its availability.
pub(super) fn remarks(plan: &Plan, group: &PlanGroupView) -> Vec<String> {
    let image = plan.images.get(&group.group).map(|id| format!("New nodes run image {id}"));
    let notes = plan.notes_of(&group.group).iter().cloned();
    image.into_iter().chain(hooks(plan, group)).chain(notes).collect()
}

/// The line of one resource, and its changed keys.
fn resource(change: &ResourceChangeView) -> Vec<String> {
    let mark = match change.action {
        ResourceChangeKind::Create => "+",
        ResourceChangeKind::Replace => "-/+",
        ResourceChangeKind::Remove | ResourceChangeKind::Delete => "-",
        ResourceChangeKind::Keep => "=",
        ResourceChangeKind::Held => "!",
        ResourceChangeKind::Update | _ => "~",
    };
    let head = format!("{mark} {} {}  ({})", change.action.as_str(), change.id, change.why);
    let keys = change.config_changes().into_iter().map(|key| format!("    {key}"));
    [head].into_iter().chain(keys).collect()
}

fn resource_totals(changes: &[ResourceChangeView]) -> Option<String> {
    let mut counts: BTreeMap<ResourceChangeKind, u32> = BTreeMap::new();
    for change in changes {
        *counts.entry(change.action).or_default() += 1;
    }
    let total = |(action, count): (ResourceChangeKind, u32)| {
        let to = if action == ResourceChangeKind::Held { "" } else { "to " };
        format!("{count} {to}{}", action.as_str())
    };
    let totals: Vec<_> = counts.into_iter().map(total).collect();
    (!totals.is_empty()).then(|| format!("Resources: {}.", totals.join(", ")))
}

/// The mark and the verb of a change.
pub(super) fn action(change: &ChangeView) -> (&'static str, &'static str) {
    match change.kind {
        ChangeKind::Create => ("+", "create"),
        ChangeKind::Replace => ("-/+", "replace"),
        ChangeKind::Repair if change.is_awaited() => ("..", "await"),
        ChangeKind::Repair => ("~", "repair"),
        ChangeKind::Destroy => ("-", "destroy"),
        ChangeKind::Stop => (".", "stop"),
        ChangeKind::Start => (">", "start"),
        ChangeKind::Restart => ("~", "restart"),
        ChangeKind::Waits => ("..", "waiting"),
        ChangeKind::Held => ("!", "held"),
    }
}

fn node(change: &ChangeView) -> String {
    let (mark, action) = action(change);
    let ready = if change.ready { "; currently ready" } else { "" };
    format!("  {mark:>3} {action:<7} {}  ({}{ready})", change.slot, change.why)
}

/// The hooks that the plan runs in a group, and how often.
fn hooks(plan: &Plan, group: &PlanGroupView) -> Option<String> {
    let mut runs: BTreeMap<_, u32> = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| step.slot.group == group.group) {
        if let Some(ActionKind::Hook(point)) = ActionKind::from_name(&step.action) {
            *runs.entry(point).or_default() += 1;
        }
    }
    let runs: Vec<_> = runs.iter().map(|(point, n)| format!("{} x{n}", point.as_str())).collect();
    (!runs.is_empty()).then(|| format!("Runs hooks that cannot be undone: {}", runs.join(", ")))
}

/// The confirmation that guardrails require, with the reasons from the config file.
fn guardrails(plan: &Plan) -> Vec<String> {
    let Some(demand) = &plan.demand else { return Vec::new() };
    let required = if demand.confirm == "name" {
        format!("typing the name `{}`", demand.name)
    } else {
        "an explicit yes".to_owned()
    };
    demand.reasons.iter().map(|reason| format!("guardrail requires {required}: {reason}")).collect()
}

/// The totals of a plan in one line.
pub(crate) fn summary(plan: &Plan) -> String {
    // The count, its label, and whether it is shown when it is zero.
    let totals = [
        (plan.create, "to create", true),
        (plan.replace, "to replace", true),
        (plan.repair.saturating_sub(plan.awaited()), "to repair", true),
        (plan.destroy, "to destroy", true),
        (plan.stop, "to stop", false),
        (plan.start, "to start", false),
        (plan.restart, "to restart", false),
        (plan.awaited(), "to await", false),
        (plan.unchanged, "unchanged", true),
        (plan.waits, "waiting", false),
        (plan.held, "held", true),
    ];
    if plan.empty {
        return no_changes(plan);
    }
    let shown = totals.iter().filter(|(count, _, always)| *always || *count > 0);
    let shown: Vec<_> = shown.map(|(count, label, _)| format!("{count} {label}")).collect();
    format!("Plan: {}.", shown.join(", "))
}

/// The summary of an empty plan. Waiting and held nodes are not up to date, so they are listed.
fn no_changes(plan: &Plan) -> String {
    let nodes = if plan.unchanged == 1 { "node is" } else { "nodes are" };
    // Nodes with outdated options stay, but they are not up to date.
    let is_group = |subject: &str| plan.groups.iter().any(|group| group.group.as_str() == subject);
    let has_drift = plan
        .drift
        .iter()
        .any(|drift| drift.kind == DriftKind::Revision && is_group(&drift.subject));
    let state = if has_drift { "kept with the drift above" } else { "up to date" };
    let mut parts = vec![format!("{} {nodes} {state}", plan.unchanged)];
    for (count, label) in [(plan.waits, "waiting"), (plan.held, "held")] {
        parts.extend((count > 0).then(|| format!("{count} {label}")));
    }
    format!("No changes: {}.", parts.join(", "))
}

fn footer(plan: &Plan) -> String {
    if plan.offline {
        "offline: based on the journal only; the nodes were not inspected, so this plan cannot be applied"
            .to_owned()
    } else {
        format!("plan {}", plan.hash)
    }
}
