//! The open operations popup. Choosing a recovery action leads to a plan to confirm.

use driver_protocol::{Edit, RecoveryOperationView, Refusal};
use tui_kit::keymap::{Intent, Response};
use tui_model::{
    message::Cmd,
    model::{
        Model,
        popup::{Operations, Popup},
    },
};

use super::plan::{self, may_edit};
use crate::update::input::scroll::moved;

/// The number of entries that Page Up and Page Down move by.
const PAGE: usize = 8;

/// Opens the popup and requests the open operations.
pub(crate) fn begin(model: &mut Model) -> Vec<Cmd> {
    if !may_edit(model) {
        return Vec::new();
    }
    let id = model.take_id();
    model.popup = Some(Popup::Operations(Box::new(Operations::Requested { id })));
    vec![Cmd::Operations { id }]
}

/// Handles the driver's reply.
pub(crate) fn reply(
    model: &mut Model,
    id: u64,
    answer: Result<Vec<RecoveryOperationView>, Refusal>,
) {
    let Some(Popup::Operations(operations)) = &mut model.popup else { return };
    if !matches!(operations.as_ref(), Operations::Requested { id: own } if *own == id) {
        return;
    }
    **operations = match answer {
        Ok(list) => Operations::Choice { list, at: 0 },
        Err(refusal) => Operations::Refused(refusal),
    };
}

/// Handles a key.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    let Some(Popup::Operations(operations)) = &mut model.popup else { return Vec::new() };
    let actions = operations.actions();
    match (operations.as_mut(), intent) {
        (Operations::Choice { at, .. }, Intent::Move(by)) => {
            *at = moved(by, *at, PAGE, actions.len());
        }
        (Operations::Choice { at, .. }, Intent::Response(Response::Accept)) => {
            let Some((operation, verb)) = actions.get(*at).copied() else {
                model.popup = None;
                return Vec::new();
            };
            if may_edit(model) {
                return plan::request_for(model, Edit::Recover { operation, verb });
            }
        }
        (_, Intent::Response(Response::Back | Response::Accept)) => model.popup = None,
        (_, _) => {}
    }
    Vec::new()
}

/// Closes the popup if the connection was lost before the reply.
pub(crate) fn interrupt(model: &mut Model) {
    if let Some(Popup::Operations(operations)) = &model.popup
        && matches!(operations.as_ref(), Operations::Requested { .. })
    {
        model.popup = None;
    }
}
