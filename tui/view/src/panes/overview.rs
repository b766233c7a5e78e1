//! The map of the selected group's nodes, which the overview has below its rows of groups.

use driver_protocol::{NodeView, RunView};
use ratatui::buffer::Buffer;
use reconciler_core::id::GroupId;
use tui_kit::style::{badge::Badge, layout::Layout, palette::Role};
use tui_model::model::Model;

use crate::paint::{Pen, Theme, rule};

/// The nodes of a group. Relies on nodes being sorted by slot.
pub(crate) fn nodes_of<'a>(view: &'a RunView, group: &GroupId) -> &'a [NodeView] {
    let start = view.nodes.partition_point(|node| node.slot.group < *group);
    let end = view.nodes.partition_point(|node| node.slot.group <= *group);
    view.nodes.get(start..end).unwrap_or_default()
}

/// Draws one cell per node. If they do not fit, each cell shows the worst of several nodes.
pub(crate) fn draw(model: &Model, buf: &mut Buffer, layout: &Layout) {
    let (Some(view), Some(row)) = (model.shown.as_deref(), model.fleet.selected()) else { return };
    let theme = Theme::of(model);
    let area = layout.below;
    let group = row.group();
    let nodes = nodes_of(view, group);

    let width = usize::from(area.width.saturating_sub(2)).clamp(1, 100);
    let height = usize::from(area.height.saturating_sub(2)).clamp(1, 100);
    let per_cell = nodes.len().div_ceil(width.saturating_mul(height)).max(1);
    let title = if per_cell == 1 {
        format!("{group}: one cell per node")
    } else {
        format!("{group}: {} nodes, each cell shows the worst of {per_cell}", nodes.len())
    };
    rule(buf, theme, area, Role::Plain, &title);

    if let Some(mut pen) = Pen::new(buf, theme, area, 1) {
        for (badge, _) in model.counts.of(group) {
            pen.put(Role::Faint, &format!(" {} {} ", badge.symbol, badge.name));
        }
    }

    let cells: Vec<Badge> = nodes
        .chunks(per_cell)
        .filter_map(|nodes| nodes.iter().map(Badge::of).min_by_key(|badge| badge.rank))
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
