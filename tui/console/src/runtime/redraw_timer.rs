//! Computes when the passing of time next changes the screen, so that an idle console can sleep.

use reconciler_core::time::Millis;
use tui_kit::style::{clock, columns::AGE_FROM, layout::Tab};
use tui_model::model::{
    Link, Model,
    popup::{PlanStage, Popup},
    release::ReleaseStage,
};

/// The time until a visible age, countdown or message changes, or `None` if there is none.
pub(crate) fn next_wake(model: &Model) -> Option<Millis> {
    let now = model.now;
    let flash = model.flash.as_ref().map(|flash| {
        Millis::new(flash.until.get().saturating_sub(now.mono.get()).saturating_add(1))
    });
    let link = match &model.link {
        Link::Lost(lost) => {
            let age = clock::until_age_changes(lost.since, now.wall);
            let retry = lost.retry.and_then(|it| clock::until_left_changes(it.at, now.wall));
            Some(retry.map_or(age, |retry| retry.min(age)))
        }
        Link::Lagging(since) => Some(clock::until_age_changes(*since, now.wall)),
        Link::Connecting | Link::Live => None,
    };
    let rows = model.rows_due.map(|due| due.since(now.wall));
    [flash, link, rows, of_list(model), of_popup(model)].into_iter().flatten().min()
}

fn of_list(model: &Model) -> Option<Millis> {
    if model.layout().list.is_empty() {
        return None;
    }
    match model.tab {
        Tab::Nodes => of_nodes(model),
        Tab::Events | Tab::Problems => None,
        // These have ages or countdowns.
        Tab::Services | Tab::Hosts | Tab::Volumes | Tab::Jobs | Tab::Releases => {
            Some(next_second(model))
        }
    }
}

fn next_second(model: &Model) -> Millis {
    Millis::new(1_000 - model.now.wall.as_millis() % 1_000)
}

fn of_nodes(model: &Model) -> Option<Millis> {
    if model.past.is_some() {
        return None;
    }
    let now = model.now.wall;
    let has_ages = usize::from(model.screen.width) >= AGE_FROM;

    let mut changes = vec![model.tracks.until_next(model.now.mono)];
    for node in model.visible_nodes(model.layout().page) {
        let age = has_ages.then(|| clock::until_age_changes(model.ages.start_of(node), now));
        let rest = model.rests_from(node).filter(|from| *from > now).map(|from| from.since(now));
        let retry = node.due.filter(|_| !node.ready && node.last_error.is_some());
        changes.extend([age, rest, retry.and_then(|due| clock::until_left_changes(due, now))]);
    }
    changes.into_iter().flatten().min()
}

fn of_popup(model: &Model) -> Option<Millis> {
    match model.popup.as_ref()? {
        Popup::Jobs { .. } => Some(next_second(model)),
        Popup::Help { .. }
        | Popup::Operations(_)
        | Popup::Pass { .. }
        | Popup::Trace { .. }
        | Popup::Report { .. }
        | Popup::Unloaded { .. }
        | Popup::Invalid { .. }
        | Popup::WriteBack
        | Popup::BackUp(_)
        | Popup::Quit => None,
        Popup::Release { stage, .. } => match stage.as_ref() {
            ReleaseStage::Inspecting { since, .. } | ReleaseStage::Waiting { since, .. } => {
                Some(clock::until_age_changes(since.wall, model.now.wall))
            }
            ReleaseStage::Prompt(_) | ReleaseStage::Refused(_) | ReleaseStage::Unknown(_) => None,
        },
        Popup::Detail { slot, .. } => {
            let node = model.node(slot)?;
            let age = clock::until_age_changes(node.since, model.now.wall);
            let due = node.due.and_then(|due| clock::until_left_changes(due, model.now.wall));
            Some(due.map_or(age, |due| due.min(age)))
        }
        Popup::Plan { .. } => match model.plan.as_ref()? {
            PlanStage::Requested { since, .. } | PlanStage::Waiting { since, .. } => {
                Some(clock::until_age_changes(since.wall, model.now.wall))
            }
            PlanStage::Prompt(_) | PlanStage::Refused(_) | PlanStage::Unknown { .. } => None,
        },
    }
}
