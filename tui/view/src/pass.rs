//! The popup for one pass: its trigger and its events.

use reconciler_core::id::PassNumber;
use tui_kit::style::palette::Role;
use tui_model::model::Model;
use tui_text::node_status::event_text;

use super::{
    outcome::wrapped,
    paint::{Line, Theme},
    popup::{Content, keys},
};

pub(super) fn content(model: &Model, number: PassNumber, width: usize) -> Content {
    let theme = Theme::of(model);
    let live = model.live.as_deref();
    let mut body = Vec::new();

    // The driver keeps events for longer than passes.
    if let Some(pass) = live.and_then(|view| view.passes.iter().find(|pass| pass.pass == number)) {
        let zone = model.zone();
        let when = format!("{} {}, trigger: {}", zone.of_day(pass.at), zone.name(), pass.trigger);
        let counts = format!(
            "observations: {}, transitions: {}, effects: {}, failures: {}, time: {}.{:03} ms",
            pass.facts,
            pass.transitions,
            pass.effects,
            pass.failures,
            pass.micros / 1_000,
            pass.micros % 1_000
        );
        body.extend([Line::of(Role::Plain, when), Line::of(Role::Plain, counts), Line::default()]);
    }

    let events = live.into_iter().flat_map(|view| view.events.iter().rev());
    for event in events.filter(|event| event.pass == number) {
        let entry = format!("{} {}: {}", event.subject, event.kind, event_text(event));
        body.extend(wrapped(theme, Role::Plain, entry.trim_start(), width));
    }

    let foot = keys(model, &[("Esc", "close"), ("[ ]", "previous / next pass"), ("c", "copy")]);
    Content { title: format!("Pass {number}"), body, foot }
}
