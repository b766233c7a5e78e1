//! Routes each message to its handler.

use std::sync::Arc;

use driver_protocol::{Plan, Refusal, RefusalKind, RunView, refusal::refuse, released};
use ratatui::layout::Rect;
use tui_model::{
    connection::Reply,
    message::{Cmd, Farewell, Moment, Msg},
    model::{Link, Model},
};

use super::{
    change::{plan, recover, release, write_back},
    explain,
    input::{click, key},
    link,
};
use crate::runtime::redraw_timer;

/// Applies a message to the model, and returns the commands to perform in order.
pub fn update(model: &mut Model, msg: Msg) -> Vec<Cmd> {
    let cmds = dispatch(model, msg);
    follow_up(model, cmds)
}

/// Like [`update`] with [`Msg::Snapshot`], which can carry only the released fields of a view.
pub(crate) fn show(model: &mut Model, view: Arc<RunView>) -> Vec<Cmd> {
    link::snapshot(model, view);
    follow_up(model, Vec::new())
}

fn follow_up(model: &mut Model, mut cmds: Vec<Cmd>) -> Vec<Cmd> {
    cmds.extend(plan::due(model));
    cmds.extend(explain::due(model));
    model.sync_logs();
    cmds
}

fn dispatch(model: &mut Model, msg: Msg) -> Vec<Cmd> {
    match msg {
        Msg::Tick(now) => tick(model, now),
        Msg::Painted(now) => model.note_frame(now),
        Msg::Key(key, at) => {
            // The key may have been read before the last tick; time must not go backwards.
            if at.mono > model.now.mono {
                tick(model, at);
            }
            model.dirty = true;
            return key::press(model, key, at);
        }
        Msg::Click { column, row } => {
            model.dirty = true;
            return click::on(model, column, row);
        }
        Msg::Saved(saved) => {
            model.dirty = true;
            model.flash(match saved {
                Ok(files) => format!("wrote {files}"),
                Err(why) => format!("export failed: {why}"),
            });
        }
        Msg::Resize { width, height } => {
            model.screen = Rect::new(0, 0, width, height);
            model.sync_cursors();
            model.dirty = true;
        }
        Msg::Connecting => {
            model.link = Link::Connecting;
            model.dirty = true;
        }
        Msg::Snapshot(view) => link::snapshot(model, Arc::new(Arc::unwrap_or_clone(view).into())),
        Msg::Lagging(since) => {
            model.link = Link::Lagging(since);
            model.dirty = true;
        }
        Msg::LinkLost(lost) => link::lost(model, lost),
        Msg::Reply(reply) => {
            model.dirty = true;
            replied(model, reply);
        }
        // Do not mark the screen dirty, or each frame would trigger another.
        Msg::Perf(perf) => model.perf = model.perf.map(|_| perf),
        Msg::Hangup => return vec![Cmd::Quit(Farewell::HungUp)],
        Msg::Terminate(signal) => return vec![Cmd::Quit(Farewell::Signal(signal))],
        Msg::Stop => return vec![Cmd::Suspend],
        Msg::Resumed => {
            model.dirty = true;
            return vec![Cmd::Redraw];
        }
    }
    Vec::new()
}

fn replied(model: &mut Model, reply: Reply) {
    match reply {
        Reply::Plan(id, answer) => plan::planned(model, id, read_plan(answer)),
        Reply::Applied(id, answer) => plan::applied(model, id, answer.map_err(Into::into)),
        Reply::Release(id, answer) => release::reply(model, id, answer.map_err(Into::into)),
        Reply::Operations(id, answer) => recover::reply(model, id, answer.map_err(Into::into)),
        Reply::Explained(id, answer) => {
            let answer = answer.map(|view| Box::new((*view).into()));
            explain::reply(model, id, answer.map_err(Into::into));
        }
        Reply::Written(_, answer) => write_back::reply(model, answer.map_err(Into::into)),
    }
}

/// Advances the clock, and requests a redraw only if visible text changes.
fn tick(model: &mut Model, now: Moment) {
    let elapsed = now.since(model.now.mono);
    let wall = now.wall.since(model.now.wall);
    let back = now.wall < model.now.wall;
    let stale = redraw_timer::next_wake(model).is_some_and(|due| back || elapsed.max(wall) >= due);
    model.now = now;
    if model.rows_due.is_some_and(|due| back || now.wall >= due) {
        model.rebuild_rows();
    }
    if model.flash.as_ref().is_some_and(|flash| now.mono > flash.until) {
        model.flash = None;
        model.dirty = true;
    }
    model.dirty |= stale;
}

/// Fails for a damaged plan, which would be shown without the volumes that it deletes.
fn read_plan(
    answer: Result<Box<released::PlanView>, released::Refusal>,
) -> Result<Box<Plan>, Refusal> {
    let unreadable = |error| refuse(RefusalKind::Invalid, format!("cannot read the plan: {error}"));
    Plan::try_from(*answer?).map(Box::new).map_err(unreadable)
}
