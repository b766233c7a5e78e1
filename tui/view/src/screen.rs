//! Draws the whole screen: header, tabs, list, the pane below it, footer and popup.

use ratatui::{Frame, buffer::Buffer, layout::Rect};
use tui_kit::style::{
    layout::{Below, Layout, MINIMAL, Tab, is_too_small},
    palette::Role,
};
use tui_model::model::Model;

use super::{
    paint::{Line, Theme, blank, lines, scroll_marks},
    panes::{events, fleet, footer, header, logs, overview, tabs},
    popup, table,
};

/// Draws the model. Works at any screen size.
pub fn draw(model: &Model, target: &mut Frame<'_>) {
    let screen = target.area();
    let buf = target.buffer_mut();
    let theme = Theme::of(model);
    if is_too_small(screen) {
        return too_small(model, buf, theme, screen);
    }

    let layout = model.layout_of(screen);
    lines(buf, theme, layout.header, &[header::line(model, screen.width)]);
    tabs::draw(model, buf, layout.tabs);
    if !layout.list.is_empty() {
        list(model, buf, &layout);
    }
    match model.below() {
        Below::Nothing => {}
        Below::Logs => logs::draw(model, buf, &layout),
        Below::Details => table::draw_details(model, buf, &layout),
        Below::Map => overview::draw(model, buf, &layout),
    }

    // Without a connection the rows may be out of date.
    if !model.is_connected() {
        for area in [layout.tabs, layout.list, layout.below] {
            buf.set_style(area.intersection(buf.area), theme.style(Role::Faint));
        }
    }

    footer::draw(model, buf, layout.footer);
    popup::draw(model, buf, theme, screen);
}

fn list(model: &Model, buf: &mut Buffer, layout: &Layout) {
    let theme = Theme::of(model);
    let Some(view) = model.shown.as_deref() else {
        let waiting = Line::of(Role::Faint, " waiting for the first snapshot");
        return lines(buf, theme, layout.list, &[waiting]);
    };

    if model.tab == Tab::Nodes {
        fleet::draw(model, view, buf, layout.list);
    } else if model.tab == Tab::Events {
        events::draw(model, view, buf, layout.list);
    } else {
        table::draw(model, buf, layout.list);
    }

    let position = model.position();
    let more = (position.top > 0, position.top + layout.page < position.len);
    scroll_marks(buf, theme, layout.list, more);
}

/// Shows the run's state and the quit key on a screen too small for a list.
fn too_small(model: &Model, buf: &mut Buffer, theme: Theme, screen: Rect) {
    blank(buf, screen);
    let (width, height) = MINIMAL;
    let size = format!("{}x{} is too small; need {width}x{height}.", screen.width, screen.height);
    let card = [
        Line::of(Role::Strong, size),
        header::line(model, screen.width),
        Line::of(Role::Plain, "q quit  (or use levelhead status)"),
    ];
    lines(buf, theme, screen, &card);
}
