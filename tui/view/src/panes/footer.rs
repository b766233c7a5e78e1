//! The footer: a line for text input, a plan or a message, and a line of key hints.

use ratatui::{buffer::Buffer, layout::Rect};
use tui_kit::{
    keymap,
    keymap::Context,
    style::{
        layout::{Below, Tab},
        palette::Role,
        text,
    },
};
use tui_model::{
    completion::candidates,
    model::{Link, Model, draft::bounded, popup::Entry},
};

use crate::{
    draft,
    paint::{Line, Theme, lines},
    table,
};

pub(crate) fn draw(model: &Model, buf: &mut Buffer, area: Rect) {
    let width = usize::from(area.width);
    let flash = model.flash.as_ref().map(|flash| Line::of(Role::Draft, format!(" {}", flash.text)));

    let shown = if model.popup.is_some() {
        // A popup lists its own keys, and may cover the first line.
        [Line::default(), flash.unwrap_or_default()]
    } else if let Some(entry) = &model.entry {
        let hints = labelled(model, Context::Entry, &[("Enter", "accept"), ("Esc", "cancel")]);
        [typed(model, entry), flash.unwrap_or_else(|| keys(hints, width))]
    } else if model.draft.is_empty() {
        let message = flash.or_else(|| remark(model)).unwrap_or_default();
        [message, keys(labelled(model, model.pane_context(), &hints(model)), width)]
    } else {
        // Enter applies this plan, so no message may hide it.
        let (plan, enter) = draft::summary(model);
        let mut hints = labelled(model, Context::Prompt, &[("Enter", enter)]);
        hints.extend(labelled(
            model,
            Context::Nodes,
            &[("Esc", "cancels"), ("p", "shows it in full")],
        ));
        hints.retain(|(_, hint)| !hint.is_empty());
        [plan, flash.unwrap_or_else(|| keys(hints, width))]
    };
    lines(buf, Theme::of(model), area, &shown);
}

fn typed(model: &Model, entry: &Entry) -> Line {
    let (field, problem) = match entry {
        Entry::Command { text } => return command(model, text),
        Entry::Filter { text, .. } => {
            (format!("/{text}"), model.filter.problem().map(str::to_owned))
        }
        Entry::Search { text, .. } => {
            let is_invalid =
                model.logs.pattern().is_none() && !["", "re:"].contains(&text.as_str());
            let problem = is_invalid.then(|| "not a valid regular expression".to_owned());
            (format!("search: {text}"), problem)
        }
        Entry::Count { group, text } => {
            let problem = text.parse().ok().and_then(|count| bounded(count).err());
            (format!("scale {group} to: {text}"), problem)
        }
    };
    let line = Line::of(Role::Strong, format!(" {field}_  "));
    match (problem, entry, model.shown.as_deref()) {
        (Some(problem), ..) => line.and(Role::Bad, problem),
        (None, Entry::Filter { .. }, Some(view)) => {
            line.and(Role::Faint, format!("{}/{}", model.rows.matching(), view.nodes.len()))
        }
        (None, ..) => line,
    }
}

/// The most important of the things that stay true until the user acts.
fn remark(model: &Model) -> Option<Line> {
    let remarks = [
        perf,
        lost,
        kept_edit,
        file_problem,
        selection,
        first_detail,
        unsupervised,
        pending_edits,
        differences,
    ];
    remarks.into_iter().find_map(|remark| remark(model))
}

fn lost(model: &Model) -> Option<Line> {
    let Link::Lost(lost) = &model.link else { return None };
    Some(Line::of(Role::Bad, format!(" {}", lost.why)))
}

/// Says how the nodes are sorted and filtered, if they are.
fn selection(model: &Model) -> Option<Line> {
    let view = model.shown.as_deref().filter(|_| model.tab == Tab::Nodes)?;
    let mut parts = Vec::new();
    if model.problems {
        parts.push("problems".to_owned());
    }
    if !model.filter.is_empty() {
        parts.push(format!("filter:{}", model.filter.as_str()));
    }
    if !parts.is_empty() {
        parts.push(format!("{}/{}", model.rows.matching(), view.nodes.len()));
    }
    if !model.order.is_grouped() {
        parts.push(model.order.title());
    }
    (!parts.is_empty()).then(|| Line::of(Role::Draft, format!(" {}", parts.join("  "))))
}

/// The first detail of a row that has its logs below it.
fn first_detail(model: &Model) -> Option<Line> {
    let item = model.selected_item().filter(|_| model.below() == Below::Logs)?;
    let (role, text) = table::details(model, item).into_iter().next()?;
    Some(Line::of(role, format!(" {text}")))
}

fn kept_edit(model: &Model) -> Option<Line> {
    model.file_diff.as_ref()?;
    let key = model.options.keys.label_of_tool("E");
    let text = format!(" Your edit is not applied. {key} continues it; :edit fresh starts over.");
    Some(Line::of(Role::Draft, text))
}

/// The command line and its completions.
fn command(model: &Model, text: &str) -> Line {
    let line = Line::of(Role::Strong, format!(" :{text}_  "));
    let names = candidates(model, text);
    let takes = names.first().filter(|_| names.len() == 1).and_then(|name| keymap::named(name));
    let takes = takes.map(|command| command.takes).filter(|takes| !takes.is_empty());
    let all = names.iter().map(|name| name.rsplit(' ').next().unwrap_or(name));
    let line = line.and(Role::Faint, all.collect::<Vec<_>>().join(" "));
    line.and(Role::Faint, takes.map(|takes| format!(" {takes}")).unwrap_or_default())
}

/// The frame statistics.
fn perf(model: &Model) -> Option<Line> {
    let perf = model.perf?;
    let text = format!(
        " frame {}.{:03} ms  {} bytes  {} passes skipped  queued: {} keys, {} replies",
        perf.micros / 1_000,
        perf.micros % 1_000,
        perf.bytes,
        model.skipped,
        perf.keys,
        perf.replies
    );
    Some(Line::of(Role::Faint, text))
}

fn file_problem(model: &Model) -> Option<Line> {
    let file = model.shown.as_deref()?.file.as_ref()?;
    let problem = model.options.place.text(file.problem.as_ref()?);
    Some(Line::of(Role::Bad, format!(" {}: {problem}", model.options.place.file_name(&file.path))))
}

/// Says how to start a driver, if the run has none.
fn unsupervised(model: &Model) -> Option<Line> {
    if !model.is_unsupervised() {
        return None;
    }

    let plan = model.keys("p");
    let load = model.options.keys.label_of_tool("D");
    let text = match (model.has_nodes(), model.options.read_only) {
        (true, true) => " No driver runs, so a node that fails is not replaced.".to_owned(),
        (true, false) => {
            format!(
                " No driver runs. {plan} shows the plan to supervise the run, {load} that of the file."
            )
        }
        (false, true) => " Nothing is running.".to_owned(),
        (false, false) => {
            format!(" Nothing is running. {load} shows the plan to start it.")
        }
    };
    Some(Line::of(Role::Draft, text))
}

fn pending_edits(model: &Model) -> Option<Line> {
    let pending = &model.facts.edits;
    let edited = pending.edited.iter().map(|edit| (&edit.group, edit.summary()));
    let undeployed = pending.undeployed.iter().map(|edit| (&edit.group, edit.summary()));
    let edits: Vec<_> =
        edited.chain(undeployed).map(|(group, summary)| format!("{group} ({summary})")).collect();
    if edits.is_empty() {
        return None;
    }
    let mut line = Line::of(Role::Draft, " edits not running yet");
    if !model.options.read_only {
        line = line.and(Role::Strong, format!(", {} loads", model.options.keys.label_of_tool("D")));
    }
    Some(line.and(Role::Plain, format!(": {}", edits.join(", "))))
}

fn differences(model: &Model) -> Option<Line> {
    let file = model.shown.as_deref()?.file.as_ref()?;
    let counted = file.differs.iter().map(|(group, ..)| group);
    let revised = file.revised.iter().map(|(group, ..)| group);
    let mut groups: Vec<_> = counted.chain(revised.clone()).collect();
    groups.sort_unstable();
    groups.dedup();

    let group = *groups.first()?;
    let in_file = file.differs.iter().find(|(name, ..)| name == group).map(|(_, count, _)| count);
    let what = match (in_file, revised.clone().any(|name| name == group)) {
        (Some(count), false) => format!("count differs from the file, which has {count}"),
        (Some(_), true) => "count and settings differ from the file".to_owned(),
        (None, _) => "settings differ from the file".to_owned(),
    };
    let more = match groups.len() - 1 {
        0 => String::new(),
        1 => "; 1 more group differs".to_owned(),
        more => format!("; {more} more groups differ"),
    };
    Some(Line::of(Role::Faint, format!(" {group}: {what}{more}")))
}

/// A default key, and what it does.
type Hint = (&'static str, &'static str);

/// The hints of the log pane, where several keys have their own meaning.
const LOG_HINTS: &[Hint] = &[
    ("Esc", "back"),
    ("/", "search"),
    ("f", "follow"),
    ("a", "all"),
    ("w", "wrap"),
    ("F", "full"),
    ("P", "previous"),
    ("T", "times"),
    ("d", "json"),
    ("J K", "node"),
    ("c", "copy"),
    ("e", "export"),
];
const SEARCH_HINTS: &[Hint] = &[
    ("n N", "older, newer"),
    ("x", "only matches"),
    ("Esc", "clear"),
    ("f", "follow"),
    ("w", "wrap"),
];

const PAUSE_HINTS: &[Hint] = &[("[ ]", "step"), ("space", "resume")];

/// The hints of a tab: those that change something, and those that only show something.
const fn tab_hints(tab: Tab) -> (&'static [Hint], &'static [Hint]) {
    const DETAILS: Hint = ("Enter", "details");
    const LOGS: Hint = ("L", "logs");

    match tab {
        Tab::Nodes => (
            &[("+ -", "scale"), ("r", "restart"), ("B", "roll back")],
            &[DETAILS, LOGS, ("space", "pause"), ("/", "filter")],
        ),
        Tab::Services => {
            (&[("+ -", "scale"), ("B", "roll back"), ("r", "restart")], &[("Enter", "access log")])
        }
        Tab::Hosts => (&[("d", "drain"), ("u", "uncordon")], &[DETAILS]),
        Tab::Volumes => (&[("b", "back up")], &[DETAILS]),
        Tab::Jobs => (&[("r", "run now"), ("X", "stop")], &[DETAILS, LOGS]),
        Tab::Releases => (&[("Enter", "roll back to it")], &[]),
        Tab::Events => (&[], &[("Enter", "its pass"), LOGS, ("w", "wrap"), ("f", "follow")]),
        Tab::Problems => (&[], &[DETAILS, LOGS, ("c", "copy")]),
    }
}

/// The hints for the open tab or the logs, the most useful first.
fn hints(model: &Model) -> Vec<Hint> {
    let keys = &model.options.keys;
    let is_connected = !matches!(model.link, Link::Lost(_));
    let may_change = is_connected && !model.options.read_only && model.past.is_none();
    let (changes, views) = tab_hints(model.tab);

    let mut hints = Vec::new();
    if model.logs.focused {
        hints.extend(if model.logs.search().is_empty() { LOG_HINTS } else { SEARCH_HINTS });
    } else {
        if model.paused {
            hints.extend(PAUSE_HINTS);
        }
        if may_change && model.selected_problem().is_some_and(|problem| problem.is_hold) {
            hints.extend([("r", "release"), ("v", "recover")]);
        }
        if may_change {
            hints.extend(changes);
        }
        hints.extend(views.iter().filter(|(key, _)| !(model.paused && *key == "space")));
    }

    if may_change && model.pane_context() == Context::Nodes {
        hints.extend(keys.has_file().then_some(("E", "edit")));
        hints.extend([("i", "attach"), ("!", "shell"), ("X", "stop"), ("A", "start")]);
    }
    hints.extend([("?", "help"), ("q", "quit")]);

    // A console without tools lacks some of these keys.
    if !keys.has_tools() {
        let is_unbound = |key| keys.intent(model.pane_context(), key).is_none();
        hints.retain(|(key, _)| !key.parse().is_ok_and(is_unbound));
    }
    hints
}

/// Replaces the default keys by those that are bound in `context`.
fn labelled(model: &Model, context: Context, hints: &[Hint]) -> Vec<(String, &'static str)> {
    hints.iter().map(|(key, hint)| (model.options.keys.label(context, key), *hint)).collect()
}

/// The line of key hints. Those that do not fit in `width` are left out, but help and quit stay.
fn keys(hints: Vec<(String, &str)>, width: usize) -> Line {
    let (last, mut first): (Vec<_>, Vec<_>) =
        hints.into_iter().partition(|(_, hint)| ["help", "quit"].contains(hint));

    let columns = |(key, hint): &(String, &str)| text::columns(key) + hint.len() + 3;
    while first.iter().chain(&last).map(columns).sum::<usize>() > width + 1 && first.pop().is_some()
    {
    }

    first.into_iter().chain(last).fold(Line::default(), |line, (key, hint)| {
        let gap = if line.0.is_empty() { " " } else { "  " };
        line.and(Role::Strong, format!("{gap}{key}")).and(Role::Plain, format!(" {hint}"))
    })
}
