//! Everything that needs a person.

use reconciler_core::redact::LINE_BREAK;
use tui_kit::style::palette::Role;
use tui_model::model::{Model, table::Item};
use tui_text::quotes::brief;

use super::columns::{Column, left, plain};
use crate::paint::Line;

pub(super) const COLUMNS: &[Column] = &[left("SUBJECT", 0), left("PROBLEM", 0)];

pub(super) fn cells(model: &Model, item: &Item) -> Option<Vec<Line>> {
    let problem = model.problem(item)?;
    Some(vec![Line::of(Role::Bad, item.name()), plain(brief(&problem.text))])
}

pub(super) fn details(model: &Model, item: &Item) -> Option<Vec<(Role, String)>> {
    let problem = model.problem(item)?;
    let hints = &model.options.place;
    let text = hints.text(&problem.text);

    // The command comes first, so that a long description cannot push it out of view.
    let next =
        problem.next.iter().map(|next| (Role::Strong, format!("next: {}", hints.command(next))));
    Some(next.chain(text.split(LINE_BREAK).map(|line| (Role::Plain, line.to_owned()))).collect())
}
