//! The plan popup: request a plan, confirm it, and show the result.

use driver_protocol::{Edit, Plan, Refusal, RefusalKind};
use reconciler_core::id::Generation;
use tui_kit::{
    keymap::{Intent, Response, Typing, View},
    style::layout::Tier,
};
use tui_model::{
    message::{Cmd, Moment},
    model::{
        Model, action,
        confirm::{Button, Confirmation, Confirmed, Press, Prompt, Rejection},
        external::{Program, is_deploy},
        popup::{Pending, PlanStage, Popup},
    },
};

use crate::update::input::{copy, scroll::scroll};

const NAME_LEN_MAX: usize = 63;

/// Requests a plan for the draft.
pub(crate) fn request(model: &mut Model) -> Vec<Cmd> {
    let edit = model.draft.edit();
    request_for(model, edit)
}

/// Requests a plan for `edit`.
pub(crate) fn request_for(model: &mut Model, edit: Edit) -> Vec<Cmd> {
    let id = model.take_id();
    model.last_edit = Some(edit.clone());
    let request = Cmd::Plan { id, edit: action::released(&edit) };
    show(model, PlanStage::Requested { id, edit, since: model.now });
    vec![request]
}

fn show(model: &mut Model, stage: PlanStage) {
    model.popup = Some(Popup::Plan { stage: Box::new(stage), top: 0 });
}

/// Handles the reply to a plan request. Replies to superseded requests are ignored.
pub(crate) fn planned(model: &mut Model, id: u64, answer: Result<Box<Plan>, Refusal>) {
    let Some(PlanStage::Requested { id: requested, edit, .. }) = model.plan_stage() else { return };
    if *requested != id {
        return;
    }
    let edit = edit.clone();
    let run = model.live.as_ref().map(|view| view.run.clone());
    match (answer, run) {
        (Ok(plan), Some(run)) => {
            if action::describe(&edit).is_none() {
                model.draft.seen(&plan);
            }
            let plan_is_empty = plan.empty;
            let mut prompt = Prompt::new(plan, edit, &run);
            // Even an empty plan starts a driver.
            if plan_is_empty && model.is_unsupervised() && model.has_nodes() {
                prompt.confirmation = Confirmation::Press;
            }
            prompt.override_reason.clone_from(&model.override_reason);
            show(model, PlanStage::Prompt(Box::new(prompt)));
        }
        (Ok(_), None) => model.popup = None,
        (Err(refusal), _) => show(model, refused(refusal)),
    }
}

/// Handles the reply to an apply request.
pub(crate) fn applied(model: &mut Model, id: u64, answer: Result<Generation, Refusal>) {
    let Some(at) = model.pending.iter().position(|pending| pending.id == id) else { return };
    let pending = model.pending.remove(at);
    if answer.is_ok() {
        model.draft.applied(&pending.edit);
        model.override_reason = None;
        if matches!(pending.edit, Edit::File { .. }) && !is_deploy(&pending.edit) {
            model.file_diff = None;
        }
    }
    let awaited = match model.plan_stage() {
        Some(PlanStage::Waiting { id: own, .. } | PlanStage::Unknown { id: own, .. }) => *own == id,
        Some(
            PlanStage::Requested { .. }
            | PlanStage::Prompt(_)
            | PlanStage::Stale(_)
            | PlanStage::Refused(_)
            | PlanStage::Failed(_),
        )
        | None => false,
    };
    match (answer, awaited) {
        (Ok(generation), true) => {
            model.popup = None;
            model.flash(format!("accepted as generation {generation}"));
        }
        (Err(refusal), true) => show(model, refused(refusal)),
        (Ok(generation), false) => model.flash(format!("applied: generation {generation}")),
        (Err(refusal), false) if is_in_doubt(&refusal) => model.flash(refusal.message),
        (Err(refusal), false) => model.flash(format!("not applied: {}", refusal.message)),
    }
}

/// True if the driver may have stored the change. The message then says what is known.
pub(super) const fn is_in_doubt(refusal: &Refusal) -> bool {
    matches!(refusal.kind, RefusalKind::Unavailable | RefusalKind::Busy)
}

fn refused(refusal: Refusal) -> PlanStage {
    match refusal.kind {
        RefusalKind::Stale => PlanStage::Stale(refusal),
        RefusalKind::Invalid | RefusalKind::Forbidden => PlanStage::Refused(refusal),
        RefusalKind::Journal | RefusalKind::Unavailable | RefusalKind::Busy => {
            PlanStage::Failed(refusal)
        }
    }
}

/// Handles a key while the plan awaits confirmation.
pub(crate) fn prompted(model: &mut Model, intent: Intent, at: Moment) -> Vec<Cmd> {
    let hidden = model.layout().tier == Tier::TooSmall;
    let Some(Popup::Plan { stage, .. }) = &mut model.popup else { return Vec::new() };
    let PlanStage::Prompt(prompt) = stage.as_mut() else { return Vec::new() };
    // Ignore keys pressed while the plan was not visible, except for cancelling.
    if (hidden || !prompt.was_visible(at)) && intent != Intent::Response(Response::Back) {
        return Vec::new();
    }
    match intent {
        Intent::Response(response) => return respond(model, response, at),
        Intent::Text(Typing::Char(c)) if prompt.typed.len() < NAME_LEN_MAX => prompt.typed.push(c),
        Intent::Text(Typing::Erase) => drop(prompt.typed.pop()),
        Intent::Text(Typing::Clear) => prompt.typed.clear(),
        Intent::View(View::Copy) => return copy::of_popup(model),
        Intent::Text(_) | Intent::View(_) | Intent::Edit(_) | Intent::App(_) => {}
        Intent::Move(_) => scroll(model, intent),
    }
    Vec::new()
}

fn respond(model: &mut Model, response: Response, at: Moment) -> Vec<Cmd> {
    let Some(Popup::Plan { stage, .. }) = &mut model.popup else { return Vec::new() };
    let PlanStage::Prompt(prompt) = stage.as_mut() else { return Vec::new() };
    let cancels = prompt.button == Button::Cancel && !prompt.wants_name();
    match response {
        Response::Back => close(model),
        Response::Replan => return replan(model),
        Response::Switch => prompt.button = prompt.button.other(),
        Response::Accept if cancels => close(model),
        Response::Accept => return confirm(model, Press::Enter, at),
        Response::Apply => return confirm(model, Press::Apply, at),
        Response::Yes => return confirm(model, Press::Yes, at),
    }
    Vec::new()
}

fn confirm(model: &mut Model, press: Press, at: Moment) -> Vec<Cmd> {
    if !may_edit(model) {
        return Vec::new();
    }
    let id = model.take_id();
    let live = model.live.clone();
    let Some(PlanStage::Prompt(prompt)) = model.plan_stage() else { return Vec::new() };
    let confirmation = prompt.confirmation.clone();
    match prompt.confirm(press, id, at, live.as_deref()) {
        Ok(confirmed) => send(model, confirmed),
        Err(Rejection::Early) => Vec::new(),
        Err(Rejection::Stale) => {
            model.flash("the run has changed since this plan was made; plan again");
            Vec::new()
        }
        Err(Rejection::Insufficient) => {
            let hint = demand(model, &confirmation);
            model.flash(hint);
            Vec::new()
        }
    }
}

fn demand(model: &Model, confirmation: &Confirmation) -> String {
    let key = |usual| model.options.keys.label(model.key_context(), usual);
    match confirmation {
        Confirmation::Nothing => "there is nothing to apply".to_owned(),
        Confirmation::Press => {
            format!("press {}, or {} and {}", key("a"), key("Tab"), key("Enter"))
        }
        Confirmation::Yes => format!("press {} to confirm", key("y")),
        Confirmation::Name(name) => format!("type {name} to confirm"),
    }
}

fn send(model: &mut Model, confirmed: Confirmed) -> Vec<Cmd> {
    model.pending.push(Pending { id: confirmed.id(), edit: confirmed.edit().clone().into() });
    show(model, PlanStage::Waiting { id: confirmed.id(), since: model.now });
    vec![Cmd::Apply(confirmed)]
}

/// Handles a key while a request is in flight or its result is shown.
pub(crate) fn answered(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    let (again, finished) = match model.plan_stage() {
        Some(PlanStage::Stale(_) | PlanStage::Refused(_) | PlanStage::Failed(_)) => (true, true),
        Some(PlanStage::Unknown { .. }) => (false, true),
        Some(PlanStage::Requested { .. } | PlanStage::Prompt(_) | PlanStage::Waiting { .. })
        | None => (false, false),
    };
    match intent {
        Intent::Response(Response::Back) => close(model),
        // Ignore Enter while waiting: it was typed ahead for the next screen.
        Intent::Response(Response::Accept) if finished => close(model),
        Intent::Response(Response::Replan) if again => return replan(model),
        Intent::Move(_) => scroll(model, intent),
        Intent::Response(_)
        | Intent::Text(_)
        | Intent::View(_)
        | Intent::Edit(_)
        | Intent::App(_) => {}
    }
    Vec::new()
}

fn replan(model: &mut Model) -> Vec<Cmd> {
    if !may_edit(model) {
        return Vec::new();
    }
    match model.last_edit.clone() {
        // The code or the latest release may have changed meanwhile.
        Some(edit) if is_deploy(&edit) => {
            model.popup = None;
            model.program = Some(Program::Ship);
            Vec::new()
        }
        // An edit from a command is planned again unchanged; otherwise the current draft is used.
        Some(edit) if action::describe(&edit).is_some() => request_for(model, edit),
        Some(_) | None => request(model),
    }
}

/// Closes the popup. This does not cancel an apply that was sent.
fn close(model: &mut Model) {
    let in_flight = matches!(model.plan_stage(), Some(PlanStage::Waiting { .. }));
    (model.popup, model.override_reason) = (None, None);
    if in_flight && model.is_connected() {
        model.flash("still applying; the result will appear here");
    }
}

/// Returns true if changes are allowed. Otherwise shows the reason in the footer.
pub(crate) fn may_edit(model: &mut Model) -> bool {
    if model.options.read_only {
        model.flash("this console is read-only; to make changes, drop --read-only, or add --write to --attach");
    } else if model.past.is_some() {
        let key = model.keys("Esc");
        model.flash(format!("cannot make changes while viewing history; press {key} to return"));
    } else if !model.is_connected() {
        model.flash("not connected to the driver; changes are disabled and the draft is kept");
    } else {
        return true;
    }
    false
}
