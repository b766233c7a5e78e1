//! The Holds pane: each open hold, its cause, and the command that releases it.

use driver_protocol::{HoldView, RunView};
use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::{
    keymap::Context,
    style::{clock, layout, layout::Pane, palette::Role, text},
};
use tui_model::model::Model;

use super::paint::{Line, Pen, Theme, lines};

pub(super) fn draw(model: &Model, view: &RunView, buf: &mut Buffer, area: Rect) {
    let theme = Theme::of(model);
    let (list, below) = layout::list_part(Pane::Holds, area);
    if view.holds.is_empty() {
        return lines(buf, theme, list, &[Line::of(Role::Good, " no holds")]);
    }
    if let Some(mut pen) = Pen::new(buf, theme, list, 0) {
        pen.put(Role::Strong, " ");
        pen.cell(Role::Strong, "SUBJECT", 18);
        pen.cell(Role::Strong, "REASON", 24);
        pen.number(Role::Strong, "AGE", 5);
    }
    let top = model.holds.top();
    let height = usize::from(list.height.saturating_sub(1));
    for (at, hold) in view.holds.iter().skip(top).take(height).enumerate() {
        let Some(mut pen) = Pen::new(buf, theme, list, at.saturating_add(1)) else { break };
        let here = top.saturating_add(at) == model.holds.at();
        pen.put(Role::Plain, if here { ">" } else { " " });
        pen.cell(Role::Plain, &hold.subject, 18);
        pen.cell(Role::Bad, hold.code.as_str(), 24);
        pen.number(Role::Plain, &clock::length(model.now.wall.since(hold.since)), 5);
        if here && model.pane == Pane::Holds {
            pen.cover(Role::Selected);
        }
    }
    if let Some(hold) = view.holds.get(model.holds.at()) {
        lines(buf, theme, below, &explain(model, hold, below));
    }
}

/// Describes a hold. The command comes first, so that a long description cannot push it out of
/// view.
fn explain(model: &Model, hold: &HoldView, area: Rect) -> Vec<Line> {
    let theme = Theme::of(model);
    let room = usize::from(area.width).saturating_sub(2);
    let key = |usual| model.options.keys.label(Context::Browse(Pane::Holds), usual);
    let (release, open, copy) = (key("r"), key("v"), key("c"));
    let hint = format!(
        " Press {release} to release, {open} for open operations, or {copy} to copy this command:"
    );
    let mut out = vec![
        Line::of(Role::Faint, hint),
        Line::of(Role::Strong, format!(" > {}", model.options.place.command(&hold.way_out))),
    ];
    let what = text::wrap(&theme.clean(&model.options.place.text(&hold.text)), room);
    out.extend(what.into_iter().map(|line| Line::of(Role::Plain, format!(" {line}"))));
    out
}
