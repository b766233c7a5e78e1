//! Helpers that change the open tab, displayed snapshot, sort order and filter.

use std::sync::Arc;

use driver_protocol::RunView;
use reconciler_core::id::LogicalNodeId;
use tui_kit::style::layout::Tab;
use tui_model::model::{Model, cursor::Cursor, filter::Filter, popup::Popup};

use super::history;

/// Applies a new sort order and shows the node list.
pub(super) fn resort(model: &mut Model) {
    model.overview = false;
    focus(model, Tab::Nodes);
    model.rebuild_rows();
}

/// Opens a tab.
pub(super) fn focus(model: &mut Model, tab: Tab) {
    if !Tab::all(model.options.keys.has_tools()).contains(&tab) {
        return model.flash("this console has no such tab; `levelhead status` shows the same");
    }

    if model.tab != tab {
        model.tab = tab;
        model.table_cursor = Cursor::default();
        model.logs.all = false;
    }
    // Only the nodes and the events are known for an earlier pass.
    if model.past.is_some() && !matches!(tab, Tab::Nodes | Tab::Events) {
        history::resume(model);
    }
    leave_logs(model);
}

/// Returns the focus to the open tab.
pub(super) fn leave_logs(model: &mut Model) {
    (model.logs.focused, model.logs.full_screen) = (false, false);
    model.sync_cursors();
}

/// Displays a live or reconstructed snapshot.
pub(super) fn show(model: &mut Model, view: Option<Arc<RunView>>) {
    model.shown = view;
    model.ages = Arc::clone(&model.live_ages);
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
        model
            .flash(format!("details are not available for an earlier pass; press {key} to return"));
        return;
    }
    model.popup = Some(Popup::Detail { slot, explanation: Box::default(), raw: false, top: 0 });
}
