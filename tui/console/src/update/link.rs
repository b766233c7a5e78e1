//! Handles snapshots and the loss of the connection.

use std::sync::Arc;

use driver_protocol::{RefusalKind, RunView, refusal::refuse};
use tui_model::{
    connection::Lost,
    model::{Link, Model, popup::PlanStage},
};

use super::{
    change::{plan, recover, release},
    explain,
    focus::show,
};

/// Stores a new snapshot, and displays it unless the view is paused.
pub(super) fn snapshot(model: &mut Model, view: Arc<RunView>) {
    model.link = Link::Live;
    model.dirty = true;
    let other_run = model.live.as_ref().is_some_and(|old| old.uuid != view.uuid);
    if other_run {
        model.draft.clear();
        model.past = None;
        model.paused = false;
        model.flash("connected to a different run");
    }
    if let Some(pid) = takeover(model, &view) {
        model.flash(format!("another driver took over: pid {pid}"));
        interrupt(model, "another driver took over");
        release::interrupt(model, "another driver took over");
        recover::interrupt(model);
        explain::interrupt(model);
    }
    let before = model.live.as_ref().filter(|old| !other_run && old.pass < view.pass);
    let apart = before.map_or(0, |old| view.pass.get().saturating_sub(old.pass.get()));
    model.skipped = model.skipped.saturating_add(apart.saturating_sub(1));
    let gone = model.draft.follow(&view);
    if let Some(group) = gone.first() {
        model.flash(format!("group {group} was removed, so its count was not changed"));
    }
    let same_run = if other_run { None } else { model.live.as_deref() };
    model.live_ages = Arc::new(model.live_ages.next(same_run, &view));
    model.tracks.follow(same_run, &view, model.now.mono);
    model.live = Some(view);
    if !model.paused || model.shown.is_none() {
        show(model, model.live.clone());
    }
}

/// The pid of the new driver, if a different one has taken over.
fn takeover(model: &Model, view: &RunView) -> Option<u32> {
    let before = model.live.as_ref()?.driver.as_ref()?;
    let after = view.driver.as_ref()?;
    (before.fence != after.fence || before.pid != after.pid).then_some(after.pid)
}

/// Handles a lost connection: plan requests fail, and the outcome of an apply becomes unknown.
pub(super) fn lost(model: &mut Model, lost: Lost) {
    model.dirty = true;
    // Failed reconnect attempts have no requests to interrupt.
    if !matches!(model.link, Link::Lost(_)) {
        interrupt(model, &lost.why);
        release::interrupt(model, &lost.why);
        recover::interrupt(model);
        explain::interrupt(model);
    }
    model.link = Link::Lost(lost);
}

/// Updates the plan when its request can no longer be answered.
fn interrupt(model: &mut Model, why: &str) {
    let is_open = plan::is_open(model);
    if model.is_applying() && !is_open {
        model.flash("lost the driver during an apply; its outcome is unknown");
    }

    model.plan = match model.plan.take() {
        Some(PlanStage::Waiting { id, .. }) => Some(PlanStage::Unknown { id, why: why.to_owned() }),
        // The next driver plans the draft again.
        _ if !is_open => None,
        Some(PlanStage::Requested { .. }) => {
            let message = format!("cannot get a plan: {why}");
            Some(PlanStage::Refused(refuse(RefusalKind::Unavailable, message)))
        }
        unaffected => unaffected,
    };
}
