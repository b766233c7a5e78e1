//! The help popup, with a page of everyday keys and then all bindings, those of the open tab
//! first.

use tui_kit::{
    keymap::Scope,
    style::{palette::Role, text},
};
use tui_model::model::Model;

use super::{
    paint::Line,
    popup::{Content, keys},
};

pub(super) fn content(model: &Model) -> Content {
    let here = model.pane_context().scopes();
    let rest = Scope::ALL.iter().filter(|scope| !here.contains(scope));
    // The first page has the position of this line.
    let mut body = Vec::from_iter(model.options.keys.has_tools().then(Line::default));
    let mut before = "";
    for (index, scope) in here.iter().chain(rest).enumerate() {
        if index == here.len() {
            body.extend(legend());
        }
        let bound = model.options.keys.bindings(*scope, model.options.read_only);
        let mut shown = bound.filter(|bound| !bound.of.what.is_empty()).peekable();
        if shown.peek().is_none() {
            continue;
        }
        if scope.title() != before {
            before = scope.title();
            body.push(Line::of(Role::Strong, before));
        }
        for binding in shown {
            body.push(row(&binding.shown, binding.of.what));
        }
    }
    let focus = if model.logs.focused { "Logs" } else { model.tab.title() };
    Content {
        title: format!("Help: {focus}"),
        body,
        foot: keys(model, &[("?", "close"), ("j k", "scroll")]),
    }
}

/// The default keys of the first page, with their descriptions.
const LOOK: &[(&str, &str)] = &[
    ("j k", "select a row"),
    ("Enter", "show its details"),
    ("L", "go to its logs"),
    ("/", "filter the nodes, or search the logs"),
    ("Tab", "go to the next tab; or press its number, or click it"),
    ("space", "pause the view; [ and ] then move it by one pass"),
    ("Esc", "cancel, or go back"),
    ("q", "quit"),
];
const CHANGE: &[(&str, &str)] = &[
    ("+ -", "scale; then Enter applies it"),
    ("p", "show the plan in full"),
    ("r", "restart the selection, after a plan"),
    ("B", "roll back a deploy, after a plan"),
];

pub(super) fn first_page(model: &Model) -> Content {
    let changes = if model.options.read_only { &[] } else { CHANGE };
    let rows = changes.iter().chain(LOOK).map(|(usual, what)| {
        let key = model.keys(usual);
        Line::of(Role::Strong, text::cell(&key, 8)).and(Role::Plain, *what)
    });
    Content {
        title: "Help".to_owned(),
        body: rows.collect(),
        foot: keys(model, &[("?", "close"), ("j", "all keys, filters and the legend")]),
    }
}

const STATUSES: &[(&str, &str)] = &[
    ("Pending", "waiting for its machine or a dependency"),
    ("Starting", "the workload is starting"),
    ("Running", "running and ready"),
    ("NotReady", "running, but the readiness probe does not pass"),
    ("Completed", "the job exited successfully"),
    ("Stopped", "stopped on request"),
    ("Backoff", "failed, and will be retried automatically"),
    ("Failed", "failed, and is not retried"),
    ("Unreachable", "its host cannot be reached"),
    ("Held", "needs an operator; see the problems"),
    ("Terminating", "being stopped or deleted"),
];

const FILTERS: &[(&str, &str)] = &[
    ("TEXT re:REGEX", "search names, statuses, reasons and errors"),
    ("status:held", "by status; also group:web stage:leased hold:yes"),
    ("age>5m age<30s", "by time since the node started"),
    ("!TERM", "exclude matches"),
];

const STAGES: &[(&str, &str)] = &[
    ("new", "wanted, and has no machine yet"),
    ("leasing", "its machine, container or process slot was requested"),
    ("leased", "it has that"),
    ("located", "its address is known"),
    ("starting", "the workload is starting"),
    ("joined", "the workload has started"),
    ("running", "the workload is up"),
    ("stable", "it has stayed up, and no step is left"),
    ("failed", "the attempt has failed at the marked dot"),
    ("destroyed", "the attempt is gone"),
];

fn legend() -> impl Iterator<Item = Line> {
    let sections =
        [("Node status", STATUSES), ("Filters", FILTERS), ("Stages, one for each dot", STAGES)];
    sections.into_iter().flat_map(|(title, rows)| {
        let rows = rows.iter().map(|(label, description)| row(label, description));
        std::iter::once(Line::of(Role::Strong, title)).chain(rows)
    })
}

fn row(label: &str, description: &str) -> Line {
    Line::of(Role::Strong, format!("  {} ", text::cell(label, 14))).and(Role::Plain, description)
}
