//! Runs `:` commands.

use driver_protocol::Edit;
use reconciler_core::id::{GroupId, LogicalNodeId, PassNumber};
use tui_kit::{keymap::named, style::layout::Tab};
use tui_model::{
    message::Cmd,
    model::{
        Model, RowId, action,
        draft::bounded,
        external::{Program, Report},
        filter::Filter,
        sort::SortKey,
    },
};

use super::{
    change::{plan, plan::may_edit, release, tools},
    focus::{detail, filter_by, focus, resort},
    history,
    input::{browse, copy, logs},
};

/// The flag of `:restart` that stands for every group that is running.
const ALL: &str = "--all";

/// Runs a command line.
pub(super) fn run(model: &mut Model, text: &str) -> Vec<Cmd> {
    let (name, rest) = text.trim().split_once(' ').unwrap_or((text.trim(), ""));
    let rest = rest.trim();
    if name.is_empty() {
        return Vec::new();
    }
    let Some(command) = named(name) else {
        let help = model.keys("?");
        model.flash(format!("unknown command {name}; press {help} for help, or Tab to complete"));
        return Vec::new();
    };
    if let Some(report) = Report::of(command.name, rest).filter(|_| model.options.keys.has_tools())
    {
        model.program = Some(Program::Report(report));
        model.flash("loading...");
        return Vec::new();
    }
    let has_tools = model.options.keys.has_tools();
    if command.name == "info" || (command.name == "jobs" && !has_tools) {
        return in_shell(model, "status", "");
    }
    let is_unsupported = match command.name {
        "attach" | "logs" => !has_tools,
        "drain" | "uncordon" if !has_tools => {
            return in_shell(model, &format!("host {}", command.name), rest);
        }
        "history" => !has_tools || !rest.is_empty(),
        _ => false,
    };
    if command.in_shell || is_unsupported {
        return in_shell(model, command.name, rest);
    }
    if command.name == "trace" {
        model.program = Some(Program::Trace((!rest.is_empty()).then(|| rest.to_owned())));
        return Vec::new();
    }
    let Some(rest) = take_override(model, rest) else { return Vec::new() };
    match (rest.is_empty(), command.bare, command.takes) {
        (true, Some(intent), _) if model.logs.focused => return logs::act(model, intent),
        (true, Some(intent), _) => return browse::act(model, intent),
        (true, None, takes) => model.flash(format!("usage: {} {takes}", command.name)),
        (false, _, "") => model.flash(format!("{} takes no arguments", command.name)),
        (false, ..) => return run_with_args(model, command.name, rest),
    }
    Vec::new()
}

/// Keeps the reason after `--override-maintenance`, which is the rest of the line, and returns the
/// arguments before it. Returns `None` if the reason is missing.
fn take_override<'a>(model: &mut Model, words: &'a str) -> Option<&'a str> {
    model.override_reason = None;
    let Some((words, reason)) = words.split_once("--override-maintenance") else {
        return Some(words);
    };
    let reason = reason.trim_matches([' ', '=', '"', '\'']);
    if reason.is_empty() {
        model.flash("usage: COMMAND --override-maintenance REASON");
        return None;
    }
    model.override_reason = Some(reason.to_owned());
    Some(words.trim_end())
}

fn run_with_args(model: &mut Model, name: &str, rest: &str) -> Vec<Cmd> {
    match name {
        "scale" => scale(model, rest),
        "filter" => {
            let filter = Filter::new(rest);
            if let Some(problem) = filter.complaint() {
                model.flash(problem.to_owned());
                return Vec::new();
            }
            focus(model, Tab::Nodes);
            filter_by(model, filter);
        }
        "sort" => match SortKey::ALL.into_iter().find(|key| key.name() == rest) {
            Some(key) => {
                model.order.key = key;
                resort(model);
            }
            None => {
                model.flash(format!("usage: sort {}", SortKey::ALL.map(SortKey::name).join("|")));
            }
        },
        "pass" => match rest.parse() {
            Ok(pass) => {
                focus(model, Tab::Nodes);
                history::enter(model, PassNumber::new(pass));
            }
            Err(_) => model.flash("usage: pass N"),
        },
        "go" => go(model, rest),
        "logs" if rest == "--access" => {
            focus(model, Tab::Services);
            logs::open(model);
        }
        "logs" => {
            go(model, rest);
            if model.subject().is_some_and(|row| row.name() == rest || row.group().as_str() == rest)
            {
                model.logs.all = false;
                logs::open(model);
            }
        }
        "attach" => tools::launch(model, Program::Attach(rest.to_owned())),
        "shell" => tools::launch(model, Program::Shell(rest.to_owned())),
        "edit" if rest == "fresh" => tools::launch(model, Program::Editor { fresh: true }),
        "release" => return release::inspect(model, rest.to_owned()),
        "explain" => explain(model, rest),
        "restart" if rest.split(' ').any(|word| word == ALL) => return restart_all(model, rest),
        verb => return request(model, verb, rest),
    }
    Vec::new()
}

/// As on the command line, this leaves out jobs, which would run again, and stopped groups.
fn restart_all(model: &mut Model, rest: &str) -> Vec<Cmd> {
    let groups = model.live.iter().flat_map(|view| &view.groups);
    let serving = groups.filter(|group| group.completed.is_none() && group.off < group.want);
    let names: Vec<&str> = serving.map(|group| group.group.as_str()).collect();
    if names.is_empty() {
        model.flash("no group is running");
        return Vec::new();
    }

    let names = names.join(" ");
    request(model, "restart", &rest.replace(ALL, &names))
}

/// Requests a plan for a command such as `:stop web`.
pub(super) fn request(model: &mut Model, verb: &str, rest: &str) -> Vec<Cmd> {
    let Some(edit) = action::edit(verb, rest) else {
        let takes = named(verb).map_or("", |command| command.takes);
        model.flash(format!("usage: {verb} {takes}"));
        return Vec::new();
    };
    let is_updating = |name| model.live_group(name).is_some_and(|group| group.update.is_some());
    let edit = if let Edit::Restore { groups, to: None } = &edit
        && !groups.is_empty()
        && groups.iter().all(is_updating)
    {
        // As on the command line, an update in progress is reversed as an operation.
        Edit::Rollback { groups: groups.clone() }
    } else {
        edit
    };
    if matches!(edit, Edit::Restore { .. }) && !model.options.keys.has_tools() {
        return in_shell(model, verb, rest);
    }
    if may_edit(model) { plan::request_for(model, edit) } else { Vec::new() }
}

/// Copies and shows the command line of a CLI-only command.
fn in_shell(model: &mut Model, verb: &str, rest: &str) -> Vec<Cmd> {
    let mut words = format!("{verb} {rest}").trim_end().to_owned();
    if let ("logs", "", Some(RowId::Node(slot))) = (verb, rest, model.fleet.selected()) {
        words = format!("logs {slot}");
    }
    let line = model.options.place.command(&words);
    let cmds = copy::copied(model, Some(line.clone()));
    model.flash(format!("run in a shell (sent to clipboard): {line}"));
    cmds
}

fn scale(model: &mut Model, rest: &str) {
    let words = rest.split([' ', '=']).filter(|word| !word.is_empty()).collect::<Vec<_>>();
    let parsed = match words.as_slice() {
        [group, count] => group.parse::<GroupId>().ok().zip(count.parse::<u64>().ok()),
        _ => None,
    };
    let Some((group, want)) = parsed else { return model.flash("usage: scale GROUP N") };
    let Some(live) = model.live_group(&group).map(|view| view.want) else {
        return model.flash(format!("unknown group {group}"));
    };
    let want = match bounded(want) {
        Ok(want) => want,
        Err(error) => return model.flash(error),
    };
    if may_edit(model) {
        model.draft.set(&group, live, want);
    }
}

/// Opens the details of a node. For a group, only selects its heading.
fn explain(model: &mut Model, name: &str) {
    go(model, name);
    if let Some(RowId::Node(slot)) = model.fleet.selected().cloned()
        && slot.to_string() == name
    {
        detail(model, slot);
    }
}

/// Selects a node or group, resetting the filter and view if they hide it.
pub(super) fn go(model: &mut Model, name: &str) {
    let Some(view) = model.shown.clone() else { return };
    let slot = name.parse::<LogicalNodeId>().ok().filter(|slot| model.node(slot).is_some());
    let group = name.parse::<GroupId>().ok();
    let group = group.filter(|group| view.groups.iter().any(|it| it.group == *group));
    let row = match (slot, group) {
        (Some(slot), _) => RowId::Node(slot),
        (None, Some(group)) => RowId::Group(group),
        (None, None) => return model.flash(format!("unknown node or group {name}")),
    };
    if model.rows.find(&view, &row).is_none() {
        model.filter = Filter::default();
        model.problems = false;
        model.overview = false;
        model.folded.remove(row.group());
        if matches!(row, RowId::Group(_)) {
            model.order = tui_model::model::sort::Order::default();
        }
        model.rebuild_rows();
    }
    model.fleet.pick(row);
    focus(model, Tab::Nodes);
}
