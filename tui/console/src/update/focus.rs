//! Helpers that change the focused pane, displayed snapshot, sort order and filter.

use std::sync::Arc;

use driver_protocol::RunView;
use reconciler_core::id::LogicalNodeId;
use tui_kit::style::layout::Pane;
use tui_model::model::{Model, filter::Filter, popup::Popup};

/// Applies a new sort order and shows the node list.
pub(super) fn resort(model: &mut Model) {
    model.overview = false;
    focus(model, Pane::Fleet);
    model.rebuild_rows();
}

pub(super) fn focus(model: &mut Model, pane: Pane) {
    model.pane = pane;
    model.table = None;
    leave_logs(model);
}

/// Returns the focus to the open table or the pane.
pub(super) fn leave_logs(model: &mut Model) {
    (model.logs.focused, model.logs.full_screen) = (false, false);
    model.sync_cursors();
}

/// Displays a live or reconstructed snapshot.
pub(super) fn show(model: &mut Model, view: Option<Arc<RunView>>) {
    model.shown = view;
    model.ages = Arc::clone(&model.live_ages);
    model.tracks = Arc::clone(&model.live_tracks);
    model.rebuild_rows();
}

pub(super) fn filter_by(model: &mut Model, filter: Filter) {
    model.filter = filter;
    model.rebuild_rows();
}

/// Opens the detail popup for a node.
pub(super) fn detail(model: &mut Model, slot: LogicalNodeId) {
    if model.past.is_some() {
        let key = model.keys("Esc");
        model.flash(format!("details are not available in history; press {key} to return"));
        return;
    }
    model.popup = Some(Popup::Detail { slot, explanation: Box::default(), raw: false, top: 0 });
}
