//! Handles keys while a table has focus, and the actions on its rows.

use driver_protocol::{Edit, HostAction};
use reconciler_core::id::ResourceName;
use tui_kit::{
    keymap::{Intent, Response, Verb, View},
    style::layout::Tab,
};
use tui_model::{
    message::Cmd,
    model::{Model, RowId, action, external::Program, popup::Popup, table::Item},
};

use super::{browse, logs};
use crate::update::{
    change::{plan, plan::may_edit},
    command,
};

/// Performs the action of a key.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    match (intent, model.selected_item().cloned()) {
        (Intent::View(View::Open) | Intent::Edit(Verb::Rollback), Some(Item::Release(number))) => {
            return request(model, Edit::Restore { groups: Vec::new(), to: Some(number) });
        }
        (Intent::Edit(Verb::Rollback), Some(item @ Item::Service { .. })) => {
            if let Some(RowId::Group(group)) = model.subject_of(&item) {
                return command::request(model, "rollback", group.as_str());
            }
        }
        (Intent::View(View::Open), Some(item)) => show(model, &item),
        (Intent::View(View::Open), None) => {}
        (Intent::Edit(Verb::Restart), Some(Item::Job(group))) => {
            return request(model, Edit::Run { groups: vec![group] });
        }
        (Intent::Edit(Verb::Restart), Some(Item::Backup(_))) => ask_to_back_up(model),
        (_, _) => return browse::act(model, intent),
    }
    Vec::new()
}

fn show(model: &mut Model, item: &Item) {
    if matches!(item, Item::Service { .. }) {
        return logs::open(model);
    }
    model.popup = Some(if matches!(item, Item::Job(group) if model.facts.is_job(group)) {
        Popup::Jobs { top: 0 }
    } else {
        Popup::Report { title: item.name(), lines: tui_view::details_text(model, item), top: 0 }
    });
}

fn request(model: &mut Model, edit: Edit) -> Vec<Cmd> {
    if may_edit(model) { plan::request_for(model, edit) } else { Vec::new() }
}

/// Requests the plan that applies `change` to the selected host.
pub(super) fn change_host(model: &mut Model, change: HostAction) -> Vec<Cmd> {
    if let Some(Item::Host(name)) = model.selected_item() {
        return request(model, action::hosts(change, vec![name.clone()]));
    }
    ask_for_row(model, Tab::Hosts);
    Vec::new()
}

pub(super) fn ask_to_back_up(model: &mut Model) {
    let Some(Item::Volume(volume) | Item::Backup(volume)) = model.selected_item().cloned() else {
        return ask_for_row(model, Tab::Volumes);
    };
    if may_edit(model) {
        model.popup = Some(Popup::BackUp(volume));
    }
}

fn ask_for_row(model: &mut Model, tab: Tab) {
    let key = model.options.keys.label_of_tool(tab.key());
    model.flash(format!("select a row of {} first; {key} opens that tab", tab.title()));
}

/// Handles a key in the prompt to back up `volume`.
pub(super) fn back_up(model: &mut Model, volume: ResourceName, intent: Intent) {
    let confirms = matches!(intent, Intent::Response(response) if response.confirms());
    if confirms || intent == Intent::Response(Response::Back) {
        model.popup = None;
    }
    if confirms && may_edit(model) {
        model.flash(format!("backing up {volume}..."));
        model.program = Some(Program::BackUp(volume));
    }
}
