//! Handles mouse clicks.

use ratatui::layout::Position;

use crate::{
    model::Model,
    style::layout::{self, Pane},
    update::focus::focus,
};

/// Focuses the pane and selects the row under the pointer. Popups ignore the mouse.
pub(crate) fn on(model: &mut Model, column: u16, row: u16) {
    if !model.takes_mouse() {
        return;
    }
    let (layout, at) = (model.layout(), Position { x: column, y: row });
    if layout.logs(model.pane).is_some_and(|frame| frame.contains(at)) {
        model.logs.focused = true;
        return model.sync_cursors();
    }
    let hit = Pane::ALL.into_iter().find_map(|pane| {
        let frame = layout.pane(pane, model.pane)?;
        frame.contains(at).then(|| (pane, layout.inside(frame)))
    });
    let Some((pane, inside)) = hit else { return };
    let (list, _) = if pane == Pane::Fleet && model.overview {
        layout::overview(inside)
    } else {
        layout::list_part(pane, inside)
    };
    focus(model, pane);
    // The first row holds the column headings.
    let Some(down) = row.checked_sub(list.y).filter(|down| *down > 0 && *down < list.height) else {
        return;
    };
    let (top, len) = model.extent(pane);
    let to = top.saturating_add(usize::from(down)).saturating_sub(1);
    if to < len {
        model.move_cursor(pane, Some(to));
    }
}
