//! Restarts, stops and starts the selection, and handles the shell and the editor.

use driver_protocol::Edit;
use tui_model::{
    message::Cmd,
    model::{
        Model,
        external::{Finished, Program},
        facts::Fact,
        popup::Popup,
    },
};

use super::{
    load,
    plan::{self, may_edit},
};

/// The name of the selected node or group. Shows a message if there is none.
fn selected(model: &mut Model) -> Option<String> {
    let name = model.subject().map(|subject| subject.name());
    if name.is_none() {
        model.flash("no node or group is selected");
    }
    name
}

/// Requests the plan for `edit`, which is given the selection's name.
pub(crate) fn plan_for_selection(model: &mut Model, edit: fn(Vec<String>) -> Edit) -> Vec<Cmd> {
    match selected(model) {
        Some(name) if may_edit(model) => plan::request_for(model, edit(vec![name])),
        Some(_) | None => Vec::new(),
    }
}

pub(crate) fn launch_for_selection(model: &mut Model, program: fn(String) -> Program) {
    if let Some(name) = selected(model) {
        launch(model, program(name));
    }
}

/// Asks the event loop to run `program`.
pub(crate) fn launch(model: &mut Model, program: Program) {
    if may_edit(model) {
        model.file_diff.take_if(|_| matches!(program, Program::Editor { .. }));
        model.program = Some(program);
    }
}

/// Shows why `dev` has not loaded a save, until the next one. Without `lines`, that has come.
fn show_unloaded(model: &mut Model, lines: Vec<String>) {
    if lines.is_empty() {
        model.popup.take_if(|popup| matches!(popup, Popup::Unloaded { .. }));
        return;
    }

    // It replaces any other popup, or the user would take the old code for the new. The error comes last.
    let top = lines.len().saturating_sub(usize::from(model.screen.height) / 2);
    model.popup = Some(Popup::Unloaded { lines, top });
}

/// Handles the result of a program.
pub(crate) fn finished(model: &mut Model, result: Finished) -> Vec<Cmd> {
    model.dirty = true;
    match result {
        Finished::Message(text) => model.flash(text),
        Finished::Trace(trace) => {
            // A popup that was opened meanwhile may be a prompt.
            model.popup.get_or_insert(Popup::Trace { trace, top: 0 });
        }
        Finished::Report { title, lines } => {
            model.flash = None;
            model.popup.get_or_insert(Popup::Report { title, lines, top: 0 });
        }
        Finished::Fact(fact) => model.show_fact(fact),
        Finished::Features(features) => model.show_fact(Fact::Features(features)),
        Finished::Found(edits) => return load::found(model, edits),
        // The plan that the console opens on may take a while, and the user may have moved on.
        Finished::Shipped { .. } if model.popup.is_some() || model.entry.is_some() => {}
        Finished::Shipped { edit, remarks } => {
            model.deploy_remarks = remarks;
            return plan::request_for(model, edit.map_or(Edit::None, |edit| *edit));
        }
        Finished::Unloaded(lines) => show_unloaded(model, lines),
        Finished::Invalid(errors) => {
            model.file_diff = Some(Vec::new());
            model.popup = Some(Popup::Invalid { errors, top: 0 });
        }
        Finished::Edited { edit, diff } => {
            model.file_diff = Some(diff);
            return plan::request_for(model, edit.map_or(Edit::None, |edit| *edit));
        }
    }
    Vec::new()
}
