//! The list of releases. Choosing one leads to the plan that goes back to it.

use driver_protocol::Edit;

use super::plan::{self, may_edit};
use crate::{
    keymap::{Intent, Response},
    message::Cmd,
    model::{Model, popup::Popup},
    update::input::scroll::moved,
    view,
};

/// Handles a key.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    let Some(Popup::Releases { chosen }) = model.popup else { return Vec::new() };
    let (releases, at) = (&model.facts.releases, model.facts.release_index(chosen));
    let number = |at: usize| releases.get(at).map(|release| release.number);
    match (intent, number(at)) {
        (Intent::Move(by), _) => {
            let chosen = number(moved(by, at, view::popup_size(model).1, releases.len()));
            model.popup = Some(Popup::Releases { chosen });
        }
        (Intent::Response(Response::Accept), to @ Some(_)) if may_edit(model) => {
            return plan::request_for(model, Edit::Restore { groups: Vec::new(), to });
        }
        (Intent::Response(Response::Back), _) => model.popup = None,
        (_, _) => {}
    }
    Vec::new()
}
