//! Copies the selection to the clipboard.

use tui_kit::style::layout::Tab;
use tui_model::{
    message::Cmd,
    model::{Model, RowId, table::Item},
};

use crate::{terminal::COPY_MAX, update::change::save};

/// Copies the selected row. Of a problem, it copies the command that resolves it.
pub(crate) fn selected(model: &mut Model) -> Vec<Cmd> {
    let text = if model.tab == Tab::Nodes {
        model.fleet.selected().map(RowId::name)
    } else if model.tab == Tab::Events {
        model
            .selected_event()
            .map(|event| format!("{} {} {}", event.subject, event.kind, event.text))
    } else if let Some(next) = model.selected_problem().and_then(|problem| problem.next.as_ref()) {
        Some(model.options.place.command(next))
    } else {
        model.selected_item().map(Item::name)
    };
    copied(model, text)
}

/// Copies `text` and reports it in the footer. Text that is too long is saved to a file instead.
pub(crate) fn copied(model: &mut Model, text: Option<String>) -> Vec<Cmd> {
    let Some(text) = text else {
        model.flash("there is nothing to copy");
        return Vec::new();
    };
    if text.len() > COPY_MAX {
        return save::text(model, text);
    }
    let first = text.lines().next().unwrap_or_default();
    let more = if text.lines().nth(1).is_some() { " ..." } else { "" };
    model.flash(format!("sent to clipboard: {first}{more}"));
    vec![Cmd::Copy(text)]
}
