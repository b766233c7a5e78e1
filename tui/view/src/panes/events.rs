//! The Events pane.

use driver_protocol::{EventView, RunView};
use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::style::{clock::Zone, layout::Pane, palette::Role, text};
use tui_model::model::Model;
use tui_text::node_status::event_text;

use crate::paint::{Line, Pen, Theme, lines};

/// The indentation of an event's wrapped text.
const INDENT: usize = 4;
/// Beside the logs, a pane of less than this width has no columns.
const NARROW: u16 = 70;

/// Returns whether there are more events above, and whether there are more below.
pub(crate) fn draw(model: &Model, view: &RunView, buf: &mut Buffer, area: Rect) -> (bool, bool) {
    let theme = Theme::of(model);
    if area.width < NARROW && model.pane != Pane::Events {
        return brief(model, view, buf, area);
    }
    if let Some(mut pen) = Pen::new(buf, theme, area, 0) {
        pen.put(Role::Strong, " ");
        let zone = model.zone();
        pen.cell(Role::Strong, if zone == Zone::default() { "TIME UTC" } else { "TIME" }, 8);
        pen.number(Role::Strong, "PASS", 6);
        pen.cell(Role::Strong, "SUBJECT", 14);
        pen.cell(Role::Strong, "KIND", 8);
        pen.put(Role::Strong, "EVENT");
    }
    let height = usize::from(area.height.saturating_sub(1));
    let full_text = full_text(model, view, usize::from(area.width));
    // Scroll further if needed to make room for the wrapped text below the selected row.
    let below =
        model.events.at().saturating_sub(model.events.top()).saturating_add(full_text.len());
    let pushed = below.saturating_add(1).saturating_sub(height);
    let top = model.events.top().saturating_add(pushed).min(model.events.at());
    let mut line = 1_usize;
    for (at, event) in view.events.iter().enumerate().skip(top) {
        let Some(mut pen) = Pen::new(buf, theme, area, line) else { return (top > 0, true) };
        row(&mut pen, event, model.zone());
        line = line.saturating_add(1);
        if at != model.events.at() {
            continue;
        }
        if model.pane == Pane::Events {
            pen.cover(Role::Selected);
        }
        for text in &full_text {
            let Some(mut pen) = Pen::new(buf, theme, area, line) else { break };
            pen.put(Role::Plain, &format!("{:INDENT$}{text}", ""));
            line = line.saturating_add(1);
        }
    }
    (top > 0, false)
}

/// The wrapped text of the selected event, or nothing if wrapping is off.
fn full_text(model: &Model, view: &RunView, width: usize) -> Vec<String> {
    let event = view.events.get(model.events.at()).filter(|_| model.wraps);
    event.map_or_else(Vec::new, |event| {
        let text = Theme::of(model).clean(&model.options.place.text(&event_text(event)));
        text::wrap(&text, width.saturating_sub(INDENT).max(1))
    })
}

/// Shows the newest events as wrapped text.
fn brief(model: &Model, view: &RunView, buf: &mut Buffer, area: Rect) -> (bool, bool) {
    let (theme, width) = (Theme::of(model), usize::from(area.width).saturating_sub(10));
    let rows = view.events.iter().flat_map(|event| {
        let text = theme.clean(&format!("{} {}", event.subject, event_text(event)));
        let rows = text::wrap(text.trim(), width).into_iter().take(3).enumerate();
        rows.map(move |(nth, text)| {
            let time = if nth == 0 { model.zone().of_day(event.at) } else { String::new() };
            Line::of(Role::Faint, format!(" {time:8} ")).and(role(event), text)
        })
    });
    let rows: Vec<_> = rows.take(usize::from(area.height) + 1).collect();
    lines(buf, theme, area, &rows);
    (false, rows.len() > usize::from(area.height))
}

fn role(event: &EventView) -> Role {
    match event.kind.as_str() {
        "failure" => Role::Bad,
        "hold" => Role::Draft,
        _ => Role::Plain,
    }
}

fn row(pen: &mut Pen<'_>, event: &EventView, zone: Zone) {
    let subject = if event.subject.is_empty() { "-" } else { &event.subject };
    pen.put(Role::Plain, " ");
    pen.cell(Role::Faint, &zone.of_day(event.at), 8);
    pen.number(Role::Faint, &event.pass.to_string(), 6);
    pen.cell(Role::Plain, subject, 14);
    pen.cell(role(event), &event.kind, 8);
    pen.put(Role::Plain, &event_text(event));
    if event.count > 1 {
        pen.put(Role::Faint, &format!(" (x{})", event.count));
    }
}
