//! The release popup: inspect a held subject, then confirm by typing its name.

use driver_protocol::{Refusal, ReleaseView};
use tui_kit::{
    keymap::{Intent, Response, Typing},
    style::layout::Tier,
};
use tui_model::{
    message::{Cmd, Moment},
    model::{
        Model,
        popup::Popup,
        release::{ReleasePrompt, ReleaseStage},
    },
};

use super::plan::may_edit;
use crate::update::input::scroll::scroll;

const SUBJECT_LEN_MAX: usize = 80;

/// Starts releasing the selected hold.
pub(crate) fn begin(model: &mut Model) -> Vec<Cmd> {
    let view = model.shown.as_deref();
    let subject =
        view.and_then(|view| view.holds.get(model.holds.at())).map(|it| it.subject.clone());
    let Some(subject) = subject else {
        model.flash("there are no holds");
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
        Ok(view) => {
            show(model, subject, ReleaseStage::Prompt(Box::new(ReleasePrompt::new(*view))));
        }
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

/// Handles a key while the release awaits confirmation.
pub(crate) fn prompted(model: &mut Model, intent: Intent, at: Moment) -> Vec<Cmd> {
    let hidden = model.layout().tier == Tier::TooSmall;
    let Some(Popup::Release { subject, stage, .. }) = &mut model.popup else { return Vec::new() };
    let ReleaseStage::Prompt(prompt) = stage.as_mut() else { return Vec::new() };
    let subject = subject.clone();
    // Ignore keys pressed while the prompt was not visible, except for cancelling.
    if (hidden || !prompt.was_visible(at)) && intent != Intent::Response(Response::Back) {
        return Vec::new();
    }
    match intent {
        Intent::Response(Response::Back) => model.popup = None,
        Intent::Response(Response::Replan) => return inspect(model, subject),
        Intent::Response(Response::Accept) => return confirm(model, at),
        Intent::Text(Typing::Char(c)) if prompt.typed.len() < SUBJECT_LEN_MAX => {
            prompt.typed.push(c);
        }
        Intent::Text(Typing::Erase) => drop(prompt.typed.pop()),
        Intent::Text(Typing::Clear) => prompt.typed.clear(),
        Intent::Move(_) => scroll(model, intent),
        Intent::Response(Response::Apply | Response::Yes | Response::Switch)
        | Intent::Text(_)
        | Intent::View(_)
        | Intent::Edit(_)
        | Intent::App(_) => {}
    }
    Vec::new()
}

fn confirm(model: &mut Model, at: Moment) -> Vec<Cmd> {
    if !may_edit(model) {
        return Vec::new();
    }
    let id = model.take_id();
    let Some(Popup::Release { subject, stage, .. }) = &model.popup else { return Vec::new() };
    let ReleaseStage::Prompt(prompt) = stage.as_ref() else { return Vec::new() };
    let subject = subject.clone();
    let Some(confirmed) = prompt.confirm(id, at) else {
        model.flash(format!("type {subject} to confirm"));
        return Vec::new();
    };
    show(model, subject, ReleaseStage::Waiting { id, since: model.now });
    vec![Cmd::Release(confirmed)]
}

/// Handles a key while a request is in flight or its result is shown.
pub(crate) fn answered(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    let Some(Popup::Release { subject, stage, .. }) = &model.popup else { return Vec::new() };
    let finished = matches!(stage.as_ref(), ReleaseStage::Refused(_) | ReleaseStage::Unknown(_));
    let subject = subject.clone();
    match intent {
        Intent::Response(Response::Back) => model.popup = None,
        Intent::Response(Response::Accept) if finished => model.popup = None,
        Intent::Response(Response::Replan) if finished => return inspect(model, subject),
        Intent::Move(_) => scroll(model, intent),
        Intent::Response(_)
        | Intent::Text(_)
        | Intent::View(_)
        | Intent::Edit(_)
        | Intent::App(_) => {}
    }
    Vec::new()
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
