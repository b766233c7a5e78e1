//! Handles keys in read-only popups and in the quit prompt.

use tui_kit::keymap::{Intent, Response, Verb, View};
use tui_model::{
    message::{Cmd, Farewell},
    model::{Model, popup::Popup},
};

use super::{
    history::{Direction, next_to},
    input::{browse, copy, logs, scroll::scroll},
};

/// Performs the action of a key.
pub(super) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    match (&model.popup, intent) {
        (Some(Popup::Quit), Intent::Response(response)) if response.confirms() => {
            return vec![Cmd::Quit(Farewell::Asked)];
        }
        (_, Intent::Response(Response::Back)) => model.popup = None,
        (_, Intent::View(View::Copy)) => {
            return copy::copied(model, Some(tui_view::popup_text(model)));
        }
        (Some(Popup::Pass { .. }), Intent::View(View::Backward)) => {
            turn_pass(model, Direction::Backward);
        }
        (Some(Popup::Pass { .. }), Intent::View(View::Forward)) => {
            turn_pass(model, Direction::Forward);
        }
        (Some(Popup::Detail { .. }), Intent::View(View::Raw)) => toggle_raw(model),
        (_, Intent::View(View::Log(_))) => {
            if let Some(Popup::Detail { slot, .. }) = model.popup.take() {
                super::command::go(model, &slot.to_string());
                model.logs.all = false;
            }
            logs::open(model);
        }
        (_, Intent::Edit(Verb::File)) => {
            model.popup = None;
            return browse::act(model, intent);
        }
        (_, _) => scroll(model, intent),
    }
    Vec::new()
}

/// Shows the next or the previous pass in its popup.
fn turn_pass(model: &mut Model, direction: Direction) {
    if let (Some(Popup::Pass { pass, top }), Some(live)) = (&mut model.popup, &model.live)
        && let Some(next) = next_to(&live.passes, *pass, direction)
    {
        *pass = next;
        *top = 0;
    }
}

/// Toggles between a node's details and its raw record.
fn toggle_raw(model: &mut Model) {
    if let Some(Popup::Detail { raw, top, .. }) = &mut model.popup {
        (*raw, *top) = (!*raw, 0);
    }
}

/// Quits, but asks first if there is an embedded driver, an apply in flight or a draft.
pub(super) fn quit(model: &mut Model) -> Vec<Cmd> {
    if !model.options.embedded && !model.is_applying() && model.draft.is_empty() {
        return vec![Cmd::Quit(Farewell::Asked)];
    }
    model.popup = Some(Popup::Quit);
    Vec::new()
}
