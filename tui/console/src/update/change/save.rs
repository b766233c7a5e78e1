//! Exports the current view: the whole snapshot as JSON, and the open tab as text.

use driver_protocol::{EventView, RunView};
use reconciler_core::time::Timestamp;
use tui_kit::style::{badge::Badge, layout::Tab, text};
use tui_model::{message::Cmd, model::Model};

/// Exports the displayed snapshot.
pub(crate) fn shown(model: &mut Model) -> Vec<Cmd> {
    // Of an earlier pass only the stages are known.
    let whole = if model.past.is_some() { &model.live } else { &model.shown };
    let Some(view) = whole.clone() else {
        model.flash("there is nothing to export yet");
        return Vec::new();
    };
    // Serialising a view cannot fail.
    let data = serde_json::to_string_pretty(view.as_ref()).unwrap_or_default();
    let stem = format!("levelhead-{}-pass{}", view.run, view.pass);
    vec![Cmd::Save { stem, parts: vec![("json", data), ("txt", lines(model, &view))] }]
}

/// Saves text that is too long for the clipboard.
pub(crate) fn text(model: &Model, text: String) -> Vec<Cmd> {
    let run = model.shown.as_deref().map(|view| view.run.to_string()).unwrap_or_default();
    vec![Cmd::Save { stem: format!("levelhead-{run}-copy"), parts: vec![("txt", text)] }]
}

/// Formats the events with their times in UTC, the problems, or in any other tab the nodes.
fn lines(model: &Model, view: &RunView) -> String {
    let mut lines = vec![format!("{} of {} ready, pass {}", view.ready, view.want, view.pass)];
    if model.tab == Tab::Events {
        for event in &view.events {
            let at = when(event.at);
            let EventView { pass, subject, kind, text, .. } = event;
            lines.push(format!("{at}  {pass}  {subject}  {kind}  {text}"));
        }
    } else if model.tab == Tab::Problems {
        for problem in &model.problem_list {
            let next = problem.next.as_ref().map(|next| model.options.place.command(next));
            let (subject, next) = (problem.item.name(), next.unwrap_or_default());
            lines.push(format!("{subject}  {}  {next}", problem.text));
        }
    } else {
        let now = model.shown_time();
        for node in &view.nodes {
            if model.filter.accepts(node, now.since(model.ages.start_of(node))) {
                let status = Badge::of(node).name;
                lines.push(format!(
                    "{}  {status}  {}  {}",
                    node.slot,
                    node.stage.word(),
                    node.reason
                ));
            }
        }
    }

    let clean = lines.iter().map(|line| text::clean(line, false) + "\n");
    clean.collect::<Vec<_>>().concat()
}

/// Formats a timestamp as RFC 3339 in UTC.
fn when(at: Timestamp) -> String {
    let millis = i64::try_from(at.as_millis()).unwrap_or(i64::MAX);
    jiff::Timestamp::from_millisecond(millis).unwrap_or(jiff::Timestamp::MAX).to_string()
}
