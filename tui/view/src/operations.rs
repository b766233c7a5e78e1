//! The popup that lists open operations and their recovery actions.

use driver_protocol::{RecoveryOperationView, RecoveryVerb};
use tui_kit::style::{palette::Role, text};
use tui_model::model::{Model, popup::Operations};

use super::{
    outcome,
    paint::{Line, Theme},
    popup::{Content, keys},
};

pub(super) fn content(model: &Model, operations: &Operations, width: usize) -> Content {
    let theme = Theme::of(model);
    let close = || keys(model, &[("Esc", "close")]);
    let title = "Open operations".to_owned();
    match operations {
        Operations::Requested { .. } => {
            let body = vec![Line::of(Role::Busy, "reading the journal")];
            Content { title, body, foot: close() }
        }
        Operations::Refused(refusal) => {
            let mut content = outcome::refused(model, "Open operations", refusal, width);
            content.foot = close();
            content
        }
        Operations::Choice { list, .. } if list.is_empty() => {
            let body = vec![Line::of(Role::Good, "no open operations")];
            Content { title, body, foot: close() }
        }
        Operations::Choice { list, at } => {
            let foot = keys(model, &[("Esc", "close"), ("Enter", "preview"), ("j k", "choose")]);
            Content { title, body: listed(theme, list, *at, width), foot }
        }
    }
}

/// The line index of the selected action.
pub(super) fn chosen_line(model: &Model, operations: &Operations, width: usize) -> usize {
    let Operations::Choice { list, at } = operations else { return 0 };
    let lines = listed(Theme::of(model), list, *at, width);
    let is_chosen = |line: &Line| line.0.first().is_some_and(|(role, _)| *role == Role::Selected);
    lines.iter().position(is_chosen).unwrap_or(0)
}

fn listed(theme: Theme, list: &[RecoveryOperationView], at: usize, width: usize) -> Vec<Line> {
    let mut body = Vec::new();
    let mut index = 0_usize;
    for one in list {
        let head =
            format!("operation {} of {}: {}, {}", one.id, one.group, one.status, one.direction);
        body.push(Line::of(Role::Strong, head));
        let class = one.checkpoint.class.as_deref().unwrap_or("unknown");
        let mut facts = vec![
            format!("goal: {}", one.goals),
            format!("checkpoint {}: {class}, {}", one.checkpoint.text, one.checkpoint.lane),
        ];
        facts.extend(one.back_to.iter().map(|to| format!("rollback target: {to}")));
        facts.extend(one.holds.iter().map(|hold| format!("hold {hold}")));
        for fact in facts {
            let lines = text::wrap(&theme.clean(&fact), width.saturating_sub(2));
            body.extend(lines.into_iter().map(|line| Line::of(Role::Plain, format!("  {line}"))));
        }
        for mode in &one.modes {
            let (role, mark) = if index == at { (Role::Selected, '>') } else { (Role::Plain, ' ') };
            body.push(Line::of(role, format!("  {mark} {:9} {} ", mode.as_str(), describe(*mode))));
            index = index.saturating_add(1);
        }
    }
    body
}

const fn describe(verb: RecoveryVerb) -> &'static str {
    match verb {
        RecoveryVerb::Resume => "release the group's holds and continue",
        RecoveryVerb::Rollback => "return the group to its previous state",
        RecoveryVerb::Release => "release the holds, close the operation and plan again",
    }
}
