//! The popup for one pass: its trigger, stage changes and events.

use driver_protocol::{EventView, RunView};
use reconciler_core::id::PassNumber;
use tui_kit::style::{palette::Role, stage, text};
use tui_model::model::{Model, history, history::StageChange};

use super::{
    paint::{Line, Theme},
    popup::{Content, keys},
};

/// The maximum number of stage changes listed.
const MOVES_MAX: usize = 200;

pub(super) fn content(model: &Model, pass: PassNumber, width: usize) -> Content {
    let foot = keys(model, &[("[ ]", "previous / next pass"), ("c", "copy"), ("Esc", "close")]);
    let title = format!("Pass {pass}");
    let live = model.live.as_deref();
    let found = live.and_then(|live| Some((live, history::age_of(live, pass)?)));
    let Some((view, age)) = found else {
        let body = vec![Line::of(Role::Faint, "this pass is no longer in the history")];
        return Content { title, body, foot };
    };
    let mut body = head(model, view, age);
    let moves = history::moves(view, age);
    body.push(Line::default());
    body.push(Line::of(Role::Strong, format!("Stage changes: {}", moves.len())));
    body.extend(moves.iter().take(MOVES_MAX).map(|change| moved(model, change)));
    let events: Vec<&EventView> = view.events.iter().filter(|event| event.pass == pass).collect();
    body.push(Line::default());
    body.push(Line::of(Role::Strong, format!("Events: {}", events.len())));
    let theme = Theme::of(model);
    for event in events.into_iter().rev() {
        let subject = if event.subject.is_empty() { "-" } else { &event.subject };
        let entry = format!("{subject} {}: {}", event.kind, event.text);
        let lines = text::wrap(&theme.clean(&entry), width.saturating_sub(2));
        body.extend(lines.into_iter().map(|line| Line::of(Role::Plain, format!("  {line}"))));
    }
    Content { title, body, foot }
}

fn head(model: &Model, view: &RunView, age: usize) -> Vec<Line> {
    let Some(pass) = history::pass_at(view, age) else { return Vec::new() };
    let zone = model.zone();
    let when = format!("{} {}, trigger: {}", zone.of_day(pass.at), zone.name(), pass.trigger);
    let micros = pass.micros;
    let counts = format!(
        "{} observations, {} transitions, {} effects, {} failures, {}.{:03} ms",
        pass.facts,
        pass.transitions,
        pass.effects,
        pass.failures,
        micros / 1_000,
        micros % 1_000
    );
    vec![Line::of(Role::Plain, when), Line::of(Role::Plain, counts)]
}

fn moved(model: &Model, moved: &StageChange) -> Line {
    let StageChange { slot, before, after } = moved;
    let legal = stage::is_one_step(*before, *after, model.is_job(&slot.group));
    let role = if legal { Role::Plain } else { Role::Bad };
    let note = if legal { "" } else { "  more than one step" };
    Line::of(Role::Strong, format!("  {slot}")).and(
        role,
        format!("  {} -> {}{note}", stage::letter_name(*before), stage::letter_name(*after)),
    )
}
