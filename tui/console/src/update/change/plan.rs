//! Requests a plan, confirms it, and shows the result: in the footer for a count, or else in a popup.

use driver_protocol::{Edit, Plan, Refusal, RefusalKind};
use reconciler_core::id::Generation;
use tui_kit::keymap::{Intent, Response, Typing, View};
use tui_model::{
    message::Cmd,
    model::{
        Model, action,
        confirm::{Confirmation, Prompt},
        external::{Program, is_deploy},
        popup::{Pending, PlanStage, Popup},
    },
};

use crate::update::input::{copy, scroll::scroll};

const NAME_LEN_MAX: usize = 63;

/// Opens the plan of the draft.
pub(crate) fn request(model: &mut Model) -> Vec<Cmd> {
    let edit = model.draft.edit();
    request_for(model, edit)
}

/// Opens the plan of `edit`.
pub(crate) fn request_for(model: &mut Model, edit: Edit) -> Vec<Cmd> {
    model.popup = Some(Popup::Plan { top: 0 });
    vec![ask(model, edit)]
}

fn ask(model: &mut Model, edit: Edit) -> Cmd {
    let id = model.take_id();
    let request = Cmd::Plan { id, edit: action::released(&edit) };
    model.plan = Some(PlanStage::Requested { id, since: model.now });
    model.last_edit = Some(edit);
    request
}

/// Returns a request if the footer lacks the plan of the draft. At most one is in flight, so that a
/// key which is held down does not flood the driver.
pub(crate) fn due(model: &mut Model) -> Option<Cmd> {
    let is_in_flight =
        matches!(model.plan, Some(PlanStage::Requested { .. } | PlanStage::Waiting { .. }));
    if is_in_flight || is_open(model) || model.draft_plan().is_some() {
        return None;
    }

    // The same counts, edited again later, need a new plan.
    model.plan = None;
    if model.draft.is_empty() || !model.is_connected() {
        return None;
    }
    Some(ask(model, model.draft.edit()))
}

pub(crate) const fn is_open(model: &Model) -> bool {
    matches!(model.popup, Some(Popup::Plan { .. }))
}

/// Handles the reply to a plan request. Replies to superseded requests are ignored.
pub(crate) fn planned(model: &mut Model, id: u64, answer: Result<Box<Plan>, Refusal>) {
    if !matches!(model.plan, Some(PlanStage::Requested { id: own, .. }) if own == id) {
        return;
    }
    let plan = match answer {
        Ok(plan) => plan,
        Err(refusal) => {
            model.plan = Some(PlanStage::Refused(refusal));
            return;
        }
    };
    let (Some(edit), Some(live)) = (model.last_edit.clone(), &model.live) else {
        return close(model);
    };

    let mut prompt = Prompt::new(plan, edit, &live.run);
    // Even an empty plan starts a driver.
    if prompt.plan.empty && model.is_unsupervised() && model.has_nodes() {
        prompt.confirmation = Confirmation::Enter;
    }
    prompt.override_reason.clone_from(&model.override_reason);
    model.plan = Some(PlanStage::Prompt(Box::new(prompt)));
}

/// Handles the reply to an apply request.
pub(crate) fn applied(model: &mut Model, id: u64, answer: Result<Generation, Refusal>) {
    let Some(at) = model.pending.iter().position(|pending| pending.id == id) else { return };
    let pending = model.pending.remove(at);
    let is_awaited = matches!(
        model.plan,
        Some(PlanStage::Waiting { id: own, .. } | PlanStage::Unknown { id: own, .. }) if own == id
    );

    let Err(refusal) = answer else {
        model.draft.applied(&pending.edit);
        if matches!(pending.edit, Edit::File { .. }) && !is_deploy(&pending.edit) {
            model.file_diff = None;
        }
        if is_awaited {
            close(model);
        }
        return model.flash("the driver has accepted the change");
    };

    let is_shown = is_awaited && (is_open(model) || model.draft_plan().is_some());
    if !is_shown {
        let outcome = if is_in_doubt(&refusal) { "" } else { "not applied: " };
        model.flash(format!("{outcome}{}", refusal.message));
    }
    if is_awaited {
        model.plan = Some(PlanStage::Refused(refusal));
    }
}

/// True if the driver may have stored the change. The message then says what is known.
pub(super) const fn is_in_doubt(refusal: &Refusal) -> bool {
    matches!(refusal.kind, RefusalKind::Unavailable | RefusalKind::Busy)
}

/// Handles Enter while the footer shows the draft.
pub(crate) fn accept_draft(model: &mut Model) -> Vec<Cmd> {
    if !may_edit(model) {
        return Vec::new();
    }

    match model.draft_plan() {
        None | Some(PlanStage::Requested { .. } | PlanStage::Waiting { .. }) => {}
        Some(PlanStage::Prompt(prompt)) if !model.is_stale(prompt) => {
            if model.fits_footer(prompt) {
                return confirm(model);
            }
            model.popup = Some(Popup::Plan { top: 0 });
        }
        // Without a plan, another is due.
        Some(PlanStage::Prompt(_) | PlanStage::Refused(_) | PlanStage::Unknown { .. }) => {
            model.plan = None;
        }
    }
    Vec::new()
}

/// Drops the edited counts. This does not cancel an apply that was sent.
pub(crate) fn discard_draft(model: &mut Model) {
    model.draft.clear();
    model.override_reason = None;
    warn_if_sent(model);
}

fn warn_if_sent(model: &mut Model) {
    if matches!(model.plan, Some(PlanStage::Waiting { .. })) {
        model.flash("still applying; the result will appear here");
    }
}

/// Handles a key in the popup.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    match (&mut model.plan, intent) {
        (_, Intent::Move(_)) => scroll(model, intent),
        (Some(PlanStage::Waiting { .. }), Intent::Response(Response::Back)) => {
            model.popup = None;
            warn_if_sent(model);
        }
        (
            Some(PlanStage::Prompt(_) | PlanStage::Requested { .. }),
            Intent::Response(Response::Back),
        ) => {
            if model.draft_plan().is_some() {
                discard_draft(model);
            }
            close(model);
        }
        (_, Intent::Response(Response::Back))
        | (
            Some(PlanStage::Refused(_) | PlanStage::Unknown { .. }),
            Intent::Response(Response::Accept),
        ) => close(model),
        (
            Some(PlanStage::Prompt(_) | PlanStage::Refused(_)),
            Intent::Response(Response::Replan),
        ) => {
            return replan(model);
        }
        (Some(PlanStage::Prompt(_)), Intent::Response(response)) if response.confirms() => {
            return confirm(model);
        }
        (Some(PlanStage::Prompt(prompt)), Intent::View(View::Copy)) => {
            let hash = prompt.plan.hash.to_string();
            return copy::copied(model, Some(hash));
        }
        (Some(PlanStage::Prompt(prompt)), Intent::Text(typing)) => match typing {
            Typing::Char(c) if prompt.typed.len() < NAME_LEN_MAX => prompt.typed.push(c),
            Typing::Erase => drop(prompt.typed.pop()),
            Typing::Clear => prompt.typed.clear(),
            Typing::Char(_) | Typing::Complete => {}
        },
        (_, _) => {}
    }
    Vec::new()
}

fn confirm(model: &mut Model) -> Vec<Cmd> {
    if !may_edit(model) {
        return Vec::new();
    }
    let id = model.take_id();
    let Some(PlanStage::Prompt(prompt)) = &model.plan else { return Vec::new() };
    if model.is_stale(prompt) {
        model.flash("the run has changed since this plan was made; plan again");
        return Vec::new();
    }

    let Some(confirmed) = prompt.confirm(id) else {
        if let Confirmation::Name(name) = &prompt.confirmation {
            model.flash(format!("type {name} to confirm"));
        } else {
            close(model);
        }
        return Vec::new();
    };

    model.pending.push(Pending { id, edit: prompt.edit().clone() });
    model.plan = Some(PlanStage::Waiting { id, since: model.now });
    vec![Cmd::Apply(confirmed)]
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

fn close(model: &mut Model) {
    if is_open(model) {
        model.popup = None;
    }
    model.plan = None;
    model.override_reason = None;
}

/// Returns true if changes are allowed. Otherwise shows the reason in the footer.
pub(crate) fn may_edit(model: &mut Model) -> bool {
    if model.options.read_only {
        model.flash("this console is read-only; to make changes, drop --read-only, or add --write to --attach");
    } else if model.past.is_some() {
        let key = model.keys("Esc");
        model.flash(format!(
            "cannot make changes while viewing an earlier pass; press {key} to return"
        ));
    } else if !model.is_connected() {
        model.flash("not connected to the driver; changes are disabled");
    } else {
        return true;
    }
    false
}
