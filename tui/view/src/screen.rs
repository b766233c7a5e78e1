//! Draws the whole screen: header, tabs, panes, footer and popup.

use ratatui::{Frame, buffer::Buffer, layout::Rect};
use tui_kit::style::{
    layout::{Layout, MINIMAL, Pane, Tier, split},
    palette::Role,
};
use tui_model::model::Model;

use super::{
    holds,
    paint::{Line, Theme, blank, frame, lines, scroll_marks},
    panes::{events, fleet, footer, groups, header, logs, passes},
    popup, table,
};

/// Draws the model. Works at any screen size.
pub fn draw(model: &Model, target: &mut Frame<'_>) {
    let screen = target.area();
    paint(model, target.buffer_mut(), screen);
}

fn paint(model: &Model, buf: &mut Buffer, screen: Rect) {
    let theme = Theme::of(model);
    let layout = model.layout_of(screen);
    if layout.tier == Tier::TooSmall {
        return too_small(model, buf, theme, screen);
    }
    header::draw(model, buf, theme, &layout);
    tabs(model, buf, theme, &layout);
    for pane in Pane::ALL {
        if let Some(area) = layout.pane(pane, model.pane) {
            draw_pane(model, buf, &layout, pane, area);
        }
    }
    if let Some(area) = layout.logs(model.pane) {
        logs::draw(model, buf, &layout, area);
    }
    table::tabs(model, buf, layout.table_tabs);
    table::draw(model, buf, &layout);
    if !model.is_connected() {
        for area in [layout.body, layout.table_tabs] {
            buf.set_style(area.intersection(buf.area), theme.style(Role::Faint));
        }
    }
    footer::draw(model, buf, theme, &layout);
    popup::draw(model, buf, theme, screen);
}

fn draw_pane(model: &Model, buf: &mut Buffer, layout: &Layout, pane: Pane, area: Rect) {
    let theme = Theme::of(model);
    let inside = layout.inside(area);
    if layout.tier != Tier::Minimal {
        let title = title(model, pane);
        frame(buf, theme, area, &title, pane == model.pane && !model.logs.focused);
    }
    let Some(view) = model.shown.as_deref() else {
        let text = if pane == Pane::Fleet { " waiting for the first snapshot" } else { "" };
        return lines(buf, theme, inside, &[Line::of(Role::Faint, text)]);
    };
    let ((top, len), height) = (model.extent(pane), model.list_height(pane));
    let mut more = (top > 0, top + height < len);
    match pane {
        Pane::Groups => groups::draw(model, view, buf, inside),
        Pane::Fleet => fleet::draw(model, view, buf, inside, layout.tier),
        Pane::Passes => passes::draw(model, view, buf, inside),
        Pane::Events => more = events::draw(model, view, buf, inside),
        Pane::Holds => holds::draw(model, view, buf, inside),
    }
    let (list, _) = split(inside, u16::try_from(height + 1).unwrap_or(u16::MAX));
    scroll_marks(buf, theme, area, list, more);
}

fn title(model: &Model, pane: Pane) -> String {
    let head = format!("[{}] {}", pane.number(), pane.title());
    let Some(view) = model.shown.as_deref() else { return head };
    match pane {
        Pane::Groups => format!("{head} {}", view.groups.len()),
        Pane::Fleet => fleet::title(model, view, &head),
        Pane::Events if model.events.is_following() => format!("{head} [follow]"),
        Pane::Passes | Pane::Events => head,
        Pane::Holds => format!("{head} {}", view.holds.len()),
    }
}

fn tabs(model: &Model, buf: &mut Buffer, theme: Theme, layout: &Layout) {
    let held = model.shown.as_deref().is_some_and(|view| !view.holds.is_empty());
    let panes = Pane::ALL.into_iter().map(|pane| {
        let mark = if pane == Pane::Holds && held { "!" } else { "" };
        let name = format!("{} {}{mark}", pane.number(), pane.title());
        (name, pane == model.pane && !model.logs.focused && model.table.is_none())
    });
    let keys = &model.options.keys;
    let logs = keys.has_tools().then(|| (keys.label_of_tool("L") + " Logs", model.logs.focused));
    let gap = if layout.tabs.width >= 66 { " " } else { "" };
    let mut line = Line::default();
    for (name, is_focused) in panes.chain(logs) {
        line = if is_focused {
            line.and(Role::Strong, format!("{gap}[{name}]"))
        } else {
            line.and(Role::Plain, format!("{gap} {name} "))
        };
    }
    lines(buf, theme, layout.tabs, &[line]);
}

/// Shows the run's state and the quit key on a screen too small for a pane.
fn too_small(model: &Model, buf: &mut Buffer, theme: Theme, screen: Rect) {
    blank(buf, screen);
    let (width, height) = MINIMAL;
    let size = format!("{}x{} is too small; need {width}x{height}.", screen.width, screen.height);
    let card = [
        Line::of(Role::Strong, size),
        header::brief(model),
        Line::of(Role::Plain, "q quit  (or use levelhead status)"),
    ];
    lines(buf, theme, screen, &card);
}
