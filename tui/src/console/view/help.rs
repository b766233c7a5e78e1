//! The help popup, generated from the key bindings. Those of the focused pane come first.

use super::{
    content::{Content, keys},
    paint::Line,
};
use crate::console::{
    keymap::{Context, Scope},
    model::Model,
    style::{palette::Role, text},
};

pub(super) fn content(model: &Model) -> Content {
    let here = Context::Browse(model.pane).scopes();
    let rest = Scope::ALL.iter().filter(|scope| !here.contains(scope));
    let mut body = Vec::new();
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
    Content {
        title: format!("Help: {}", model.pane.title()),
        body,
        foot: keys(model, &[("?", "close"), ("j k", "scroll")]),
    }
}

const STATUSES: &[(&str, &str)] = &[
    ("Pending", "waiting for a lease or a dependency"),
    ("Starting", "the workload is starting"),
    ("Running", "running and ready"),
    ("NotReady", "running, but the readiness probe does not pass"),
    ("Completed", "the job exited successfully"),
    ("Stopped", "stopped on request"),
    ("Backoff", "failed, and will be retried automatically"),
    ("Held", "needs an operator (see pane 5)"),
    ("Terminating", "being stopped or deleted"),
];

const FILTERS: &[(&str, &str)] = &[
    ("TEXT re:REGEX", "search names, statuses, reasons and errors"),
    ("status:held", "by status; also group:web stage:boot hold:yes"),
    ("age>5m age<30s", "by time in the current stage"),
    ("!TERM", "exclude matches"),
];

const STAGES: &[(&str, &str)] = &[
    ("PROGRESS", "five steps: new, lease, endpoint, bootstrap, handoff"),
    ("HISTORY", "one stage letter per pass, newest last:"),
    ("", "N new  L lease  E endpoint  B starting  H running"),
    ("", "d stable  F failed  ? held  X deleting"),
    ("", ". absent; an unexpected transition is underlined"),
];

fn legend() -> impl Iterator<Item = Line> {
    let sections = [("Node status", STATUSES), ("Filters", FILTERS), ("Stages", STAGES)];
    sections.into_iter().flat_map(|(title, rows)| {
        let rows = rows.iter().map(|(label, description)| row(label, description));
        std::iter::once(Line::of(Role::Strong, title)).chain(rows)
    })
}

fn row(label: &str, description: &str) -> Line {
    Line::of(Role::Strong, format!("  {} ", text::cell(label, 14))).and(Role::Plain, description)
}
