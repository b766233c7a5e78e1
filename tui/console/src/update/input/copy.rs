//! Copies the selection to the clipboard.

use tui_kit::style::layout::Pane;
use tui_model::{
    message::Cmd,
    model::{
        Model, RowId,
        popup::{PlanStage, Popup},
    },
};

use crate::{terminal::COPY_MAX, update::change::save};

/// Copies the selected row of the focused pane.
pub(crate) fn selected(model: &mut Model) -> Vec<Cmd> {
    let shown = model.shown.clone();
    let view = shown.as_deref();
    let text = match model.pane {
        Pane::Groups => model.groups.selected().map(ToString::to_string),
        Pane::Fleet => model.fleet.selected().map(RowId::name),
        Pane::Passes => view
            .and_then(|view| view.passes.get(model.passes.at()))
            .map(|pass| format!("pass {} {}", pass.pass, pass.trigger)),
        Pane::Events => view
            .and_then(|view| view.events.get(model.events.at()))
            .map(|event| format!("{} {} {}", event.subject, event.kind, event.text)),
        Pane::Holds => view
            .and_then(|view| view.holds.get(model.holds.at()))
            .map(|hold| model.options.place.command(&hold.way_out)),
    };
    copied(model, text)
}

/// Copies the text of the open popup, or the hash if it shows a plan.
pub(crate) fn of_popup(model: &mut Model) -> Vec<Cmd> {
    let text = match model.plan_stage() {
        Some(PlanStage::Prompt(prompt)) => Some(prompt.plan.hash.to_string()),
        Some(
            PlanStage::Requested { .. }
            | PlanStage::Waiting { .. }
            | PlanStage::Stale(_)
            | PlanStage::Refused(_)
            | PlanStage::Failed(_)
            | PlanStage::Unknown { .. },
        ) => None,
        None => {
            let reads = matches!(
                model.popup,
                Some(
                    Popup::Help { .. }
                        | Popup::Jobs { .. }
                        | Popup::Detail { .. }
                        | Popup::Pass { .. }
                )
            );
            reads.then(|| tui_view::popup_text(model))
        }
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
