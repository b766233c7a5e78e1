//! Draws the names of the tables, the open table, and the details of its selection.

use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::{
    keymap::Context,
    style::{
        layout::{Below, Layout, Table, Tier},
        palette::Role,
        text,
    },
};
use tui_model::model::{Model, table::Item};

use super::{
    columns::{Column, GAP, LAST_COLUMN_MIN, listed, widths},
    hosts, jobs, problems, releases, services, volumes,
};
use crate::paint::{Line, Pen, Theme, frame, lines, scroll_marks};

/// The columns of a table, and what it says if it has no rows.
const fn frame_of(table: Table) -> (&'static [Column], &'static str) {
    match table {
        Table::Services => (services::COLUMNS, "the run has no services"),
        Table::Hosts => (hosts::COLUMNS, "the run has no SSH hosts"),
        Table::Volumes => (volumes::COLUMNS, "the run has no volumes"),
        Table::Jobs => (jobs::COLUMNS, "the run has no jobs and no scheduled backups"),
        Table::Releases => (releases::COLUMNS, "the driver has reported no release"),
        Table::Problems => (problems::COLUMNS, "nothing needs you"),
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

fn details(model: &Model, item: &Item) -> Vec<(Role, String)> {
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

fn key_of(model: &Model, table: Table) -> String {
    model.options.keys.label(Context::Table, table.key())
}

/// Draws the names of the tables, and after them the optional features that are in use.
pub(crate) fn tabs(model: &Model, buf: &mut Buffer, area: Rect) {
    let Some(mut pen) = Pen::new(buf, Theme::of(model), area, 0) else { return };
    let gap = if area.width >= 80 { " " } else { "" };
    for table in Table::ALL {
        let problems = model.problem_list.iter();
        let count = problems.filter(|one| one.marks(table)).count();
        let mark = match count {
            0 => String::new(),
            _ if table == Table::Problems && !gap.is_empty() => format!("! {count}"),
            _ => "!".to_owned(),
        };
        // With a space, `0 Problems` would read as a count.
        let name = format!("{}:{}{mark}", key_of(model, table), table.title());
        let is_open = model.table == Some(table);
        let role = match (count, is_open) {
            (1.., _) => Role::Bad,
            (0, true) => Role::Strong,
            (0, false) => Role::Plain,
        };
        pen.put(
            role,
            &if is_open { format!("{gap}[{name}]") } else { format!("{gap} {name}{gap}") },
        );
    }
    let features = listed(model.facts.features.iter().map(|brief| &brief.text));
    if !features.is_empty() && pen.room() > LAST_COLUMN_MIN {
        pen.put(Role::Faint, &format!("   :info  {features}"));
    }
}

pub(crate) fn draw(model: &Model, buf: &mut Buffer, layout: &Layout) {
    let (Some(table), Some(area)) = (model.table, layout.table()) else { return };
    let theme = Theme::of(model);
    let items = model.items(table);
    let inside = layout.inside(area);
    if layout.tier != Tier::Minimal {
        let title = format!("[{}] {}", key_of(model, table), table.title());
        frame(buf, theme, area, &title, !model.logs.focused);
    }
    let (columns, empty) = frame_of(table);
    if items.is_empty() {
        lines(buf, theme, inside, &[Line::of(Role::Faint, format!(" {empty}"))]);
    } else {
        draw_rows(model, buf, inside, columns, &items);
        let top = model.table_cursor.top();
        scroll_marks(
            buf,
            theme,
            area,
            inside,
            (top > 0, top + layout.table_height() < items.len()),
        );
    }
    if model.below_table() == Below::Details
        && let Some(below) = layout.below_table()
    {
        draw_details(model, buf, layout, below);
    } else if layout.tier != Tier::Minimal {
        draw_first_detail(model, buf, inside);
    }
}

fn draw_rows(model: &Model, buf: &mut Buffer, area: Rect, columns: &[Column], items: &[Item]) {
    let theme = Theme::of(model);
    let top = model.table_cursor.top();
    let shown = items.iter().skip(top).take(usize::from(area.height).saturating_sub(1));
    let rows: Vec<_> = shown.map(|item| cells(model, item)).collect();
    let widths = widths(columns, &rows, usize::from(area.width).saturating_sub(1));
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

fn draw_details(model: &Model, buf: &mut Buffer, layout: &Layout, area: Rect) {
    let theme = Theme::of(model);
    frame(buf, theme, area, "Details", false);
    let inside = layout.inside(area);
    let width = usize::from(inside.width).saturating_sub(2);
    let mut rows = Vec::new();
    for (role, detail) in model.selected_item().map(|item| details(model, item)).unwrap_or_default()
    {
        let wrapped = text::wrap(&theme.clean(&detail), width).into_iter();
        rows.extend(wrapped.map(|row| Line::of(role, format!(" {row}"))));
    }
    lines(buf, theme, inside, &rows);
}

/// Draws the first detail of the selection on the border below `inside`.
fn draw_first_detail(model: &Model, buf: &mut Buffer, inside: Rect) {
    let first = model.selected_item().and_then(|item| details(model, item).into_iter().next());
    if let Some((role, detail)) = first {
        let border = Rect { y: inside.bottom(), height: 1, ..inside };
        lines(buf, Theme::of(model), border, &[Line::of(role, format!(" {detail} "))]);
    }
}
