//! Handles the keys of the log pane. The keys for searching, following and wrapping apply to
//! the logs while they have focus.

use tui_kit::{
    keymap::{Intent, Log, Move, Response, View},
    style::layout::{Below, Tab},
};
use tui_model::{
    message::Cmd,
    model::{Model, logs::buffer::Line, popup::Entry},
};

use super::{browse, copy, scroll::moved};
use crate::update::{
    command::go,
    focus::{focus, leave_logs},
};

/// Performs the action of a key while the logs have focus.
pub(crate) fn act(model: &mut Model, intent: Intent) -> Vec<Cmd> {
    match intent {
        Intent::Move(by) => scroll(model, by),
        Intent::Response(Response::Back) if !model.logs.search().is_empty() => {
            model.logs.set_search("");
            model.logs.only_matches = false;
        }
        Intent::Response(Response::Back) | Intent::View(View::NextTab | View::PreviousTab) => {
            leave_logs(model);
        }
        Intent::View(View::Open) => perform(model, Log::FullScreen),
        Intent::View(View::Filter) => {
            let before = model.logs.search().to_owned();
            model.open_entry(Entry::Search { text: String::new(), before });
        }
        Intent::View(View::NextMatch) => seek(model, true),
        Intent::View(View::PreviousMatch) => seek(model, false),
        Intent::View(View::Problems) if has_search(model) => model.logs.only_matches ^= true,
        Intent::View(View::Problems) => {}
        Intent::View(View::Follow | View::Pause) if model.paused => {
            return browse::act(model, Intent::View(View::Pause));
        }
        Intent::View(View::Follow | View::Pause) if model.logs.is_following() => {
            model.logs.stop_following();
        }
        Intent::View(View::Follow | View::Pause) => model.logs.follow(),
        Intent::View(View::Wrap) => (model.logs.wraps, model.logs.left) = (!model.logs.wraps, 0),
        Intent::View(View::Copy) => return copy_visible(model),
        Intent::View(View::Save) => return save(model),
        Intent::View(_)
        | Intent::Edit(_)
        | Intent::Response(_)
        | Intent::Text(_)
        | Intent::App(_) => return browse::act(model, intent),
    }
    Vec::new()
}

/// Performs an action that also gives the logs focus.
pub(crate) fn perform(model: &mut Model, action: Log) {
    if action == Log::Focus && model.logs.focused {
        return leave_logs(model);
    }
    let was_hidden = !model.shows_logs();
    // A pane that is on screen needs no focus to change its subject.
    if action != Log::All || was_hidden {
        open(model);
    }
    model.logs.all &= !matches!(action, Log::Below | Log::Above);
    let position = model.position();
    let step = (model.log_size().0 / 2).max(1);
    let logs = &mut model.logs;
    match action {
        Log::Focus => {}
        Log::FullScreen => logs.full_screen ^= true,
        Log::Previous => logs.show_attempt(!logs.previous),
        Log::Times => logs.times = Some(!logs.shows_times()),
        Log::All => logs.all = was_hidden || !logs.all,
        Log::Json => logs.raw ^= true,
        Log::Left => logs.left = logs.left.saturating_sub(step),
        Log::Right if logs.wraps => {}
        Log::Right => logs.left = logs.left.saturating_add(step),
        Log::Below => model.move_cursor(Some(moved(Move::Down, position.at, 1, position.len))),
        Log::Above => model.move_cursor(Some(moved(Move::Up, position.at, 1, position.len))),
    }
}

/// Gives the logs focus. From an event or a problem, it first selects the node concerned.
pub(crate) fn open(model: &mut Model) {
    if model.tab != Tab::Nodes && model.below() != Below::Logs {
        if let Some(subject) = model.subject() {
            go(model, &subject.name());
        }
        focus(model, Tab::Nodes);
    }
    model.logs.focused = true;
    model.sync_cursors();
    model.sync_logs();
}

fn scroll(model: &mut Model, by: Move) {
    let size = model.log_size();
    let rows = match by {
        Move::First => return model.logs.scroll_to_top(size),
        Move::Last => return model.logs.follow(),
        Move::Up | Move::Down => 1,
        Move::HalfUp | Move::HalfDown => size.1.div_ceil(2),
        Move::PageUp | Move::PageDown => size.1,
    };
    if matches!(by, Move::Up | Move::HalfUp | Move::PageUp) {
        return model.logs.scroll_up(rows, size);
    }
    let lost = model.logs.scroll_down(rows, size);
    if lost > 0 {
        model.flash(format!("skipped {lost} lines that arrived meanwhile"));
    }
}

/// True if there is a valid search. Otherwise says so in the footer.
fn has_search(model: &mut Model) -> bool {
    if model.logs.pattern().is_none() {
        let key = model.keys("/");
        model.flash(format!("no valid search is set; press {key} to enter one"));
    }
    model.logs.pattern().is_some()
}

/// Scrolls to the next older or newer match.
pub(super) fn seek(model: &mut Model, older: bool) {
    let size = model.log_size();
    if has_search(model) && !model.logs.seek(older, size) {
        let direction = if older { "older" } else { "newer" };
        model.flash(format!("no {direction} match for {}", model.logs.search()));
    }
}

/// A line as it is shown, without colours. With `raw`, JSON stays as it was written.
fn plain(model: &Model, line: &Line, raw: bool) -> String {
    let has_time = if raw { model.logs.times == Some(true) } else { model.logs.shows_times() };
    let time = line.time(raw).filter(|_| has_time).map(|at| model.zone().of_day(at) + " ");
    let name = line.slot.as_ref().filter(|_| model.logs.name_width() > 0);
    let name = name.map(|slot| format!("{slot} | ")).unwrap_or_default();
    format!("{}{name}{}\n", time.unwrap_or_default(), line.shown(raw).text())
}

fn copy_visible(model: &mut Model) -> Vec<Cmd> {
    let mut rows = model.logs.visible(model.log_size());
    rows.dedup_by_key(|row| row.position.0);
    let text: String = rows.iter().map(|row| plain(model, row.line, model.logs.raw)).collect();
    copy::copied(model, Some(text).filter(|text| !text.is_empty()))
}

fn save(model: &mut Model) -> Vec<Cmd> {
    let text: String = model.logs.lines(0, usize::MAX).map(|it| plain(model, it.1, true)).collect();
    let Some(subject) = model.logs.subject.as_ref().filter(|_| !text.is_empty()) else {
        model.flash("there are no lines to export");
        return Vec::new();
    };
    let name = subject.names().pop().unwrap_or_else(|| "all".to_owned());
    vec![Cmd::Save { stem: format!("levelhead-{name}"), parts: vec![("log", text)] }]
}
