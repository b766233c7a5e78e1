//! The Events tab: each event with the pass in which it happened.

use driver_protocol::{EventView, RunView};
use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::style::{clock::Zone, palette::Role, text};
use tui_model::model::Model;
use tui_text::node_status::event_text;

use crate::paint::{Pen, Theme};

/// The indentation of an event's wrapped text.
const INDENT: usize = 4;
/// The narrowest list that has columns for the time and the kind.
const WIDE: u16 = 60;

pub(crate) fn draw(model: &Model, view: &RunView, buf: &mut Buffer, area: Rect) {
    let theme = Theme::of(model);
    let is_wide = area.width >= WIDE;
    if let Some(mut pen) = Pen::new(buf, theme, area, 0) {
        let time = if model.zone() == Zone::default() { "TIME UTC" } else { "TIME" };
        let titles = [time, "PASS", "SUBJECT", "KIND"].map(|title| (Role::Strong, title));
        cells(&mut pen, titles, is_wide);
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
        let Some(mut pen) = Pen::new(buf, theme, area, line) else { return };
        row(&mut pen, event, model.zone(), is_wide);
        line = line.saturating_add(1);
        if at != model.events.at() {
            continue;
        }
        pen.cover(Role::Selected);
        for text in &full_text {
            let Some(mut pen) = Pen::new(buf, theme, area, line) else { break };
            pen.put(Role::Plain, &format!("{:INDENT$}{text}", ""));
            line = line.saturating_add(1);
        }
    }
}

/// The wrapped text of the selected event, or nothing if wrapping is off.
fn full_text(model: &Model, view: &RunView, width: usize) -> Vec<String> {
    let event = view.events.get(model.events.at()).filter(|_| model.wraps);
    event.map_or_else(Vec::new, |event| {
        let text = Theme::of(model).clean(&model.options.place.text(&event_text(event)));
        text::wrap(&text, width.saturating_sub(INDENT).max(1))
    })
}

fn role(event: &EventView) -> Role {
    match event.kind.as_str() {
        "failure" => Role::Bad,
        "hold" => Role::Draft,
        _ => Role::Plain,
    }
}

fn cells(pen: &mut Pen<'_>, [time, pass, subject, kind]: [(Role, &str); 4], is_wide: bool) {
    pen.put(Role::Plain, " ");
    if is_wide {
        pen.cell(time.0, time.1, 8);
    }
    pen.number(pass.0, pass.1, if is_wide { 6 } else { 4 });
    pen.cell(subject.0, subject.1, if is_wide { 14 } else { 10 });
    if is_wide {
        pen.cell(kind.0, kind.1, 8);
    }
}

fn row(pen: &mut Pen<'_>, event: &EventView, zone: Zone, is_wide: bool) {
    let time = zone.of_day(event.at);
    let pass = event.pass.to_string();
    let subject = if event.subject.is_empty() { "-" } else { &event.subject };
    let row = [
        (Role::Faint, time.as_str()),
        (Role::Faint, pass.as_str()),
        (Role::Plain, subject),
        (role(event), event.kind.as_str()),
    ];
    cells(pen, row, is_wide);

    pen.put(Role::Plain, &event_text(event));
    if event.count > 1 {
        pen.put(Role::Faint, &format!(" (x{})", event.count));
    }
}
