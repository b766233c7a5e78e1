//! The footer: a line for text input or messages, and a line of key hints.

use ratatui::buffer::Buffer;
use tui_kit::{
    keymap,
    keymap::Context,
    style::{
        layout::{Layout, Table, Tier},
        palette::Role,
        text,
    },
};
use tui_model::{
    completion::candidates,
    model::{Model, draft::bounded, popup::Entry},
};

use crate::paint::{Line, Theme, lines};

/// Draws the footer. If it has only one line, a message replaces the key hints.
pub(crate) fn draw(model: &Model, buf: &mut Buffer, theme: Theme, layout: &Layout) {
    let mut message = message(model);
    // A lasting remark must not hide the keys.
    if layout.tier != Tier::Minimal {
        message = message
            .or_else(|| unsupervised(model))
            .or_else(|| pending_edits(model))
            .or_else(|| differences(model));
    }
    let keys = keys(model, usize::from(layout.footer.width));
    let shown = match (layout.tier, message) {
        (Tier::Minimal, Some(message)) => vec![message],
        (Tier::Minimal, None) => vec![keys],
        (Tier::Full | Tier::Compact | Tier::TooSmall, message) => {
            vec![message.unwrap_or_default(), keys]
        }
    };
    lines(buf, theme, layout.footer, &shown);
}

fn message(model: &Model) -> Option<Line> {
    // An open text field takes precedence over messages.
    match &model.entry {
        Some(Entry::Filter { text, .. }) => {
            let line = Line::of(Role::Strong, format!(" /{text}_"));
            let problem = model.filter.problem().map(|it| format!("  {it}")).unwrap_or_default();
            return Some(line.and(Role::Bad, problem));
        }
        Some(Entry::Search { text, .. }) => {
            let is_invalid =
                model.logs.pattern().is_none() && !["", "re:"].contains(&text.as_str());
            let problem = if is_invalid { "  not a valid regular expression" } else { "" };
            return Some(
                Line::of(Role::Strong, format!(" search: {text}_")).and(Role::Bad, problem),
            );
        }
        Some(Entry::Command { text }) => return Some(command(model, text)),
        Some(Entry::Count { group, text }) => {
            let line = Line::of(Role::Strong, format!(" scale {group} to: {text}_"));
            let error = text.parse().ok().and_then(|count| bounded(count).err());
            let problem = error.map(|it| format!("  {it}")).unwrap_or_default();
            return Some(line.and(Role::Bad, problem));
        }
        None => {}
    }
    let flash = model.flash.as_ref();
    let flash_line = flash.map(|flash| Line::of(Role::Draft, format!(" {}", flash.text)));
    flash_line
        .or_else(|| perf(model))
        .or_else(|| draft(model))
        .or_else(|| kept_edit(model))
        .or_else(|| file_problem(model))
}

fn kept_edit(model: &Model) -> Option<Line> {
    model.file_diff.as_ref().filter(|_| model.popup.is_none())?;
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

fn draft(model: &Model) -> Option<Line> {
    if model.draft.is_empty() {
        return None;
    }
    let mut parts = Vec::new();
    for (group, entry) in model.draft.iter() {
        let live = model.live_group(group).map_or(entry.base, |view| view.want);
        let (base, want) = (entry.base, entry.want);
        parts.push(if live == base {
            format!("{group} {base}->{want}")
        } else {
            format!("{group} conflict {base}->{want} (now {live})")
        });
    }
    let key = model.keys("p");
    let advice = if model.popup.is_none() {
        format!(" Press {key} to preview and apply.")
    } else {
        String::new()
    };
    let text = format!(" draft: {}.{advice}", parts.join(", "));
    Some(Line::of(Role::Draft, text))
}

fn file_problem(model: &Model) -> Option<Line> {
    let file = model.shown.as_deref()?.file.as_ref()?;
    let problem = model.options.place.text(file.problem.as_ref()?);
    Some(Line::of(Role::Bad, format!(" {}: {problem}", file.path)))
}

/// Says how to start a driver, if the run has none.
fn unsupervised(model: &Model) -> Option<Line> {
    if !model.is_unsupervised() || model.popup.is_some() {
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
            format!(" Nothing is running. {load} or `levelhead up` shows the plan to start it.")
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
    let counts = file
        .differs
        .iter()
        .map(|(group, in_file, live)| (group, format!("count {in_file}"), live.to_string()));
    let revisions = file
        .revised
        .iter()
        .map(|(group, in_file, live)| (group, format!("revision {in_file}"), live.clone()));
    let mut differ = counts.chain(revisions);
    let (group, in_file, live) = differ.next()?;
    let more = match differ.count() {
        0 => String::new(),
        1 => "; 1 more group differs".to_owned(),
        more => format!("; {more} more groups differ"),
    };
    let name = file.path.rsplit('/').next().unwrap_or_default();
    let text = format!(" {group}: {in_file} in {name}, {live} live{more}");
    Some(Line::of(Role::Faint, text))
}

/// The hints of the log pane, where several keys have their own meaning.
const LOG_HINTS: &[(&str, &str)] = &[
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
    ("?", "help"),
    ("q", "quit"),
];
const SEARCH_HINTS: &[(&str, &str)] = &[
    ("n N", "older, newer"),
    ("x", "only matches"),
    ("Esc", "clear"),
    ("f", "follow"),
    ("w", "wrap"),
    ("?", "help"),
    ("q", "quit"),
];

type Hints = &'static [(&'static str, &'static str)];

/// The hints of a table: those that change something, and those that only show something.
const fn table_hints(table: Table) -> (Hints, Hints) {
    match table {
        Table::Services => (&[("B", "roll back"), ("r", "restart")], &[("Enter", "access log")]),
        Table::Hosts => (&[("d", "drain"), ("u", "uncordon")], &[("Enter", "details")]),
        Table::Volumes => (&[("b", "back up")], &[("Enter", "details")]),
        Table::Jobs => (&[("r", "run now"), ("X", "stop")], &[("Enter", "details"), ("L", "logs")]),
        Table::Releases => (&[("Enter", "roll back to it")], &[]),
        Table::Problems => (&[], &[("Enter", "details"), ("L", "logs")]),
    }
}

const IN_EVERY_TABLE: Hints =
    &[("Esc", "back"), ("Tab", "next table"), ("j k", "move"), ("?", "help")];

/// The keys and their hints in the current context, the most useful first.
fn hints(model: &Model) -> Vec<(String, &'static str)> {
    let (keys, context) = (&model.options.keys, model.key_context());
    if context == Context::Logs {
        let hints = if model.logs.search().is_empty() { LOG_HINTS } else { SEARCH_HINTS };
        return hints.iter().map(|(key, hint)| (keys.label(context, key), *hint)).collect();
    }
    let read_only = model.options.read_only || model.past.is_some();
    if let (Context::Table, Some(table)) = (context, model.table) {
        let (changes, views) = table_hints(table);
        let all = changes.iter().filter(|_| !read_only).chain(views).chain(IN_EVERY_TABLE);
        return all.map(|(key, hint)| (keys.label(context, key), *hint)).collect();
    }
    let bindings = context.scopes().iter().flat_map(|scope| keys.bindings(*scope, read_only));
    let hinted = bindings.filter(|bound| keys.offers(bound));
    let mut hints: Vec<_> = hinted.map(|bound| (bound.shown.clone(), bound.of.hint)).collect();
    // Editing a count is the console's first job, so those keys fit at every size.
    hints.sort_by_key(|(_, hint)| {
        !matches!(context, Context::Browse(_))
            || !["scale", "plan", "release", "recover"].contains(hint)
    });
    hints
}

/// The line of key hints. Those that do not fit in `width` are left out, but help and quit stay.
fn keys(model: &Model, width: usize) -> Line {
    let is_pane =
        matches!(model.key_context(), Context::Browse(_) | Context::Logs | Context::Table);
    let (last, mut first): (Vec<_>, Vec<_>) =
        hints(model).into_iter().partition(|(_, hint)| is_pane && ["help", "quit"].contains(hint));
    let columns = |(key, hint): &(String, &str)| text::columns(key) + hint.len() + 3;
    while first.iter().chain(&last).map(columns).sum::<usize>() > width + 1 && first.pop().is_some()
    {
    }
    first.into_iter().chain(last).fold(Line::default(), |line, (key, hint)| {
        let gap = if line.0.is_empty() { " " } else { "  " };
        line.and(Role::Strong, format!("{gap}{key}")).and(Role::Plain, format!(" {hint}"))
    })
}
