//! The overview for large fleets: a row per group, and a map of the selected group's nodes.

use driver_protocol::{GroupView, NodeView, RunView};
use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::style::{badge::Badge, layout, layout::Pane, palette::Role};
use tui_model::model::{Model, rows::Row};

use crate::paint::{Pen, Theme};

const NAME: usize = 20;
const COUNT: usize = 13;
pub(crate) fn draw(model: &Model, view: &RunView, buf: &mut Buffer, area: Rect) {
    let theme = Theme::of(model);
    let (list, map) = layout::overview(area);
    if let Some(mut pen) = Pen::new(buf, theme, list, 0) {
        pen.put(Role::Strong, " ");
        pen.cell(Role::Strong, "GROUP", NAME);
        pen.cell(Role::Strong, "READY", COUNT);
        pen.put(Role::Strong, "NODES");
    }
    let top = model.fleet.top();
    let rows = model.rows.window(top, usize::from(list.height.saturating_sub(1)));
    let mut selected = None;
    for (at, row) in rows.iter().enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, list, at.saturating_add(1)) else { break };
        let Row::Group(index) = row else { continue };
        let Some(group) = view.groups.get(*index) else { continue };
        let here = top.saturating_add(at) == model.fleet.at();
        if here {
            selected = Some(group);
        }
        pen.put(Role::Plain, if here { ">" } else { " " });
        line(&mut pen, model, group);
        if here && model.pane == Pane::Fleet {
            pen.cover(Role::Selected);
        }
    }
    if let Some(group) = selected {
        node_map(model, buf, map, group, nodes_of(view, group));
    }
}

/// The nodes of a group. Relies on nodes being sorted by slot.
pub(crate) fn nodes_of<'a>(view: &'a RunView, group: &GroupView) -> &'a [NodeView] {
    let start = view.nodes.partition_point(|node| node.slot.group < group.group);
    let end = view.nodes.partition_point(|node| node.slot.group <= group.group);
    view.nodes.get(start..end).unwrap_or_default()
}

fn line(pen: &mut Pen<'_>, model: &Model, group: &GroupView) {
    pen.cell(Role::Plain, group.group.as_str(), NAME);
    let want = if model.past.is_some() { "-".to_owned() } else { group.want.to_string() };
    let ready = if group.ready == group.want { Role::Good } else { Role::Busy };
    pen.cell(ready, &format!("{}/{want}", group.ready), COUNT);
    pen.counts(model.counts.of(&group.group));
}

/// Draws one cell per node. If they do not fit, each cell shows the worst of several nodes.
fn node_map(model: &Model, buf: &mut Buffer, area: Rect, group: &GroupView, nodes: &[NodeView]) {
    let theme = Theme::of(model);
    let width = usize::from(area.width.saturating_sub(2)).clamp(1, 100);
    let height = usize::from(area.height.saturating_sub(2)).clamp(1, 100);
    let per_cell = nodes.len().div_ceil(width.saturating_mul(height)).max(1);
    if let Some(mut pen) = Pen::new(buf, theme, area, 0) {
        let scale = if per_cell == 1 {
            "one cell per node".to_owned()
        } else {
            format!("{} nodes, each cell shows the worst of {per_cell}", nodes.len())
        };
        pen.put(Role::Strong, &format!(" {}: ", group.group));
        pen.put(Role::Faint, &scale);
    }
    if let Some(mut pen) = Pen::new(buf, theme, area, 1) {
        for (badge, _) in model.counts.of(&group.group) {
            pen.put(Role::Faint, &format!(" {} {} ", badge.symbol, badge.name));
        }
    }
    let badge = |node| Badge::of(node, model.past.is_some());
    let cells: Vec<Badge> = nodes
        .chunks(per_cell)
        .filter_map(|nodes| nodes.iter().map(badge).min_by_key(|badge| badge.rank))
        .collect();
    for (at, row) in cells.chunks(width).enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, area, at.saturating_add(2)) else { break };
        pen.put(Role::Plain, " ");
        for run in row.chunk_by(|a, b| a.rank == b.rank) {
            let text: String = run.iter().map(|badge| badge.symbol).collect();
            pen.put(run.first().map_or(Role::Plain, |badge| badge.role), &text);
        }
    }
}
