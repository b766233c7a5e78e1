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

/// The minimum gap between a confirming key and the previous key. Some terminals send a paste as
/// keys, which arrive faster than this.
const PASTE_GAP: Millis = Millis::new(50);

/// Handles a key press.
pub(crate) fn press(model: &mut Model, key: Key, at: Moment) -> Vec<Cmd> {
    let before = model.last_key.replace(at.mono);
    let context = model.key_context();
    let Some(intent) = intent_of(model, context, key) else { return Vec::new() };
    if let Intent::App(app) = intent {
        return match app {
            App::Interrupt => interrupt(model, at),
            App::Suspend => suspend(model, at),
            App::Redraw => vec![Cmd::Redraw],
        };
    }

    let confirms = context != Context::Entry
        && matches!(intent, Intent::Response(response) if response.confirms());
    if confirms && before.is_some_and(|before| at.since(before) < PASTE_GAP) {
        model.flash(format!("ignored as possibly pasted input; press {key} again"));
        return Vec::new();
    }
    // The key was meant for an earlier screen.
    if (confirms || matches!(intent, Intent::Text(_))) && model.is_question_unread(at) {
        return Vec::new();
    }

    let answers_draft = context.is_browsing() && !model.draft.is_empty();
    match context {
        _ if answers_draft && confirms => plan::accept_draft(model),
        _ if answers_draft
            && intent == Intent::Response(Response::Back)
            && model.past.is_none() =>
        {
            plan::discard_draft(model);
            Vec::new()
        }
        Context::Nodes | Context::Events => browse::act(model, intent),
        Context::Table | Context::Problems => table::act(model, intent),
        Context::Logs => logs::act(model, intent),
        Context::Entry => entry::act(model, intent),
        Context::Choice => recover::act(model, intent),
        Context::Asked => {
            let Some(Popup::BackUp(volume)) = &model.popup else {
                return write_back::act(model, intent);
            };
            table::back_up(model, volume.clone(), intent);
            Vec::new()
        }
        Context::Prompt | Context::Typed | Context::Answer if plan::is_open(model) => {
            plan::act(model, intent)
        }
        Context::Prompt | Context::Typed | Context::Answer => release::act(model, intent),
        Context::Reading | Context::Quit => popup::act(model, intent),
    }
}

/// While the footer shows a plan, the key that confirms plans has no other meaning.
fn intent_of(model: &Model, context: Context, key: Key) -> Option<Intent> {
    const ACCEPT: Option<Intent> = Some(Intent::Response(Response::Accept));

    let keys = &model.options.keys;
    let has_plan = context.is_browsing() && !model.draft.is_empty();
    if has_plan && keys.intent(Context::Prompt, key) == ACCEPT {
        return ACCEPT;
    }
    keys.intent(context, key)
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
