//! The release popup: inspect a held subject, then confirm.

use driver_protocol::{Refusal, ReleaseView};
use tui_kit::keymap::{Intent, Response};
use tui_model::{
    message::Cmd,
    model::{Model, popup::Popup, release::ReleaseStage},
};

use super::plan::may_edit;
use crate::update::input::scroll::scroll;

/// Starts releasing the selected hold.
pub(crate) fn begin(model: &mut Model) -> Vec<Cmd> {
    let hold = model.selected_problem().filter(|problem| problem.is_hold);
    let Some(subject) = hold.map(|hold| hold.item.name()) else {
        let key = model.keys("0");
        model.flash(format!("select a hold among the problems first; {key} lists them"));
        return Vec::new();
    };
    inspect(model, subject)
}

/// Starts releasing `subject` by requesting an inspection.
pub(crate) fn inspect(model: &mut Model, subject: String) -> Vec<Cmd> {
    if !may_edit(model) {
        return Vec::new();
    }
    let id = model.take_id();
    show(model, subject.clone(), ReleaseStage::Inspecting { id, since: model.now });
    vec![Cmd::Survey { id, subject }]
}

fn show(model: &mut Model, subject: String, stage: ReleaseStage) {
    model.popup = Some(Popup::Release { subject, stage: Box::new(stage), top: 0 });
}

/// Handles the driver's reply. If the popup no longer awaits it, the result goes to the footer.
pub(crate) fn reply(model: &mut Model, id: u64, answer: Result<Box<ReleaseView>, Refusal>) {
    let Some(Popup::Release { subject, stage, .. }) = &model.popup else {
        return late(model, answer);
    };
    let awaited = match stage.as_ref() {
        ReleaseStage::Inspecting { id: own, .. } | ReleaseStage::Waiting { id: own, .. } => {
            *own == id
        }
        ReleaseStage::Prompt(_) | ReleaseStage::Refused(_) | ReleaseStage::Unknown(_) => false,
    };
    if !awaited {
        return late(model, answer);
    }
    let subject = subject.clone();
    match answer {
        Ok(view) if view.released => {
            model.popup = None;
            model.flash(format!("released {subject}"));
        }
        Ok(view) => show(model, subject, ReleaseStage::Prompt(view)),
        Err(refusal) => show(model, subject, ReleaseStage::Refused(refusal)),
    }
}

fn late(model: &mut Model, answer: Result<Box<ReleaseView>, Refusal>) {
    match answer {
        Ok(view) if view.released => model.flash(format!("released {}", view.subject)),
        Ok(_) => {}
        Err(refusal) if super::plan::is_in_doubt(&refusal) => model.flash(refusal.message),
        Err(refusal) => model.flash(format!("not released: {}", refusal.message)),
    }
}

/// Handles a key in the popup.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    let Some(Popup::Release { subject, stage, .. }) = &model.popup else { return Vec::new() };
    let subject = subject.clone();

    match (stage.as_ref(), intent) {
        (_, Intent::Response(Response::Back))
        | (
            ReleaseStage::Refused(_) | ReleaseStage::Unknown(_),
            Intent::Response(Response::Accept),
        ) => {
            model.popup = None;
        }
        (ReleaseStage::Inspecting { .. } | ReleaseStage::Waiting { .. }, _) => {}
        (_, Intent::Response(Response::Replan)) => return inspect(model, subject),
        (_, Intent::Response(response)) if response.confirms() => return confirm(model, subject),
        (_, _) => scroll(model, intent),
    }
    Vec::new()
}

fn confirm(model: &mut Model, subject: String) -> Vec<Cmd> {
    if !may_edit(model) {
        return Vec::new();
    }
    let id = model.take_id();
    let Some(Popup::Release { stage, .. }) = &model.popup else { return Vec::new() };
    let Some(confirmed) = stage.confirm(id) else { return Vec::new() };

    show(model, subject, ReleaseStage::Waiting { id, since: model.now });
    vec![Cmd::Release(confirmed)]
}

/// Marks a request in flight as unknown after the connection is lost.
pub(crate) fn interrupt(model: &mut Model, why: &str) {
    let Some(Popup::Release { stage, .. }) = &mut model.popup else { return };
    match stage.as_ref() {
        ReleaseStage::Inspecting { .. } | ReleaseStage::Waiting { .. } => {
            **stage = ReleaseStage::Unknown(why.to_owned());
        }
        ReleaseStage::Prompt(_) | ReleaseStage::Refused(_) | ReleaseStage::Unknown(_) => {}
    }
}
