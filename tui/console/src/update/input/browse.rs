//! Handles keys that work in every tab.

use driver_protocol::{Edit, HostAction};
use reconciler_core::{id::GroupId, limits::GROUP_COUNT_MAX};
use tui_kit::{
    keymap::{Intent, Response, Verb, View},
    style::layout::Tab,
};
use tui_model::{
    message::{Cmd, Perf},
    model::{
        Model, RowId,
        external::Program,
        filter::Filter,
        popup::{Entry, Popup},
        rows::Row,
    },
};

use super::{copy, logs, scroll::moved, table};
use crate::update::{
    change::{plan, plan::may_edit, recover, release, save, tools, write_back},
    command,
    focus::{detail, focus, resort},
    history, popup,
};

/// Performs the action of a key.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    match intent {
        Intent::Move(by) => {
            let position = model.position();
            let page = model.layout().page.max(1);
            model.move_cursor(Some(moved(by, position.at, page, position.len)));
        }
        Intent::View(action) => return change_view(model, action),
        Intent::Edit(Verb::Preview) => return preview(model),
        Intent::Edit(Verb::Release) => return release::begin(model),
        Intent::Edit(Verb::Recover) => return recover::begin(model),
        Intent::Edit(Verb::WriteBack) => write_back::begin(model),
        Intent::Edit(Verb::Down) if may_edit(model) => {
            return plan::request_for(model, Edit::Down);
        }
        Intent::Edit(Verb::Restart) => {
            return tools::plan_for_selection(model, |subjects| Edit::Restart { subjects });
        }
        Intent::Edit(Verb::Stop) => {
            return tools::plan_for_selection(model, |subjects| Edit::Stop { subjects });
        }
        Intent::Edit(Verb::Start) => {
            return tools::plan_for_selection(model, |subjects| Edit::Start { subjects });
        }
        Intent::Edit(Verb::Rollback) => return command::request(model, "rollback", ""),
        Intent::Edit(Verb::Drain) => return table::change_host(model, HostAction::Drain),
        Intent::Edit(Verb::Uncordon) => return table::change_host(model, HostAction::Uncordon),
        Intent::Edit(Verb::BackUp) => table::ask_to_back_up(model),
        Intent::Edit(Verb::Shell) => tools::launch_for_selection(model, Program::Shell),
        Intent::Edit(Verb::Attach) => tools::launch_for_selection(model, Program::Attach),
        Intent::Edit(Verb::Load) => tools::launch(model, Program::FindEdits),
        Intent::Edit(Verb::File) => tools::launch(model, Program::Editor { fresh: false }),
        Intent::Edit(verb) => edit(model, verb),
        Intent::Response(Response::Back) => back(model),
        Intent::Response(
            Response::Apply
            | Response::Yes
            | Response::Accept
            | Response::Switch
            | Response::Replan,
        )
        | Intent::Text(_)
        | Intent::App(_) => {}
    }
    Vec::new()
}

fn change_view(model: &mut Model, action: View) -> Vec<Cmd> {
    match action {
        View::Tab(tab) | View::Alias(_, tab) => focus(model, tab),
        View::NextTab => turn_tab(model, 1),
        View::PreviousTab => turn_tab(model, -1),
        View::Open => open(model),
        View::Filter => type_filter(model),
        View::Command => model.open_entry(Entry::Command { text: String::new() }),
        View::Copy => return copy::selected(model),
        View::Backward => step(model, history::Direction::Backward),
        View::Forward => step(model, history::Direction::Forward),
        View::Reconnect => {
            model.flash("reconnecting to the driver");
            return vec![Cmd::Reconnect];
        }
        View::Save => return save::shown(model),
        View::Follow => follow(model),
        View::NextMatch => select_match(model, 1),
        View::PreviousMatch => select_match(model, -1),
        View::Wrap => {
            model.wraps = !model.wraps;
            focus(model, Tab::Events);
        }
        View::Zone => {
            model.utc = !model.utc;
            model.flash(format!("showing times in {}", model.zone().name()));
        }
        View::Mouse => toggle_mouse(model),
        View::Sort => {
            model.order.key = model.order.key.next();
            resort(model);
        }
        View::Reverse => {
            model.order.reversed = !model.order.reversed;
            resort(model);
        }
        View::Overview => toggle_overview(model),
        View::Problems => {
            model.problems = !model.problems;
            focus(model, Tab::Nodes);
            model.rebuild_rows();
        }
        View::Pause if model.paused => history::resume(model),
        View::Pause => history::pause(model),
        // Applies only to the detail popup.
        View::Raw => {}
        View::Perf => model.perf = if model.perf.is_some() { None } else { Some(Perf::default()) },
        View::Log(action) => logs::perform(model, action),
        View::Help => model.popup = Some(Popup::Help { top: 0 }),
        View::Quit => return popup::quit(model),
    }
    Vec::new()
}

fn turn_tab(model: &mut Model, by: isize) {
    let tabs = Tab::all(model.options.keys.has_tools());
    let here = tabs.iter().position(|tab| *tab == model.tab).unwrap_or(0);
    let next = (here + tabs.len()).saturating_add_signed(by) % tabs.len();
    focus(model, tabs.get(next).copied().unwrap_or(Tab::Nodes));
}

fn step(model: &mut Model, direction: history::Direction) {
    // The other tabs show only the present.
    if model.tab != Tab::Events && model.tab != Tab::Nodes {
        focus(model, Tab::Nodes);
    }
    history::step(model, direction);
}

fn toggle_overview(model: &mut Model) {
    // The overview has no rows for nodes.
    if let Some(row) = model.fleet.selected() {
        model.fleet.pick(RowId::Group(row.group().clone()));
    }
    model.overview = !model.overview;
    model.rebuild_rows();
    focus(model, Tab::Nodes);
}

fn toggle_mouse(model: &mut Model) {
    model.mouse = !model.mouse;
    model.flash(if model.mouse { "mouse on; Shift-drag selects text" } else { "mouse off" });
}

/// Toggles between following the newest event and keeping the current selection.
fn follow(model: &mut Model) {
    if model.tab != Tab::Events {
        model.flash("follow works only for the logs and the events");
    } else if !model.events.is_following() {
        model.move_cursor(Some(0));
    } else if let Some(seq) = model.selected_event().map(|event| event.seq) {
        model.events.pick(seq);
    }
}

/// Selects the next matching node. `step` is 1 or -1.
fn select_match(model: &mut Model, step: isize) {
    if model.filter.is_empty() && !model.problems {
        let key = model.keys("/");
        return model.flash(format!("no filter is set; press {key} to enter one"));
    }
    focus(model, Tab::Nodes);
    let mut at = model.fleet.at();
    while let Some(next) = at.checked_add_signed(step).filter(|next| *next < model.rows.len()) {
        at = next;
        if let [Row::Node(_)] = model.rows.window(at, 1) {
            return model.move_cursor(Some(at));
        }
    }
    model.flash("no more matches");
}

fn open(model: &mut Model) {
    if model.tab == Tab::Events {
        model.popup = model.selected_event().map(|event| Popup::Pass { pass: event.pass, top: 0 });
        return;
    }

    match model.subject() {
        Some(RowId::Group(_)) if model.overview => {
            model.overview = false;
            model.rebuild_rows();
        }
        Some(RowId::Group(group)) => fold(model, group),
        Some(RowId::Node(slot)) => detail(model, slot),
        None => {}
    }
}

fn fold(model: &mut Model, group: GroupId) {
    if !model.folded.remove(&group) {
        model.folded.insert(group);
    }
    model.rebuild_rows();
}

fn back(model: &mut Model) {
    if model.paused {
        return history::resume(model);
    }
    if model.tab != Tab::Nodes {
        return focus(model, Tab::Nodes);
    }
    if model.filter.is_empty() && !model.problems {
        return;
    }
    model.filter = Filter::default();
    model.problems = false;
    model.rebuild_rows();
}

fn type_filter(model: &mut Model) {
    focus(model, Tab::Nodes);
    let text = model.filter.as_str().to_owned();
    model.open_entry(Entry::Filter { before: text.clone(), text });
}

fn edit(model: &mut Model, verb: Verb) {
    if !may_edit(model) {
        return;
    }
    // A message would hide the keys of the plan.
    model.flash = None;

    match verb {
        Verb::Undo => undo(model),
        Verb::Discard => plan::discard_draft(model),
        Verb::Adjust(by) => {
            if let Some((group, live)) = chosen(model) {
                model.draft.adjust(&group, live, by);
                if by > 0 && model.draft.get(&group) == Some(GROUP_COUNT_MAX) {
                    model.flash(format!("a group can have at most {GROUP_COUNT_MAX} nodes"));
                }
            }
        }
        Verb::Count => {
            if let Some((group, _)) = chosen(model) {
                model.open_entry(Entry::Count { group, text: String::new() });
            }
        }
        Verb::Preview
        | Verb::Release
        | Verb::Recover
        | Verb::WriteBack
        | Verb::Down
        | Verb::Restart
        | Verb::Stop
        | Verb::Start
        | Verb::Rollback
        | Verb::Drain
        | Verb::Uncordon
        | Verb::BackUp
        | Verb::Shell
        | Verb::Attach
        | Verb::Load
        | Verb::File => {}
    }
}

/// The selected group and its live count. Shows a message if no group is selected.
fn chosen(model: &mut Model) -> Option<(GroupId, u32)> {
    let group = model.subject().map(|row| row.group().clone());
    let live = group.as_ref().and_then(|group| model.live_group(group)).map(|view| view.want);
    let both = group.zip(live);
    if both.is_none() {
        let key = model.keys("1");
        model.flash(format!("this row has no group; {key} lists the groups"));
    }
    both
}

/// The restored edit may match the live count by now, or its group may be gone.
fn undo(model: &mut Model) {
    if !model.draft.undo() {
        model.flash("nothing to undo");
    }
    if let Some(live) = model.live.clone() {
        model.draft.follow(&live);
    }
}

fn preview(model: &mut Model) -> Vec<Cmd> {
    if may_edit(model) { plan::request(model) } else { Vec::new() }
}
