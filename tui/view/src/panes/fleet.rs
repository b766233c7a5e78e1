//! The Nodes tab: a row for each group with its count, and one for each node with its stage.
//!
//! Only visible rows are read, so the cost of a frame does not depend on the size of the fleet.

use std::net::SocketAddr;

use driver_protocol::{GroupView, NodeView, RunView, SurgeView, legacy::stage_change};
use ratatui::{buffer::Buffer, layout::Rect};
use reconciler_core::{id::GroupId, observed::StageName};
use tui_kit::style::{
    badge::Badge,
    chart, clock,
    columns::{Columns, DETAIL_FROM, STAGE},
    palette::Role,
    stage::{Place, dots},
    text,
};
use tui_model::model::{Model, rows::Row, usage::Reading};
use tui_text::node_status::{NodeStatus, failure};

use crate::paint::{Line, Pen, Theme};

const FEWER: &str = "[-]";
const MORE: &str = "[+]";
/// The width of the progress bar of an update.
const BAR: usize = 8;

pub(crate) fn draw(model: &Model, view: &RunView, buf: &mut Buffer, area: Rect) {
    let theme = Theme::of(model);
    let rows = model.visible_rows(usize::from(area.height.saturating_sub(1)));
    let columns = columns(model, view, &rows, area.width);
    if let Some(mut pen) = Pen::new(buf, theme, area, 0) {
        heading(&mut pen, columns);
    }

    let mut heading_above = None;
    for (at, (index, row)) in rows.iter().enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, area, at.saturating_add(1)) else { break };
        let is_selected = *index == model.fleet.at();
        pen.put(Role::Plain, if is_selected { ">" } else { " " });

        let count = counted_group(model, view, *index, *row).map(|group| count(model, group));
        match row {
            Row::Group(at) => {
                let Some(group) = view.groups.get(*at) else { continue };
                group_row(&mut pen, model, view, group, columns, count);
                heading_above = Some(&group.group);
            }
            Row::Node(at) => {
                let Some(node) = view.nodes.get(*at) else { continue };
                // A changing node may be shown without its heading, and must not look like another group's.
                let is_astray = heading_above.is_some_and(|group| *group != node.slot.group);
                name(&mut pen, node, columns, is_astray || model.rows.is_lone(*at));
                node_row(&mut pen, model, node, columns, count);
            }
        }

        if is_selected {
            pen.cover(Role::Selected);
        }
    }
}

/// The change of a count whose button is at `column` in the visible row `line`.
pub fn count_button_at(model: &Model, line: usize, column: u16) -> Option<i32> {
    let view = model.shown.as_deref()?;
    let rows = model.visible_rows(model.layout().page);
    let (index, row) = *rows.get(line)?;
    let width = count(model, counted_group(model, view, index, row)?).width();

    let start = columns(model, view, &rows, model.screen.width).stage_start();
    match usize::from(column).checked_sub(start)? {
        offset if offset < FEWER.len() => Some(-1),
        offset if (width - MORE.len()..width).contains(&offset) => Some(1),
        _ => None,
    }
}

/// The group whose count can be edited in this row.
fn counted_group<'a>(
    model: &Model,
    view: &'a RunView,
    index: usize,
    row: Row,
) -> Option<&'a GroupId> {
    if model.options.read_only || model.past.is_some() {
        return None;
    }

    match row {
        Row::Group(at) => Some(&view.groups.get(at)?.group),
        // A group of one node has no row of its own, so its count takes the place of a stage that
        // has nothing to say.
        Row::Node(at) => {
            let node = view.nodes.get(at).filter(|_| model.rows.is_lone(at))?;
            let is_idle = index == model.fleet.at() && !model.is_moving(node);
            (is_idle || model.draft.get(&node.slot.group).is_some()).then_some(&node.slot.group)
        }
    }
}

fn count(model: &Model, group: &GroupId) -> Line {
    let (role, want) = match model.draft.get(group) {
        Some(want) => (Role::Draft, want),
        None => (Role::Strong, model.live_group(group).map_or(0, |live| live.want)),
    };
    Line::of(Role::Plain, FEWER).and(role, format!(" {want} ")).and(Role::Plain, MORE)
}

fn columns(model: &Model, view: &RunView, rows: &[(usize, Row)], width: u16) -> Columns {
    let width = usize::from(width);
    let is_narrow = width < DETAIL_FROM;

    // The fullest form keeps the columns still while nodes get ready.
    let most = view.groups.iter().map(|group| group.want).max().unwrap_or(0);
    let status = share(most, most, "ready", is_narrow).len();
    let name = longest_name(view, rows) + indent(is_narrow).len();
    Columns::of(name, status, width, model.usage.has_gpus())
}

const fn indent(is_narrow: bool) -> &'static str {
    if is_narrow { " " } else { "  " }
}

fn share(part: u32, all: u32, what: &str, is_narrow: bool) -> String {
    if is_narrow { format!("{part}/{all} {what}") } else { format!("{part} of {all} {what}") }
}

/// The width of the longest name among desired slots and visible rows. Including all desired slots
/// keeps the columns still while scrolling.
fn longest_name(view: &RunView, rows: &[(usize, Row)]) -> usize {
    let of = |group: &str, index: u32| {
        let digits = index.checked_ilog10().unwrap_or(0);
        let digits = usize::try_from(digits).unwrap_or(0).saturating_add(1);
        // Add the hyphen.
        group.len().saturating_add(digits).saturating_add(1)
    };
    let wanted =
        view.groups.iter().map(|group| of(group.group.as_str(), group.want.saturating_sub(1)));
    let seen = rows.iter().filter_map(|(_, row)| match row {
        Row::Node(at) => {
            view.nodes.get(*at).map(|node| of(node.slot.group.as_str(), node.slot.index))
        }
        Row::Group(_) => None,
    });
    wanted.chain(seen).max().unwrap_or(0)
}

fn heading(pen: &mut Pen<'_>, columns: Columns) {
    pen.put(Role::Strong, " ");
    pen.cell(Role::Strong, "NODE", columns.name);
    pen.cell(Role::Strong, "STATUS", columns.status);
    if columns.detail == 0 {
        return pen.put(Role::Strong, "STAGE");
    }

    pen.cell(Role::Strong, "STAGE", STAGE);
    for (title, width) in columns.figures {
        pen.number(Role::Strong, title, *width);
    }
    pen.cell(Role::Strong, "DETAIL", columns.detail);
    for (title, width) in columns.usage {
        pen.number(Role::Strong, title, *width);
    }
}

fn group_row(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &RunView,
    group: &GroupView,
    columns: Columns,
    count: Option<Line>,
) {
    pen.cell(Role::Strong, group.group.as_str(), columns.name);
    // Past counts are not recorded.
    if model.past.is_some() {
        return;
    }

    let all = group.want.saturating_sub(group.off);
    let (part, what) = group.completed.map_or((group.ready, "ready"), |done| (done, "done"));
    let role = if part >= all { Role::Good } else { Role::Busy };
    pen.cell(role, &share(part, all, what, columns.detail == 0), columns.status);

    let count = count.unwrap_or_default();
    if columns.detail == 0 {
        return pen.line(&count);
    }
    let figures: usize = columns.figures.iter().map(|(_, width)| width + 1).sum();
    pen.padded(&count, STAGE + figures);

    let total = model.usage.of_group(&group.group);
    detail_and_usage(pen, &remarks(model, view, group), total, columns);
}

/// Everything about a group that its count of ready nodes does not say, most urgent first.
fn remarks(model: &Model, view: &RunView, group: &GroupView) -> Line {
    let mut all = Vec::new();
    if let Some(update) = &group.update {
        let (role, state) = match (update.paused, update.reverts) {
            (true, _) => (Role::Draft, "update paused"),
            (false, true) => (Role::Bad, "rolling back"),
            (false, false) => (Role::Busy, "updating"),
        };
        let nodes = group.want.saturating_sub(group.off);
        let (done, left) = chart::bar(update.ready, nodes, BAR, model.options.ascii);
        all.push((role, format!("{state} {done}{left} {}/{nodes}", update.ready)));
    }
    if !group.waits_for.is_empty() {
        all.push((Role::Draft, format!("waiting for {}", group.waits_for.join(", "))));
    }
    if group.orphans > 0 {
        all.push((Role::Bad, format!("orphans {}", group.orphans)));
    }

    let counts = model.counts.of(&group.group);
    if counts.is_empty() && view.awaits_schedule(group) {
        all.push((Role::Faint, "waiting for its next run".to_owned()));
    }
    let others = counts.iter().filter(|(badge, _)| badge.name != NodeStatus::Running.as_str());
    all.extend(others.map(|(badge, count)| (badge.role, format!("{count} {}", badge.name))));

    if revised(view, group) {
        all.push((Role::Draft, "differs from file".to_owned()));
    }
    if model.folded.contains(&group.group) {
        all.push((Role::Faint, "collapsed".to_owned()));
    }

    let mut line = Line::default();
    for (role, text) in all {
        let gap = if line.0.is_empty() { "" } else { "  " };
        line = line.and(role, format!("{gap}{text}"));
    }
    line
}

/// True if the group's live revision differs from the cluster file's.
fn revised(view: &RunView, group: &GroupView) -> bool {
    let revised = view.file.iter().flat_map(|file| &file.revised);
    revised.map(|(name, ..)| name).any(|name| *name == group.group)
}

fn name(pen: &mut Pen<'_>, node: &NodeView, columns: Columns, is_lone: bool) {
    let (role, indent) =
        if is_lone { (Role::Strong, "") } else { (Role::Plain, indent(columns.detail == 0)) };
    let slot =
        text::fit_slot(node.slot.group.as_str(), node.slot.index, columns.name - indent.len());
    pen.cell(role, &format!("{indent}{slot}"), columns.name);
}

/// Writes the cells after the name.
fn node_row(
    pen: &mut Pen<'_>,
    model: &Model,
    node: &NodeView,
    columns: Columns,
    count: Option<Line>,
) {
    let badge = Badge::of(node);
    let is_past = model.past.is_some();
    // Past statuses are not recorded.
    pen.cell(badge.role, if is_past { "" } else { badge.name }, columns.status);

    let detail = detail(model, node, columns);
    if columns.detail == 0 {
        // With room for only one of them, the cause of a trouble beats the stage, and the word
        // beats the dots.
        let is_troubled = matches!(badge.role, Role::Bad | Role::Hold | Role::Draft) && !is_past;
        let mut rest = if is_troubled { detail } else { stage(model, node) };
        if !is_troubled && pen.room() < STAGE - 1 {
            rest = Line(rest.0.pop().into_iter().collect());
        }
        return pen.line(&count.unwrap_or(rest));
    }
    pen.padded(&count.unwrap_or_else(|| stage(model, node)), STAGE);

    if is_past {
        for (_, width) in columns.figures {
            pen.cell(Role::Plain, "", *width);
        }
        return pen.line(&detail);
    }

    figures(pen, model, node, columns);
    detail_and_usage(pen, &detail, model.usage.of(node), columns);
}

/// The dots and the word of a node's stage. During an update they are those of its replacement.
pub(super) fn stage(model: &Model, node: &NodeView) -> Line {
    let replayed = model.tracks.step(&node.slot, model.now.mono).filter(|_| !model.paused);
    let (stage, reached, mark) = match (replayed, replacement(node)) {
        (Some(step), _) => (step.stage, step.before, None),
        (None, Some(second)) => (second.stage, second.stage, None),
        (None, None) => match last_failure(model, node) {
            Some(reached) => (StageName::Failed, reached, mark(node)),
            None => (node.stage, node.reached, mark(node)),
        },
    };

    let places = dots(stage, reached, mark);
    let role = if places.contains(&Place::Broken) || places.contains(&Place::Held) {
        Role::Bad
    } else if matches!(stage, StageName::HandedOff | StageName::Dormant) && !node.deleting {
        Role::Good
    } else {
        Role::Busy
    };

    let glyphs = model.glyphs();
    let dots: String = places.into_iter().map(|place| glyphs.step(place)).collect();
    Line::of(role, dots + " ").and(Role::Plain, stage.word())
}

/// The stage at which a node that waits for its retry has failed. Its attempt is destroyed by then,
/// and only the events know how far it got.
fn last_failure(model: &Model, node: &NodeView) -> Option<StageName> {
    if node.stage != StageName::Destroyed || mark(node).is_none() {
        return None;
    }

    let name = node.slot.to_string();
    let own = model.shown.as_deref()?.events.iter().filter(|event| event.subject == name);
    let (_, from, _) = own.filter_map(stage_change).find(|(.., to)| *to == StageName::Failed)?;
    from
}

/// The dot that says why a node does not advance.
fn mark(node: &NodeView) -> Option<Place> {
    let status = NodeStatus::of(node);
    let has_failed = matches!(status, NodeStatus::Backoff | NodeStatus::Failed);
    if status == NodeStatus::Held {
        Some(Place::Held)
    } else if has_failed && node.stage == StageName::Destroyed {
        Some(Place::Broken)
    } else {
        None
    }
}

/// Writes as many as fit of the restarts, the age, the release and the pid.
fn figures(pen: &mut Pen<'_>, model: &Model, node: &NodeView, columns: Columns) {
    let workload = model.facts.workload(node);
    let restarts = model.usage.restarts(&node.slot);
    let age = clock::length(model.now.wall.since(model.ages.start_of(node)));
    let number = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), |n| n.to_string());

    let cells = [
        (if restarts > Some(0) { Role::Draft } else { Role::Faint }, number(restarts)),
        (Role::Faint, age),
        (Role::Plain, number(workload.release)),
        (Role::Plain, number(workload.pid.map(u64::from))),
    ];
    for ((_, width), (role, text)) in columns.figures.iter().zip(cells) {
        pen.number(role, &text, *width);
    }
}

/// A detail that is too long for its column takes those of the usage as well.
fn detail_and_usage(pen: &mut Pen<'_>, detail: &Line, reading: Reading, columns: Columns) {
    if detail.width() > columns.detail {
        return pen.line(detail);
    }

    pen.padded(detail, columns.detail);
    let cells = reading.figures().into_iter().zip(reading.cells());
    for ((_, width), (figure, text)) in columns.usage.iter().zip(cells) {
        pen.number(if figure.is_some() { Role::Plain } else { Role::Faint }, &text, *width);
    }
}

/// The address of a node that serves. For any other, the cause of its failure or its next step.
fn detail(model: &Model, node: &NodeView, columns: Columns) -> Line {
    let role = Badge::of(node).role;
    let left = |due| clock::left(due, model.now.wall).unwrap_or_else(|| "0s".to_owned());

    if model.past.is_some() {
        Line::of(Role::Plain, &node.reason)
    } else if let Some(failure) = failure(node, left) {
        Line::of(Role::Bad, failure)
    } else if let Some(second) = replacement(node).filter(|_| node.hold.is_none()) {
        Line::of(Role::Busy, format!("replacement: {}", second.reason))
    } else if NodeStatus::of(node) == NodeStatus::Running {
        Line::of(Role::Plain, place(model, node, columns.detail))
    } else {
        // A hold is in reverse video, which is too loud for a sentence.
        Line::of(if role == Role::Hold { Role::Bad } else { role }, node.bare_reason())
    }
}

/// The node's rank, its host and its first address, as far as they fit.
fn place(model: &Model, node: &NodeView, width: usize) -> String {
    let mut parts = Vec::new();
    parts.extend(model.facts.rank(&node.slot).map(|rank| format!("rank {rank}")));

    let address = node.endpoint.as_deref().and_then(first_address);
    let is_loopback =
        |address: &str| address.parse::<SocketAddr>().is_ok_and(|parsed| parsed.ip().is_loopback());
    match node.location.as_deref().and_then(|location| location.split_once('/')) {
        // A loopback address on another machine says little.
        Some((_, host)) if address.is_none_or(is_loopback) => parts.push(format!("on {host}")),
        Some(_) | None => parts.extend(address.map(|address| fit_address(address, width))),
    }
    text::fit(&parts.join(" "), width)
}

/// The attempt that an update is starting beside the node's own, which keeps serving meanwhile.
fn replacement(node: &NodeView) -> Option<&SurgeView> {
    node.second.as_ref().filter(|second| !second.deleting)
}

/// The first address in a list such as `http=10.0.0.1:80 admin=10.0.0.1:81`.
fn first_address(endpoint: &str) -> Option<&str> {
    endpoint.split(' ').next()?.rsplit('=').next()
}

/// Shortens the host of an address, but keeps its port.
fn fit_address(address: &str, width: usize) -> String {
    let Some((host, port)) = address.rsplit_once(':') else { return address.to_owned() };
    format!("{}:{port}", text::fit(host, width.saturating_sub(port.len() + 1)))
}
