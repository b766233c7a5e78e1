//! History mode, which shows the fleet as of an earlier pass.

use std::sync::Arc;

use reconciler_core::id::PassNumber;
use tui_kit::style::layout::Pane;
use tui_model::model::{Model, history, popup::Popup};

use super::focus::{focus, show};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Backward,
    Forward,
}

/// Moves one pass back or forward.
pub(super) fn step(model: &mut Model, direction: Direction) {
    let Some(live) = model.live.clone() else { return };
    let here = match model.past {
        None => 0,
        // A pass that is no longer retained is older than all that are.
        Some(pass) => history::age_of(&live, pass).unwrap_or_else(|| history::reach(&live)),
    };
    let to = match direction {
        Direction::Backward => here.saturating_add(1),
        Direction::Forward if model.past.is_none() => {
            return model.flash("already at the latest pass");
        }
        Direction::Forward => here.saturating_sub(1),
    };
    match history::pass_at(&live, to) {
        Some(_) if to == 0 => leave(model),
        Some(pass) => enter(model, pass.pass),
        None => model.flash("no earlier history is available"),
    }
}

/// Shows the fleet as of `pass`. The newest pass leaves history mode.
pub(super) fn enter(model: &mut Model, pass: PassNumber) {
    let Some(live) = model.live.clone() else { return };
    let age = history::age_of(&live, pass);
    if age == Some(0) {
        return leave(model);
    }
    let Some(view) = age.and_then(|age| history::as_of(&live, age)) else {
        return model
            .flash(format!("pass {pass} is not in the history: it is too old or changed nothing"));
    };
    model.past = Some(pass);
    if let Some(Popup::Pass { pass: shown, top }) = &mut model.popup {
        (*shown, *top) = (pass, 0);
    }
    show(model, Some(Arc::new(view)));
}

/// Leaves history mode.
pub(super) fn leave(model: &mut Model) {
    model.past = None;
    let newest = model.live.as_ref().and_then(|live| live.passes.first()).map(|pass| pass.pass);
    if let (Some(Popup::Pass { pass, .. }), Some(newest)) = (&mut model.popup, newest) {
        *pass = newest;
    }
    show(model, model.live.clone());
}

/// Opens the popup for the selected pass, and shows the fleet as of that pass.
pub(super) fn open(model: &mut Model) {
    let view = model.shown.as_deref();
    let Some(pass) = view.and_then(|view| view.passes.get(model.passes.at())) else { return };
    let pass = pass.pass;
    focus(model, Pane::Passes);
    model.popup = Some(Popup::Pass { pass, top: 0 });
    enter(model, pass);
}
