//! The Fleet pane: one row per node. A moving node has its stage track and ribbon, and a node at
//! rest has its address, release and pid in their place.
//!
//! Only visible rows are read, so the cost of a frame does not depend on the size of the fleet.

use std::net::SocketAddr;

use driver_protocol::{GroupView, NodeView, RunView, SurgeView};
use ratatui::{buffer::Buffer, layout::Rect};
use reconciler_core::{observed::StageName, reconcile::WaitCode};
use tui_kit::style::{
    badge::Badge,
    clock,
    columns::{CPU, Columns, MEMORY, STATUS, TRACK, USAGE},
    layout::{Pane, Tier},
    palette::Role,
    stage,
    stage::Place,
    text,
};
use tui_model::model::{Model, rows::Row, usage::Reading};
use tui_text::node_status::NodeStatus;

use super::{groups, legend, overview};
use crate::paint::{Line, Pen, Theme};

/// The width of the longest name among desired slots and visible rows. Including all desired slots
/// keeps the columns still while scrolling.
fn longest_name(view: &RunView, rows: &[(usize, Row)]) -> usize {
    let of = |group: &str, index: u32| {
        let digits = index.checked_ilog10().unwrap_or(0);
        let digits = usize::try_from(digits).unwrap_or(0).saturating_add(1);
        // Add the indent and the hyphen.
        group.len().saturating_add(digits).saturating_add(2)
    };
    let wanted = view.groups.iter().map(|it| of(it.group.as_str(), it.want.saturating_sub(1)));
    let seen = rows.iter().filter_map(|(_, row)| match row {
        Row::Node(at) => view.nodes.get(*at).map(|it| of(it.slot.group.as_str(), it.slot.index)),
        Row::Group(_) => None,
    });
    wanted.chain(seen).max().unwrap_or(0)
}

pub(crate) fn title(model: &Model, view: &RunView, head: &str) -> String {
    let total = view.nodes.len();
    let mut out = format!("{head} {total}");
    let shown = model.rows.matching();
    if !model.order.is_grouped() {
        out = format!("{out}  {}", model.order.title());
    }
    if model.problems {
        out.push_str("  problems");
    }
    if !model.filter.is_empty() {
        out.push_str("  filter:");
        out.push_str(model.filter.as_str());
    }
    if model.problems || !model.filter.is_empty() {
        out = format!("{out}  {shown}/{total}");
    }
    out
}

pub(crate) fn draw(model: &Model, view: &RunView, buf: &mut Buffer, area: Rect, tier: Tier) {
    if model.overview {
        return overview::draw(model, view, buf, area);
    }
    let theme = Theme::of(model);
    let rows = model.visible_rows(usize::from(area.height.saturating_sub(1)));
    let columns = Columns::of(
        longest_name(view, &rows),
        usize::from(area.width),
        tier,
        model.usage.has_gpus(),
    );
    let nodes = || rows.iter().flat_map(|(index, _)| model.rows.nodes(view, *index, 1));
    let any = |is_moving| nodes().any(|node| model.is_moving(node) == is_moving);
    if columns.ribbon > 0 && any(true) {
        legend::draw(model, buf, area, rows.len().saturating_add(1));
    }
    if let Some(mut pen) = Pen::new(buf, theme, area, 0) {
        heading(&mut pen, columns, model.past.is_some(), (any(true), any(false)));
    }
    for (at, (index, row)) in rows.iter().enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, area, at.saturating_add(1)) else { break };
        let here = *index == model.fleet.at();
        pen.put(Role::Plain, if here { ">" } else { " " });
        match row {
            Row::Group(at) => {
                if let Some(group) = view.groups.get(*at) {
                    group_row(&mut pen, model, view, group, columns);
                }
            }
            Row::Node(at) => {
                if let Some(node) = view.nodes.get(*at) {
                    node_row(&mut pen, model, node, columns, model.rows.is_lone(*at));
                }
            }
        }
        if here && model.pane == Pane::Fleet {
            pen.cover(Role::Selected);
        }
    }
}

fn heading(pen: &mut Pen<'_>, columns: Columns, past: bool, (any_moves, any_rests): (bool, bool)) {
    pen.put(Role::Strong, " ");
    pen.cell(Role::Strong, "NODE", columns.name);
    pen.cell(Role::Strong, if past { "STAGE" } else { "STATUS" }, STATUS);
    let moving = [("PROGRESS", TRACK), ("HISTORY", columns.ribbon)];
    if past {
        titles(pen, &moving);
        return pen.put(Role::Strong, "REASON");
    }
    if columns.restarts > 0 {
        let name = if columns.restarts >= "RESTARTS".len() { "RESTARTS" } else { "RST" };
        pen.number(Role::Strong, name, columns.restarts);
    }
    if columns.age > 0 {
        pen.number(Role::Strong, "AGE", columns.age);
    }
    if any_moves && !any_rests {
        titles(pen, &moving);
        titles(pen, &[(if columns.info > 0 { "ENDPOINT" } else { "INFO" }, columns.note())]);
    } else {
        let first = if any_moves { "ENDPOINT/STAGE" } else { "ENDPOINT" };
        let release = if columns.release >= "RELEASE".len() { "RELEASE" } else { "REL" };
        titles(
            pen,
            &[(first, columns.address()), (release, columns.release), ("PID", columns.pid)],
        );
    }
    if columns.usage {
        usage_heading(pen, columns.gpus);
    }
    if columns.info > 0 {
        pen.put(Role::Strong, "REASON");
    }
}

fn titles(pen: &mut Pen<'_>, titles: &[(&str, usize)]) {
    for (title, width) in titles.iter().filter(|(_, width)| *width > 0) {
        pen.cell(Role::Strong, title, *width);
    }
}

/// The title and the width of each column for usage.
fn usage_columns(gpus: bool) -> impl Iterator<Item = (&'static str, usize)> {
    let all = [("CPU", CPU), ("MEM", MEMORY), ("GPU", CPU), ("VRAM", MEMORY)];
    all.into_iter().take(if gpus { 4 } else { 2 })
}

pub(super) fn usage_heading(pen: &mut Pen<'_>, gpus: bool) {
    usage_columns(gpus).for_each(|(title, width)| pen.number(Role::Strong, title, width));
}

/// Writes the CPU and memory columns, and with `gpus` those of the GPUs.
pub(super) fn usage(pen: &mut Pen<'_>, role: Role, reading: Reading, gpus: bool) {
    let cells = reading.figures().into_iter().zip(reading.cells());
    for ((_, width), (figure, text)) in usage_columns(gpus).zip(cells) {
        pen.number(if figure.is_some() { role } else { Role::Faint }, &text, width);
    }
}

fn group_row(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &RunView,
    group: &GroupView,
    columns: Columns,
) {
    let is_empty = model.counts.of(&group.group).is_empty();
    let mark = match (is_empty, model.folded.contains(&group.group)) {
        (true, _) => "",
        (false, true) => "> ",
        (false, false) => "v ",
    };
    pen.cell(Role::Strong, &format!("{mark}{}", group.group), columns.name);
    if model.past.is_some() {
        // Past desired counts are not recorded.
        return pen.counts(model.counts.of(&group.group));
    }
    let draft = model.draft.get(&group.group);
    let wanted = draft.map_or(String::new(), |entry| format!(" (draft {})", entry.want));
    pen.put(Role::Plain, &format!("want {}", group.want));
    pen.put(Role::Draft, &wanted);
    pen.put(Role::Plain, &format!("  ready {}", group.ready));
    if is_empty && view.awaits_schedule(group) {
        pen.put(Role::Faint, "  waiting for its next run");
    }
    for (badge, count) in model.counts.of(&group.group) {
        if badge.name != NodeStatus::Running.as_str() {
            pen.put(Role::Plain, "  ");
            pen.put(badge.role, &format!("{count} {}", badge.name));
        }
    }
    if let Some((role, state)) = groups::state(group) {
        pen.line(&groups::bar(Line::of(role, format!("  {state} ")), model, group, 8));
    }
    if group.orphans > 0 {
        pen.put(Role::Bad, &format!("  orphans {}", group.orphans));
    }
    if revised(view, group) {
        pen.put(Role::Draft, "  differs from file");
    }
    if !group.waits_for.is_empty() {
        pen.put(Role::Hold, &format!("  waiting for {}", group.waits_for.join(", ")));
    }
    let total = model.usage.of_group(&group.group);
    let gpus = if columns.gpus { USAGE + 1 } else { 0 };
    let gap = pen.room().checked_sub(USAGE + 2 + gpus + columns.info);
    if let Some(gap) = gap.filter(|_| columns.usage && total.memory.is_some()) {
        pen.cell(Role::Plain, "", gap);
        usage(pen, Role::Strong, total, columns.gpus);
    }
}

/// True if the group's live revision differs from the cluster file's.
fn revised(view: &RunView, group: &GroupView) -> bool {
    let revised = view.file.iter().flat_map(|file| &file.revised);
    revised.map(|(name, ..)| name).any(|name| *name == group.group)
}

fn node_row(pen: &mut Pen<'_>, model: &Model, node: &NodeView, columns: Columns, is_lone: bool) {
    let past = model.past.is_some();
    let Badge { role, name: status, .. } = Badge::of(node, past);
    let name =
        if is_lone || (moved(node) && model.is_moving(node)) { Role::Strong } else { Role::Plain };
    let indent = if is_lone { "" } else { " " };
    let slot =
        text::fit_slot(node.slot.group.as_str(), node.slot.index, columns.name - indent.len());
    pen.cell(name, &format!("{indent}{slot}"), columns.name);
    pen.cell(role, if past { stage::Shown::of(node).word() } else { status }, STATUS);
    if past {
        progress(pen, model, node, columns, role);
        return pen.put(role, &node.reason);
    }
    if columns.restarts > 0 {
        let (role, count) = match model.usage.restarts(&node.slot) {
            None => (Role::Faint, "-".to_owned()),
            Some(0) => (Role::Faint, "0".to_owned()),
            Some(count) if node.failures > 0 => (Role::Draft, count.to_string()),
            Some(count) => (Role::Plain, count.to_string()),
        };
        pen.number(role, &count, columns.restarts);
    }
    if columns.age > 0 {
        let age = model.now.wall.since(model.ages.start_of(node));
        pen.number(Role::Faint, &clock::length(age), columns.age);
    }
    shared_and_usage(pen, model, node, columns, role, is_lone);
}

/// Writes the columns after the age. `is_lone` adds the draft that a heading would show.
fn shared_and_usage(
    pen: &mut Pen<'_>,
    model: &Model,
    node: &NodeView,
    columns: Columns,
    role: Role,
    is_lone: bool,
) {
    let (role, reading) =
        (if replacement(node).is_some() { Role::Busy } else { role }, model.usage.of(node));
    // Without a REASON column, a node that is not serving has its reason in place of the address.
    let serves = NodeStatus::of(node) == NodeStatus::Running
        && node.hold.is_none()
        && replacement(node).is_none();
    let explains = !serves && columns.info == 0;
    if let Some(draft) = model.draft.get(&node.slot.group).filter(|_| is_lone) {
        pen.cell(Role::Draft, &format!("want 1 (draft {})", draft.want), columns.shared);
    } else {
        let is_moving = model.is_moving(node);
        // The ribbon is that of the serving attempt, which stands still while it is replaced.
        let is_still = node.second.is_some() && node.stage == StageName::Dormant;
        let columns = if is_still { Columns { ribbon: 0, ..columns } } else { columns };
        if is_moving {
            progress(pen, model, node, columns, role);
        }
        let width = if is_moving { columns.note() } else { columns.shared };
        match (explains, is_moving) {
            (true, _) if reading.memory.is_none() => return pen.put(role, &info(model, node)),
            (true, _) => pen.cell(role, &info(model, node), width),
            (false, true) => pen.cell(Role::Plain, &address(model, node, width), width),
            (false, false) => at_rest(pen, model, node, columns),
        }
    }
    if columns.usage {
        usage(pen, Role::Plain, reading, columns.gpus);
    }
    if columns.info > 0 {
        pen.put(role, &info(model, node));
    }
}

/// Writes the track and the ribbon. During an update the track is that of the replacement.
fn progress(pen: &mut Pen<'_>, model: &Model, node: &NodeView, columns: Columns, role: Role) {
    let shown = match replacement(node) {
        Some(&SurgeView { stage, .. }) => {
            stage::Shown::of(&NodeView { stage, reached: stage, ..node.clone() })
        }
        None => stage::Shown::of(node),
    };
    let is_job = model.is_job(&node.slot.group);
    // The node of a job is removed after its run, which is no failure.
    let has_ended =
        node.completed || (is_job && node.deleting && node.reached == StageName::Dormant);
    let track = if has_ended && node.hold.is_none() && node.second.is_none() {
        [Place::Done; 5]
    } else if node.deleting && node.failures == 0 && node.stage != StageName::Failed {
        // Nor is the removal of a node that is replaced, or no longer wanted.
        shown.track().map(|place| if place == Place::Broken { Place::Current } else { place })
    } else {
        shown.track()
    };
    pen.cell(role, &model.glyphs().track(track), TRACK);
    if columns.ribbon > 0 {
        let letters = if model.past.is_some() { &node.ribbon } else { model.tracks.of(node) };
        ribbon(pen, &stage::condensed(letters, columns.ribbon), columns.ribbon, is_job);
    }
}

/// Writes the address, the release and the pid.
fn at_rest(pen: &mut Pen<'_>, model: &Model, node: &NodeView, columns: Columns) {
    // Without a REASON column nothing else names the host, and its loopback address says little.
    let host = node.location.as_deref().and_then(|location| location.split_once('/'));
    let is_local =
        |address: &str| address.parse::<SocketAddr>().is_ok_and(|parsed| parsed.ip().is_loopback());
    let lacks_address = node.endpoint.as_deref().and_then(first_address).is_none_or(is_local);
    let place = match host {
        Some((_, host))
            if columns.info == 0 && lacks_address && model.facts.rank(&node.slot).is_none() =>
        {
            format!("on {host}")
        }
        Some(_) | None => address(model, node, columns.address()),
    };
    pen.cell(Role::Plain, &place, columns.address());
    let workload = model.facts.workload(node);
    for (number, width) in
        [(workload.release, columns.release), (workload.pid.map(u64::from), columns.pid)]
    {
        match number {
            _ if width == 0 => {}
            Some(number) => pen.cell(Role::Plain, &number.to_string(), width),
            None => pen.cell(Role::Faint, "-", width),
        }
    }
}

/// The node's first address. A rank comes before it, or replaces it if both do not fit.
fn address(model: &Model, node: &NodeView, width: usize) -> String {
    let address = node.endpoint.as_deref().and_then(first_address);
    let Some(rank) = model.facts.rank(&node.slot) else {
        return fit_address(address.unwrap_or("-"), width);
    };
    let both = format!("rank {rank} {}", address.unwrap_or_default());
    if text::columns(&both) <= width { both } else { format!("rank {rank}") }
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

fn ribbon(pen: &mut Pen<'_>, letters: &str, width: usize, is_job: bool) {
    let is_one_step = |from, to| stage::is_one_step(from, to, is_job);
    for (letter, illegal) in stage::checked_ribbon(letters, width, is_one_step) {
        let (role, mut bytes) = (legend::role(letter), [0; 4]);
        let letter: &str = letter.encode_utf8(&mut bytes);
        if illegal {
            pen.underlined(Role::Bad, letter);
        } else {
            pen.put(role, letter);
        }
    }
    pen.put(Role::Plain, " ");
}

/// True if the node's stage changed in the last pass.
fn moved(node: &NodeView) -> bool {
    let mut letters = node.ribbon.chars().rev();
    matches!((letters.next(), letters.next()), (Some(last), Some(before)) if last != before)
}

/// The REASON column: the retry countdown, the hold, or the reason that `status` gives.
fn info(model: &Model, node: &NodeView) -> String {
    if let Some(second) = replacement(node).filter(|_| node.hold.is_none()) {
        return format!("replacement: {}", second.reason);
    }
    if node.pending.is_some() {
        return node.reason.clone();
    }
    if let Some(left) =
        stage::Shown::of(node).retry_at().and_then(|due| clock::left(due, model.now.wall))
    {
        if node.wait == Some(WaitCode::RestartBudget) {
            return format!("restart budget: {left}");
        }
        return format!("retry {} in {left}", node.failures);
    }
    node.hold.map_or_else(|| node.reason.clone(), |code| code.as_str().to_owned())
}
