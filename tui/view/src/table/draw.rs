//! Draws the open table, and the details of its selection.

use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::style::{
    layout::{Layout, Tab},
    palette::Role,
    text,
};
use tui_model::model::{Model, table::Item};

use super::{
    columns::{Column, GAP, widths},
    hosts, jobs, problems, releases, services, volumes,
};
use crate::paint::{Line, Pen, Theme, lines, rule};

/// The columns of a table, and what it says if it has no rows.
const fn frame_of(tab: Tab) -> (&'static [Column], &'static str) {
    match tab {
        Tab::Nodes | Tab::Events => (&[], ""),
        Tab::Services => (services::COLUMNS, "the run has no services"),
        Tab::Hosts => (hosts::COLUMNS, "the run has no SSH hosts"),
        Tab::Volumes => (volumes::COLUMNS, "the run has no volumes"),
        Tab::Jobs => (jobs::COLUMNS, "the run has no jobs and no scheduled backups"),
        Tab::Releases => (releases::COLUMNS, "the driver has reported no release"),
        Tab::Problems => (problems::COLUMNS, "nothing needs you"),
    }
}

fn cells(model: &Model, item: &Item) -> Vec<Line> {
    let cells = match item {
        Item::Service { name, older } => services::cells(model, name, *older),
        Item::Host(name) => hosts::cells(model, name),
        Item::Volume(name) => volumes::cells(model, name),
        Item::Job(group) => jobs::of_job(model, group),
        Item::Backup(volume) => jobs::of_backup(model, volume),
        Item::Release(number) => releases::cells(model, *number),
        Item::Problem { .. } => problems::cells(model, item),
    };
    cells.unwrap_or_default()
}

pub(crate) fn details(model: &Model, item: &Item) -> Vec<(Role, String)> {
    let details = match item {
        Item::Service { name, .. } => services::details(model, name),
        Item::Host(name) => hosts::details(model, name),
        Item::Volume(name) | Item::Backup(name) => volumes::details(model, name),
        Item::Job(group) => jobs::details(model, group),
        Item::Release(number) => releases::details(model, *number),
        Item::Problem { .. } => problems::details(model, item),
    };
    details.unwrap_or_default()
}

/// The details of a row, for a popup.
pub fn details_text(model: &Model, item: &Item) -> Vec<String> {
    details(model, item).into_iter().map(|(_, text)| text).collect()
}

pub(crate) fn draw(model: &Model, buf: &mut Buffer, area: Rect) {
    let theme = Theme::of(model);
    let items = model.items();
    let (columns, empty) = frame_of(model.tab);
    if items.is_empty() {
        return lines(buf, theme, area, &[Line::of(Role::Faint, format!(" {empty}"))]);
    }

    let top = model.table_cursor.top();
    let shown = items.iter().skip(top).take(usize::from(area.height).saturating_sub(1));
    let rows: Vec<_> = shown.map(|item| cells(model, item)).collect();
    let widths = widths(columns, &rows, usize::from(area.width).saturating_sub(2));
    let titles = columns.iter().map(|column| Line::of(Role::Strong, column.title)).collect();
    for (at, row) in std::iter::once(&titles).chain(&rows).enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, area, at) else { break };
        let is_selected = at > 0 && top + at - 1 == model.table_cursor.at();
        pen.put(Role::Plain, if is_selected { ">" } else { " " });
        for (index, ((column, width), cell)) in columns.iter().zip(&widths).zip(row).enumerate() {
            // Only the name is highlighted, so that the colours of the other cells stay.
            let highlight = (is_selected && index == 0).then_some(Role::Selected);
            if *width > 0 {
                draw_cell(&mut pen, cell, *column, *width, highlight);
            }
        }
    }
}

fn draw_cell(
    pen: &mut Pen<'_>,
    cell: &Line,
    column: Column,
    width: usize,
    highlight: Option<Role>,
) {
    let end = pen.room().saturating_sub(width);
    if column.is_number {
        pen.put(Role::Plain, &" ".repeat(width.saturating_sub(cell.width())));
    }
    for (role, span) in &cell.0 {
        let span = pen.clean(span);
        pen.put(highlight.unwrap_or(*role), &text::fit(&span, pen.room().saturating_sub(end)));
    }
    let rest = pen.room().saturating_sub(end);
    pen.put(highlight.unwrap_or(Role::Plain), &" ".repeat(rest));
    pen.put(Role::Plain, &" ".repeat(pen.room().min(GAP)));
}

pub(crate) fn draw_details(model: &Model, buf: &mut Buffer, layout: &Layout) {
    let theme = Theme::of(model);
    rule(buf, theme, layout.below, Role::Plain, "details");

    let inside = layout.below_text();
    let width = usize::from(inside.width).saturating_sub(1);
    let mut rows = Vec::new();
    for (role, detail) in model.selected_item().map(|item| details(model, item)).unwrap_or_default()
    {
        let wrapped = text::wrap(&theme.clean(&detail), width).into_iter();
        rows.extend(wrapped.map(|row| Line::of(role, format!(" {row}"))));
    }
    lines(buf, theme, inside, &rows);
}
