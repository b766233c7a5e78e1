//! Handles keys while the footer's text field has focus.

use tui_kit::keymap::{Intent, Response, Typing};
use tui_model::{
    completion,
    message::Cmd,
    model::{Model, draft::bounded, filter::Filter, popup::Entry},
};

use super::logs;
use crate::update::{change::plan::may_edit, command, focus::filter_by};

const FILTER_LEN_MAX: usize = 120;
/// Longer than any valid count, so that an oversized count is rejected instead of truncated.
const COUNT_LEN_MAX: usize = 10;

/// Performs the action of a key.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    let Some(entry) = model.entry.take() else { return Vec::new() };
    match (entry, intent) {
        (Entry::Command { text }, Intent::Text(Typing::Complete)) => {
            model.entry = Some(Entry::Command { text: completion::completed(model, &text) });
        }
        (Entry::Command { text }, Intent::Response(Response::Accept)) => {
            return command::run(model, &text);
        }
        // Backspace in an empty command line closes it, as in vi.
        (Entry::Command { text }, Intent::Text(Typing::Erase)) if text.is_empty() => {}
        (entry, Intent::Text(Typing::Char(c))) => model.entry = Some(typed(entry, c)),
        (entry, Intent::Text(Typing::Erase)) => model.entry = Some(edited(entry, shorten)),
        (entry, Intent::Text(Typing::Clear)) => model.entry = Some(edited(entry, String::clear)),
        (Entry::Filter { text, before }, Intent::Response(Response::Accept)) => {
            let filter = Filter::new(&text);
            if let Some(problem) = filter.complaint() {
                model.flash(problem.to_owned());
                model.entry = Some(Entry::Filter { text, before });
            }
            filter_by(model, filter);
        }
        (Entry::Filter { before, .. }, Intent::Response(Response::Back)) => {
            filter_by(model, Filter::new(&before));
        }
        (Entry::Search { text, .. }, Intent::Response(Response::Accept)) if text.is_empty() => {
            model.logs.set_search("");
        }
        (Entry::Search { .. }, Intent::Response(Response::Accept)) => logs::seek(model, true),
        (Entry::Search { before, .. }, Intent::Response(Response::Back)) => {
            model.logs.set_search(&before);
        }
        (Entry::Count { group, text }, Intent::Response(Response::Accept)) => {
            let live = model.live_group(&group).map(|view| view.want);
            match (text.parse::<u64>().map(bounded), live) {
                (Ok(_), None) => model.flash(format!("group {group} no longer exists")),
                // Keep the field open. The footer shows the error.
                (Ok(Err(_error)), Some(_)) => model.entry = Some(Entry::Count { group, text }),
                (Ok(Ok(want)), Some(live)) if may_edit(model) => {
                    model.draft.set(&group, live, want);
                }
                (Ok(Ok(_)), Some(_)) | (Err(_), _) => {}
            }
        }
        (Entry::Count { .. } | Entry::Command { .. }, Intent::Response(Response::Back)) => {}
        (entry, _) => model.entry = Some(entry),
    }
    if let Some(Entry::Filter { text, .. }) = &model.entry {
        let filter = Filter::new(text);
        filter_by(model, filter);
    }
    if let Some(Entry::Search { text, .. }) = &model.entry {
        model.logs.set_search(text);
    }
    Vec::new()
}

fn typed(mut entry: Entry, c: char) -> Entry {
    match &mut entry {
        Entry::Filter { text, .. } | Entry::Search { text, .. } | Entry::Command { text }
            if text.len() < FILTER_LEN_MAX && !c.is_control() =>
        {
            text.push(c);
        }
        Entry::Count { text, .. } if text.len() < COUNT_LEN_MAX && c.is_ascii_digit() => {
            text.push(c);
        }
        Entry::Filter { .. }
        | Entry::Search { .. }
        | Entry::Command { .. }
        | Entry::Count { .. } => {}
    }
    entry
}

fn shorten(text: &mut String) {
    text.pop();
}

fn edited(mut entry: Entry, edit: impl FnOnce(&mut String)) -> Entry {
    let (Entry::Filter { text, .. }
    | Entry::Search { text, .. }
    | Entry::Command { text }
    | Entry::Count { text, .. }) = &mut entry;
    edit(text);
    entry
}
