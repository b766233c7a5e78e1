//! The ranks, cost and outputs of jobs: by node in a popup.

use driver_protocol::{
    GroupView, NodeView,
    status::{JobView, MachineState},
};
use reconciler_core::{id::GroupId, job::Fetched};
use tui_kit::style::{badge::Badge, clock, palette::Role, text};
use tui_model::model::Model;
use tui_text::usage_text;

use super::{
    paint::{Line, Theme},
    panes::overview::nodes_of,
    popup::{Content, keys},
};

/// The most nodes of a group that the popup lists.
const NODES_MAX: usize = 200;

fn groups(model: &Model) -> impl Iterator<Item = &GroupView> {
    let all = model.shown.iter().flat_map(|view| &view.groups);
    all.filter(|view| model.facts.is_job(&view.group))
}

fn summary(model: &Model, group: &GroupView) -> Line {
    let noun = if model.facts.ranked.contains(&group.group) { "rank" } else { "node" };
    let mut line = Line::of(Role::Strong, group.group.as_str())
        .and(Role::Plain, format!(": {}", counted(group.want.into(), noun)));
    if let Some(done @ 1..) = group.completed {
        line = line.and(Role::Good, format!(", {done} completed"));
    }
    let cost = cost(model, &group.group);
    if !cost.0.is_empty() {
        line = line.and(Role::Plain, ", ");
    }
    line.0.extend(cost.0);
    line
}

/// The machines that are billed in vain, the hourly price and the spend. Empty for a free job.
pub(super) fn cost(model: &Model, group: &GroupId) -> Line {
    let mut line = Line::default();
    if let idle @ 1.. = model.facts.totals.get(group).map_or(0, |job| job.idle) {
        line = line.and(Role::Draft, format!("{idle} idle but billed "));
    }
    let cost = model.cost.iter().flat_map(|run| &run.groups).find(|cost| cost.group == *group);
    match cost.filter(|cost| !cost.per_hour.is_zero() || !cost.spent.is_zero()) {
        Some(cost) => line.and(Role::Plain, format!("{}/h, {} spent", cost.per_hour, cost.spent)),
        None => line,
    }
}

pub(super) fn fetched(model: &Model, fetched: Option<Fetched>) -> String {
    let Some(Fetched { at, files, bytes }) = fetched else { return "not fetched yet".to_owned() };
    let age = clock::length(model.now.wall.since(at));
    format!("{}, {}, fetched {age} ago", counted(files, "file"), size(bytes))
}

fn size(bytes: u64) -> String {
    if bytes < 1 << 10 { format!("{bytes}B") } else { usage_text::memory(Some(bytes)) }
}

fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

pub(super) fn content(model: &Model, width: usize) -> Content {
    let mut body = Vec::new();
    for group in groups(model) {
        body.extend((!body.is_empty()).then(Line::default));
        body.push(summary(model, group));
        let nodes =
            model.shown.as_deref().map(|view| nodes_of(view, &group.group)).unwrap_or_default();
        body.extend(nodes.iter().take(NODES_MAX).flat_map(|node| rows(model, node, width)));
        if let more @ 1.. = nodes.len().saturating_sub(NODES_MAX) {
            body.push(Line::of(Role::Faint, format!("  and {more} more; :info lists all")));
        }
    }
    if body.is_empty() {
        body.push(Line::of(Role::Faint, "no group has ranks, outputs or a rented machine"));
    }
    let foot = keys(model, &[("Esc", "close"), ("j k", "scroll"), ("c", "copy")]);
    Content { title: "Jobs".to_owned(), body, foot }
}

/// A node with its machine, and below it its outputs and its problem.
fn rows(model: &Model, node: &NodeView, width: usize) -> Vec<Line> {
    let (badge, job) = (Badge::of(node), model.facts.jobs.get(&node.slot));
    let rank =
        model.facts.rank(&node.slot).map(|rank| format!("rank {rank}  ")).unwrap_or_default();
    let head =
        Line::of(Role::Plain, format!("  {}  {rank}", node.slot)).and(badge.role, badge.name);
    let Some(job) = job else { return vec![head] };
    let mut rows = vec![head.and(Role::Plain, machine(model, job).unwrap_or_default())];
    let outputs =
        job.outputs.as_ref().map(|folder| format!("{} to {folder}", fetched(model, job.fetched)));
    for (role, note) in [(Role::Plain, &outputs), (Role::Bad, &job.problem)] {
        let lines = note
            .iter()
            .flat_map(|note| text::wrap(&Theme::of(model).clean(note), width.saturating_sub(4)));
        rows.extend(lines.map(|line| Line::of(role, format!("    {line}"))));
    }
    rows
}

fn machine(model: &Model, job: &JobView) -> Option<String> {
    let state = match job.machine? {
        MachineState::InUse => "rented",
        MachineState::Idle => "idle",
        MachineState::Stopped => "stopped",
        MachineState::Released => "released",
    };
    let price = job.price_per_hour.map(|price| format!(" at {price}/h")).unwrap_or_default();
    let left = job.until.and_then(|until| clock::left(until, model.now.wall));
    let left = left.map(|left| format!(", ends in {left}")).unwrap_or_default();
    Some(format!("  machine {state}{price}{left}"))
}
