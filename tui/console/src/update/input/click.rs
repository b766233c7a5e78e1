//! Handles mouse clicks.

use ratatui::layout::Position;
use tui_kit::style::{layout, layout::Pane};
use tui_model::model::Model;

use crate::update::focus::{focus, leave_logs};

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
    if let Some(frame) = layout.table().filter(|frame| frame.contains(at)) {
        leave_logs(model);
        // The first row holds the column headings.
        let down = row.checked_sub(layout.inside(frame).y.saturating_add(1));
        if let Some(down) = down.map(usize::from).filter(|down| *down < layout.table_height()) {
            model.move_focus(model.table_cursor.top().saturating_add(down));
        }
        return;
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
    let shown = model.visible_rows(model.list_height(Pane::Fleet));
    focus(model, pane);
    // The first row holds the column headings.
    let Some(down) = row.checked_sub(list.y).filter(|down| *down > 0 && *down < list.height) else {
        return;
    };
    let (top, len) = model.extent(pane);
    let down = usize::from(down).saturating_sub(1);
    let to = if pane == Pane::Fleet && !model.overview {
        shown.get(down).map(|(index, _)| *index)
    } else {
        Some(top.saturating_add(down)).filter(|to| *to < len)
    };
    if to.is_some() {
        model.move_cursor(pane, to);
    }
}
