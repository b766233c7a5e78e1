//! Popups for the progress and result of a request.

use driver_protocol::Refusal;
use tui_kit::style::{clock, palette::Role, text, time::Moment};
use tui_model::model::Model;

use super::{
    paint::{Line, Theme},
    popup::{Content, keys},
};

/// A request is in flight.
pub(super) fn busy(model: &Model, what: &str, since: Moment) -> Content {
    let age = clock::length(model.now.wall.since(since.wall));
    Content {
        title: String::new(),
        body: vec![Line::of(Role::Busy, format!("{what}, {age}"))],
        foot: keys(model, &[("Esc", "close (the request continues)")]),
    }
}

/// A plan was requested.
pub(super) fn planning(model: &Model, since: Moment) -> Content {
    let age = clock::length(model.now.wall.since(since.wall));
    Content {
        title: "Plan".to_owned(),
        body: vec![Line::of(Role::Busy, format!("planning, {age}"))],
        foot: keys(model, &[("Esc", "cancel")]),
    }
}

/// An apply is in flight.
pub(super) fn waiting(model: &Model, since: Moment) -> Content {
    let age = clock::length(model.now.wall.since(since.wall));
    Content {
        title: "Applying".to_owned(),
        body: vec![Line::of(Role::Busy, format!("sent to the driver, {age}"))],
        foot: keys(model, &[("Esc", "close (the apply continues)")]),
    }
}

/// The plan is out of date.
pub(super) fn stale(model: &Model, refusal: &Refusal, width: usize) -> Content {
    let mut content = refused(model, "Stale", refusal, width);
    content.foot = keys(model, &[("r", "plan again"), ("Esc", "close")]);
    content
}

/// The request was refused or failed.
pub(super) fn refused(model: &Model, title: &str, refusal: &Refusal, width: usize) -> Content {
    let theme = Theme::of(model);
    let mut body = wrapped(theme, Role::Bad, &refusal.message, width);
    for moved in &refusal.moved {
        body.extend(wrapped(theme, Role::Plain, &format!("- {moved}"), width));
    }
    body.push(Line::of(Role::Strong, "Nothing was applied."));
    if let Some(hint) = &refusal.hint {
        body.extend(wrapped(theme, Role::Plain, hint, width));
    }
    let foot = keys(model, &[("r", "plan again"), ("Esc", "close")]);
    Content { title: title.to_owned(), body, foot }
}

/// The connection was lost during the request.
pub(super) fn unknown(model: &Model, why: &str, width: usize) -> Content {
    let theme = Theme::of(model);
    let advice = "The driver may or may not have accepted the request. Do not repeat it yet: wait for \
        the console to reconnect, then check the generation and holds in the header.";
    let mut body = wrapped(theme, Role::Bad, &format!("outcome unknown: {why}"), width);
    body.extend(wrapped(theme, Role::Plain, advice, width));
    Content { title: "Outcome unknown".to_owned(), body, foot: keys(model, &[("Esc", "close")]) }
}

pub(super) fn wrapped(theme: Theme, role: Role, content: &str, width: usize) -> Vec<Line> {
    let lines = text::wrap(&theme.clean(content), width);
    lines.into_iter().map(|line| Line::of(role, line)).collect()
}
