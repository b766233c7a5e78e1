//! Handles keys while a table has focus, and the actions on its rows.

use driver_protocol::{Edit, HostAction};
use reconciler_core::id::ResourceName;
use tui_kit::{
    keymap::{Intent, Response, Verb, View},
    style::layout::Table,
};
use tui_model::{
    message::Cmd,
    model::{Model, RowId, action, cursor::Cursor, external::Program, popup::Popup, table::Item},
};

use super::{browse, copy, logs, scroll::moved};
use crate::update::{
    change::{plan, plan::may_edit},
    command,
    focus::focus,
    history,
};

pub(crate) fn open(model: &mut Model, table: Table) {
    if !model.options.keys.has_tools() {
        return model.flash("this console has no tables; `levelhead status` shows the same");
    }
    // A table shows the present.
    if model.past.is_some() {
        history::leave(model);
    }
    if model.table != Some(table) {
        model.table_cursor = Cursor::default();
    }
    model.table = Some(table);
    model.logs.all = false;
    model.logs.focused = false;
    model.logs.full_screen = false;
    model.sync_cursors();
}

/// Performs the action of a key.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    let Some(table) = model.table else { return browse::act(model, intent) };
    match (intent, model.selected_item().cloned()) {
        (Intent::Move(by), _) => {
            let (at, len) = model.focus_position();
            model.move_focus(moved(by, at, model.layout().table_height().max(1), len));
        }
        (Intent::Response(Response::Back) | Intent::View(View::Quit), _) => {
            focus(model, model.pane);
        }
        (Intent::View(View::NextPane), _) => open(model, table.step(1)),
        (Intent::View(View::PreviousPane), _) => open(model, table.step(Table::ALL.len() - 1)),
        (Intent::View(View::Copy), item) => {
            return copy::copied(model, item.as_ref().map(Item::name));
        }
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
        (Intent::View(View::Backward | View::Forward), _) => {
            focus(model, model.pane);
            return browse::act(model, intent);
        }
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
    ask_for_row(model, Table::Hosts);
    Vec::new()
}

pub(super) fn ask_to_back_up(model: &mut Model) {
    let Some(Item::Volume(volume) | Item::Backup(volume)) = model.selected_item().cloned() else {
        return ask_for_row(model, Table::Volumes);
    };
    if may_edit(model) {
        model.popup = Some(Popup::BackUp(volume));
    }
}

fn ask_for_row(model: &mut Model, table: Table) {
    let key = model.options.keys.label_of_tool(table.key());
    model.flash(format!("select a row of {} first; {key} opens that table", table.title()));
}

/// Handles a key in the prompt to back up `volume`.
pub(super) fn back_up(model: &mut Model, volume: ResourceName, intent: Intent) {
    if matches!(intent, Intent::Response(Response::Yes | Response::Back)) {
        model.popup = None;
    }
    if intent == Intent::Response(Response::Yes) && may_edit(model) {
        model.flash(format!("backing up {volume}..."));
        model.program = Some(Program::BackUp(volume));
    }
}
