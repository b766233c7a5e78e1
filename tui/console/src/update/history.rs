//! Pauses the view, and moves it from pass to pass. The driver keeps running.

use std::sync::Arc;

use driver_protocol::PassView;
use reconciler_core::id::PassNumber;
use tui_model::model::{Model, history};

use super::focus::show;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Backward,
    Forward,
}

/// The pass next to `here` among `passes`, which has the newest first. The numbers have gaps, and
/// `here` may be older than all of them by now.
pub(super) fn next_to(
    passes: &[PassView],
    here: PassNumber,
    direction: Direction,
) -> Option<PassNumber> {
    let mut numbers = passes.iter().map(|pass| pass.pass);
    match direction {
        Direction::Backward => numbers.find(|pass| *pass < here),
        Direction::Forward => numbers.rfind(|pass| *pass > here),
    }
}

/// Moves the view one pass back or forward.
pub(super) fn step(model: &mut Model, direction: Direction) {
    let (Some(live), Some(shown)) = (&model.live, &model.shown) else { return };

    match (next_to(history::passes(live), shown.pass, direction), direction) {
        (Some(pass), _) => enter(model, pass),
        (None, Direction::Backward) => model.flash("no earlier history is available"),
        // The passes since then have changed nothing, and so are not recorded.
        (None, Direction::Forward) if shown.pass < live.pass => {
            let newest = Arc::clone(live);
            model.past = None;
            show(model, Some(newest));
        }
        (None, Direction::Forward) => model.flash("already at the latest pass"),
    }
}

/// Pauses the view at `pass`.
pub(super) fn enter(model: &mut Model, pass: PassNumber) {
    let Some(live) = model.live.clone() else { return };
    let is_newest = live.passes.first().is_some_and(|newest| newest.pass == pass);
    let view = if is_newest { Some(live) } else { history::as_of(&live, pass).map(Arc::new) };
    if view.is_none() {
        return model
            .flash(format!("pass {pass} is not in the history: it is too old or changed nothing"));
    }

    pause(model);
    model.past = (!is_newest).then_some(pass);
    show(model, view);
}

pub(super) const fn pause(model: &mut Model) {
    model.paused = true;
    model.paused_at = model.now.wall;
}

pub(super) fn resume(model: &mut Model) {
    model.paused = false;
    model.past = None;
    show(model, model.live.clone());
}
