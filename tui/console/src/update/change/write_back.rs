//! The prompt that writes the live counts to the cluster file.

use std::collections::BTreeMap;

use driver_protocol::Refusal;
use reconciler_core::{id::GroupId, tree::CollectTree as _};
use tui_kit::keymap::{Intent, Response};
use tui_model::{
    message::Cmd,
    model::{Model, popup::Popup},
};

use super::plan::may_edit;

/// Opens the prompt if the file's counts differ from the live ones.
pub(crate) fn begin(model: &mut Model) {
    if !may_edit(model) {
        return;
    }
    let file = model.live.as_deref().and_then(|live| live.file.as_ref());
    match file {
        _ if model.options.place.is_converted() => {
            model.flash("counts need a cluster file; `levelhead init --project` writes one");
        }
        None => model.flash("the driver is not watching a cluster file"),
        Some(file) if file.differs.is_empty() => {
            model.flash("the cluster file already has the live counts");
        }
        Some(_) => model.popup = Some(Popup::WriteBack),
    }
}

/// Handles a key.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    match intent {
        Intent::Response(Response::Back) => model.popup = None,
        Intent::Response(response) if response.confirms() => {
            model.popup = None;
            if may_edit(model) {
                return send(model);
            }
        }
        Intent::Response(_)
        | Intent::Text(_)
        | Intent::View(_)
        | Intent::Edit(_)
        | Intent::Move(_)
        | Intent::App(_) => {}
    }
    Vec::new()
}

fn send(model: &mut Model) -> Vec<Cmd> {
    let file = model.live.as_deref().and_then(|live| live.file.as_ref());
    let differs = file.iter().flat_map(|file| &file.differs);
    let counts: BTreeMap<GroupId, u32> =
        differs.map(|(group, _, live)| (group.clone(), *live)).collect_tree();
    if counts.is_empty() {
        model.flash("the cluster file already has the live counts");
        return Vec::new();
    }
    vec![Cmd::WriteBack { id: model.take_id(), counts }]
}

/// Shows the result in the footer.
pub(crate) fn reply(model: &mut Model, answer: Result<String, Refusal>) {
    match answer {
        Ok(file) => model.flash(format!("saved the live counts to {file}")),
        Err(refusal) => model.flash(format!("cannot save the counts: {}", refusal.message)),
    }
}
