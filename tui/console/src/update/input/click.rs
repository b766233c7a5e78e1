//! Handles mouse clicks.

use ratatui::layout::Position;
use tui_kit::{
    keymap::{Intent, Verb},
    style::layout::Tab,
};
use tui_model::{message::Cmd, model::Model};

use super::browse;
use crate::update::focus::{focus, leave_logs};

/// Opens the tab, or selects the row and presses the button, under the pointer. Popups and text
/// fields ignore the mouse.
pub(crate) fn on(model: &mut Model, column: u16, row: u16) -> Vec<Cmd> {
    if !model.takes_mouse() || model.entry.is_some() {
        return Vec::new();
    }
    let layout = model.layout();
    let at = Position { x: column, y: row };

    if layout.tabs.contains(at) {
        if let Some(tab) = tui_view::tab_at(model, column) {
            focus(model, tab);
        }
    } else if layout.below.contains(at) && model.shows_logs() {
        model.logs.focused = true;
        model.sync_cursors();
    } else if layout.list.contains(at) && row > layout.list.y {
        // The first row holds the column headings.
        return on_row(model, usize::from(row - layout.list.y - 1), column);
    }
    Vec::new()
}

fn on_row(model: &mut Model, line: usize, column: u16) -> Vec<Cmd> {
    let position = model.position();
    let (index, button) = if model.tab == Tab::Nodes {
        let index = model.visible_rows(model.layout().page).get(line).map(|(index, _)| *index);
        (index, tui_view::count_button_at(model, line, column))
    } else {
        (Some(position.top + line).filter(|index| *index < position.len), None)
    };

    leave_logs(model);
    model.move_cursor(index);
    button.map(|by| browse::act(model, Intent::Edit(Verb::Adjust(by)))).unwrap_or_default()
}
