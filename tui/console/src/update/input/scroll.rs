//! Cursor movement in lists and scrolling in popups.

use tui_kit::keymap::{Intent, Move};
use tui_model::model::{Model, popup::Popup};

/// The index reached by moving from `at` in a list of `len` items.
pub(crate) fn moved(by: Move, at: usize, page: usize, len: usize) -> usize {
    let half = (page / 2).max(1);
    let to = match by {
        Move::Up => at.saturating_sub(1),
        Move::Down => at.saturating_add(1),
        Move::PageUp => at.saturating_sub(page),
        Move::PageDown => at.saturating_add(page),
        Move::HalfUp => at.saturating_sub(half),
        Move::HalfDown => at.saturating_add(half),
        Move::First => 0,
        Move::Last => len,
    };
    to.min(len.saturating_sub(1))
}

/// Scrolls the open popup.
pub(crate) fn scroll(model: &mut Model, intent: Intent) {
    let Intent::Move(by) = intent else { return };
    // The list of all keys follows the first page of the help.
    if let Some(Popup::Help { top: top @ 0 }) = &mut model.popup
        && model.options.keys.has_tools()
        && !matches!(by, Move::Up | Move::HalfUp | Move::PageUp | Move::First)
    {
        *top = 1;
        if by != Move::Last {
            return;
        }
    }
    let (lines, page) = tui_view::popup_size(model);
    let positions = lines.saturating_sub(page).saturating_add(1);
    if let Some(top) = model.popup.as_mut().and_then(Popup::top_mut) {
        *top = moved(by, (*top).min(positions.saturating_sub(1)), page, positions);
    }
}
