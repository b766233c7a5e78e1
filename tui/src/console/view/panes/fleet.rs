//! The Fleet pane: one row per node, with its status, stage track and ribbon.
//!
//! Only visible rows are read, so the cost of a frame does not depend on the size of the fleet.

use driver::view::{GroupView, NodeView, RunView};
use ratatui::{buffer::Buffer, layout::Rect};

use super::overview;
use crate::{
    console::{
        model::{Model, rows::Row},
        style::{
            badge::Badge,
            clock,
            layout::{Pane, Tier},
            palette::Role,
            stage, text,
        },
        view::paint::{Pen, Theme},
    },
    node_status::NodeStatus,
};

/// Column widths.
#[derive(Clone, Copy, Debug)]
struct Columns {
    name: usize,
    ribbon: usize,
    info: usize,
    age: usize,
}

const TRACK: usize = 9;
/// Fits the longest status, `Terminating`.
const STATUS: usize = 11;

impl Columns {
    fn of(view: &RunView, rows: &[Row], width: usize, tier: Tier) -> Self {
        let (ribbon, age, most) = match tier {
            Tier::Full => (width.saturating_sub(54).saturating_div(3).clamp(12, 32), 5, 24),
            Tier::Compact => (8, 0, 20),
            Tier::Minimal | Tier::TooSmall => (0, 0, 17),
        };
        let name = longest_name(view, rows).clamp(14, most);
        let taken = [1, name, 1, STATUS, 1, TRACK, 1, ribbon, 1, age, 1];
        let info = width.saturating_sub(taken.into_iter().fold(0, usize::saturating_add));
        Self { name, ribbon, info: if ribbon == 0 { 0 } else { info }, age }
    }
}

/// The width of the longest name among desired slots and visible rows. Including all desired slots
/// keeps the columns still while scrolling.
fn longest_name(view: &RunView, rows: &[Row]) -> usize {
    let of = |group: &str, index: u32| {
        let digits = index.checked_ilog10().unwrap_or(0);
        let digits = usize::try_from(digits).unwrap_or(0).saturating_add(1);
        // Add the indent and the hyphen.
        group.len().saturating_add(digits).saturating_add(2)
    };
    let wanted = view.groups.iter().map(|it| of(it.group.as_str(), it.want.saturating_sub(1)));
    let seen = rows.iter().filter_map(|row| match row {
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
    let top = model.fleet.top();
    let rows = model.rows.window(top, usize::from(area.height.saturating_sub(1)));
    let columns = Columns::of(view, rows, usize::from(area.width), tier);
    if let Some(mut pen) = Pen::new(buf, theme, area, 0) {
        heading(&mut pen, columns, model.past.is_some());
    }
    for (at, row) in rows.iter().enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, area, at.saturating_add(1)) else { break };
        let here = top.saturating_add(at) == model.fleet.at();
        pen.put(Role::Plain, if here { ">" } else { " " });
        match row {
            Row::Group(at) => {
                if let Some(group) = view.groups.get(*at) {
                    group_row(&mut pen, model, view, group, columns);
                }
            }
            Row::Node(at) => {
                if let Some(node) = view.nodes.get(*at) {
                    node_row(&mut pen, model, node, columns);
                }
            }
        }
        if here && model.pane == Pane::Fleet {
            pen.cover(Role::Selected);
        }
    }
}

fn heading(pen: &mut Pen<'_>, columns: Columns, past: bool) {
    pen.put(Role::Strong, " ");
    pen.cell(Role::Strong, "NODE", columns.name);
    pen.cell(Role::Strong, if past { "STAGE" } else { "STATUS" }, STATUS);
    pen.cell(Role::Strong, "PROGRESS", TRACK);
    if columns.ribbon > 0 {
        pen.cell(Role::Strong, "HISTORY", columns.ribbon);
        pen.cell(Role::Strong, "INFO", columns.info);
    }
    if columns.age > 0 {
        pen.number(Role::Strong, "AGE", columns.age);
    }
}

fn group_row(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &RunView,
    group: &GroupView,
    columns: Columns,
) {
    let mark = if model.folded.contains(&group.group) { ">" } else { "v" };
    pen.cell(Role::Strong, &format!("{mark} {}", group.group), columns.name);
    if model.past.is_some() {
        // Past desired counts are not recorded.
        return pen.counts(model.counts.of(&group.group));
    }
    let draft = model.draft.get(&group.group);
    let wanted = draft.map_or(String::new(), |entry| format!(" (draft {})", entry.want));
    pen.put(Role::Plain, &format!("want {}", group.want));
    pen.put(Role::Draft, &wanted);
    pen.put(Role::Plain, &format!("  ready {}", group.ready));
    for (badge, count) in model.counts.of(&group.group) {
        if badge.name != NodeStatus::Running.as_str() {
            pen.put(Role::Plain, "  ");
            pen.put(badge.role, &format!("{count} {}", badge.name));
        }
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
}

/// True if the group's live revision differs from the cluster file's.
fn revised(view: &RunView, group: &GroupView) -> bool {
    let revised = view.file.iter().flat_map(|file| &file.revised);
    revised.map(|(name, ..)| name).any(|name| *name == group.group)
}

fn node_row(pen: &mut Pen<'_>, model: &Model, node: &NodeView, columns: Columns) {
    let past = model.past.is_some();
    let Badge { role, name: status, .. } = Badge::of(node, past);
    let name = if moved(node) { Role::Strong } else { Role::Plain };
    let room = columns.name.saturating_sub(1);
    let slot = text::fit_slot(node.slot.group.as_str(), node.slot.index, room);
    pen.cell(name, &format!(" {slot}"), columns.name);
    pen.cell(role, if past { stage::word_of(node) } else { status }, STATUS);
    pen.cell(role, &model.glyphs().track(stage::track(node)), TRACK);
    if columns.ribbon > 0 {
        ribbon(pen, node, columns.ribbon);
        pen.cell(role, &info(model, node), columns.info);
    }
    if columns.age > 0 && !past {
        pen.number(Role::Faint, &clock::length(model.now.wall.since(node.since)), columns.age);
    }
}

fn ribbon(pen: &mut Pen<'_>, node: &NodeView, width: usize) {
    for (letter, illegal) in stage::ribbon(&node.ribbon, width) {
        let mut bytes = [0; 4];
        let letter: &str = letter.encode_utf8(&mut bytes);
        if illegal {
            pen.underlined(Role::Bad, letter);
        } else {
            pen.put(Role::Faint, letter);
        }
    }
    pen.put(Role::Plain, " ");
}

/// True if the node's stage changed in the last pass.
fn moved(node: &NodeView) -> bool {
    let mut letters = node.ribbon.chars().rev();
    matches!((letters.next(), letters.next()), (Some(last), Some(before)) if last != before)
}

/// The INFO column: the step in flight, the retry countdown, the hold or the reason.
fn info(model: &Model, node: &NodeView) -> String {
    if model.past.is_some() {
        return node.reason.clone();
    }
    if let Some(command) = node.pending {
        return format!("* {}", command.as_str());
    }
    if let Some(left) = stage::retry_at(node).and_then(|due| clock::left(due, model.now.wall)) {
        return format!("retry {} in {left}", node.failures);
    }
    node.hold.map_or_else(|| node.reason.clone(), |code| code.as_str().to_owned())
}
