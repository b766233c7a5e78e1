//! The help popup, with a page of everyday keys and then all bindings, those of the focused pane
//! first.

use super::{
    paint::Line,
    popup::{Content, keys},
};
use crate::{
    keymap::{Context, Scope},
    model::Model,
    style::{layout::Pane, palette::Role, text},
};

pub(super) fn content(model: &Model, width: usize) -> Content {
    let here = model.pane_context().scopes();
    let rest = Scope::ALL.iter().filter(|scope| !here.contains(scope));
    let mut body = everyday(model, width);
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
        title: format!("Help: {}", if model.logs.focused { "Logs" } else { model.pane.title() }),
        body,
        foot: keys(
            model,
            &[("?", "close"), ("j k", "scroll for all keys, filters and the legend")],
        ),
    }
}

/// A heading with default keys and their descriptions.
type Section = (&'static str, &'static [(&'static str, &'static str)]);

const LOOK: Section = (
    "Look around",
    &[
        ("j k", "select a node or group"),
        ("Enter", "details"),
        ("/", "filter nodes"),
        ("x", "only problems"),
        ("1 2", "groups, fleet"),
        ("3 4 5", "passes, events, holds"),
        ("H O", "releases, jobs and outputs"),
        (":", "run a command"),
        ("q", "quit"),
    ],
);
const CHANGE: Section = (
    "Act (changes show a plan first)",
    &[
        ("r X A", "restart, stop, start"),
        ("D B", "load edits, roll back"),
        ("+ -", "scale the draft"),
        ("p", "plan and apply the draft"),
        ("E", "edit the file in $EDITOR"),
        ("i !", "attach, shell in the node"),
    ],
);
const LOGS: Section = (
    "Logs",
    &[
        ("L", "go to the logs, and back"),
        ("F", "full screen"),
        ("a", "all groups"),
        ("P", "previous attempts"),
    ],
);
const IN_LOGS: Section = (
    "In the logs",
    &[
        ("j k", "scroll; also PgUp, PgDn"),
        ("g G", "oldest line, newest line"),
        ("f", "pause or follow"),
        ("/", "search"),
        ("n N", "older, newer match"),
        ("x", "only matching lines"),
        ("w T", "wrap, timestamps"),
        ("d", "raw or formatted JSON"),
        ("< >", "scroll sideways"),
        ("J K", "next, previous node"),
        ("c e", "copy, export"),
    ],
);
const COLUMN_WIDTH: usize = 38;

/// The first page, which fits a screen of 80 by 24. It has two columns if there is room.
fn everyday(model: &Model, width: usize) -> Vec<Line> {
    let keys = &model.options.keys;
    let column = |context, sections: &[Section]| {
        let mut lines = Vec::new();
        for (title, rows) in sections {
            lines.push(Line::of(Role::Strong, text::cell(title, COLUMN_WIDTH)));
            lines.extend(rows.iter().map(|(usual, what)| {
                let key = format!("  {} ", text::cell(&keys.label(context, usual), 7));
                Line::of(Role::Strong, key).and(Role::Plain, text::cell(what, COLUMN_WIDTH - 10))
            }));
            lines.push(Line::of(Role::Plain, text::cell("", COLUMN_WIDTH)));
        }
        lines
    };
    if !keys.has_tools() {
        return Vec::new();
    }
    let left: &[Section] = if model.options.read_only { &[LOOK] } else { &[LOOK, CHANGE] };
    let mut lines = column(Context::Browse(Pane::Fleet), left);
    let right = column(Context::Logs, &[LOGS, IN_LOGS]);
    if width < 2 * COLUMN_WIDTH {
        return [lines, right].concat();
    }
    lines.resize(lines.len().max(right.len()), Line::of(Role::Plain, text::cell("", COLUMN_WIDTH)));
    lines.iter_mut().zip(right).for_each(|(line, more)| line.0.extend(more.0));
    lines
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
    ("Held", "needs an operator (see pane 5)"),
    ("Terminating", "being stopped or deleted"),
];

const FILTERS: &[(&str, &str)] = &[
    ("TEXT re:REGEX", "search names, statuses, reasons and errors"),
    ("status:held", "by status; also group:web stage:boot hold:yes"),
    ("age>5m age<30s", "by time since the node started"),
    ("!TERM", "exclude matches"),
];

const STAGES: &[(&str, &str)] = &[
    ("while moving", "five steps: new, lease, endpoint, bootstrap, handoff"),
    ("", "and one stage letter per pass, newest last:"),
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
