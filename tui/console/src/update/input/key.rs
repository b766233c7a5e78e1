//! Looks up a key's action and routes it to the focused part of the screen.

use reconciler_core::time::Millis;
use tui_kit::keymap::{App, Context, Intent, Response};
use tui_model::{
    message::{Cmd, Farewell, Key, Moment},
    model::{Model, popup::Popup},
};

use super::{browse, entry, logs, table};
use crate::update::{
    change::{plan, recover, release, write_back},
    popup,
};

/// The time within which a key must be repeated to confirm it.
const REPEAT_WINDOW: Millis = Millis::new(2_000);

/// The minimum gap between a confirming key and the previous key. Pasted text arrives faster than
/// this, so a paste cannot confirm a prompt.
const PASTE_GAP: Millis = Millis::new(50);

/// Handles a key press.
pub(crate) fn press(model: &mut Model, key: Key, at: Moment) -> Vec<Cmd> {
    let before = model.last_key.replace(at.mono);
    let context = model.key_context();
    let Some(intent) = model.options.keys.intent(context, key) else { return Vec::new() };
    if let Intent::App(app) = intent {
        return match app {
            App::Interrupt => interrupt(model, at),
            App::Suspend => suspend(model, at),
            App::Redraw => vec![Cmd::Redraw],
        };
    }
    if confirms(context, intent) && before.is_some_and(|before| at.since(before) < PASTE_GAP) {
        model.flash(format!("ignored as possibly pasted input; press {key} again"));
        return Vec::new();
    }
    let releases = matches!(model.popup, Some(Popup::Release { .. }));
    match context {
        Context::Browse(_) => browse::act(model, intent),
        Context::Table => table::act(model, intent),
        Context::Logs => logs::act(model, intent),
        Context::Entry => entry::act(model, intent),
        Context::Typed if releases => release::prompted(model, intent, at),
        Context::Answer if releases => release::answered(model, intent),
        Context::Choice => recover::act(model, intent),
        Context::Asked => {
            let Some(Popup::BackUp(volume)) = &model.popup else {
                return write_back::act(model, intent);
            };
            table::back_up(model, volume.clone(), intent);
            Vec::new()
        }
        Context::Prompt | Context::Typed => plan::prompted(model, intent, at),
        Context::Answer => plan::answered(model, intent),
        Context::Reading | Context::Quit => popup::act(model, intent),
    }
}

/// True if the action confirms a prompt.
const fn confirms(context: Context, intent: Intent) -> bool {
    let typing =
        matches!(context, Context::Browse(_) | Context::Table | Context::Logs | Context::Entry);
    !typing
        && matches!(intent, Intent::Response(Response::Apply | Response::Yes | Response::Accept))
}

fn interrupt(model: &mut Model, at: Moment) -> Vec<Cmd> {
    if model.last_interrupt.is_some_and(|last| at.since(last) <= REPEAT_WINDOW) {
        return vec![Cmd::Quit(Farewell::Asked)];
    }
    model.last_interrupt = Some(at.mono);
    model.flash("press Ctrl-C again to quit");
    Vec::new()
}

/// Suspends the process. With an embedded driver this needs two presses, because it suspends the
/// driver too.
fn suspend(model: &mut Model, at: Moment) -> Vec<Cmd> {
    let again = model.last_suspend.is_some_and(|last| at.since(last) <= REPEAT_WINDOW);
    if !model.options.embedded || again {
        model.last_suspend = None;
        return vec![Cmd::Suspend];
    }
    model.last_suspend = Some(at.mono);
    let key = model.keys("Ctrl-Z");
    model.flash(format!("this also suspends the driver; press {key} again to confirm"));
    Vec::new()
}
