//! Popups for the progress and result of a request.

use driver_protocol::{Refusal, RefusalKind};
use tui_kit::style::{clock, palette::Role, text, time::Moment};
use tui_model::model::Model;

use super::{
    paint::{Line, Theme},
    popup::{Content, keys},
};

/// A request is in flight.
pub(super) fn busy(model: &Model, title: &str, what: &str, since: Moment) -> Content {
    let age = clock::length(model.now.wall.since(since.wall));
    Content {
        title: title.to_owned(),
        body: vec![Line::of(Role::Busy, format!("{what}, {age}"))],
        foot: keys(model, &[("Esc", "close")]),
    }
}

/// The title for a refused plan.
pub(super) const fn title(refusal: &Refusal) -> &'static str {
    match refusal.kind {
        RefusalKind::Stale => "Stale",
        RefusalKind::Invalid | RefusalKind::Forbidden => "Refused",
        RefusalKind::Journal | RefusalKind::Unavailable | RefusalKind::Busy => "Failed",
    }
}

/// The request was refused or failed.
pub(super) fn refused(model: &Model, title: &str, refusal: &Refusal, width: usize) -> Content {
    let theme = Theme::of(model);
    let mut body = wrapped(theme, Role::Bad, &refusal.message, width);
    let bullet = if refusal.moved.is_empty() { "" } else { "- " };
    for line in refusal.details() {
        body.extend(wrapped(theme, Role::Plain, &format!("{bullet}{line}"), width));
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
        the console to reconnect, then check the events and the problems.";
    let mut body = wrapped(theme, Role::Bad, &format!("outcome unknown: {why}"), width);
    body.extend(wrapped(theme, Role::Plain, advice, width));
    Content { title: "Outcome unknown".to_owned(), body, foot: keys(model, &[("Esc", "close")]) }
}

pub(super) fn wrapped(theme: Theme, role: Role, content: &str, width: usize) -> Vec<Line> {
    let lines = text::wrap(&theme.clean(content), width);
    lines.into_iter().map(|line| Line::of(role, line)).collect()
}
