//! The releases of a run: the latest in the strip, and all of them in a popup.

use driver_protocol::history::HistoryEntry;
use reconciler_core::release::Outcome;
use tui_text::release_text;

use super::{
    outcome::wrapped,
    paint::{Line, Theme},
    panes::strip::Entry,
    popup::{Content, keys},
};
use crate::{
    model::Model,
    style::{clock, palette::Role, text},
};

/// The rows under the list that describe the selected release.
const DETAIL_ROWS: usize = 3;

/// The latest release and its keys, in `width` columns.
pub(super) fn latest(model: &Model, width: usize) -> Option<Entry> {
    let release = model.facts.releases.first()?;
    let key = |usual| model.options.keys.label_of_tool(usual);
    let back =
        if model.options.read_only { String::new() } else { format!("  {} roll back", key("B")) };
    let hints = format!("  {} list{back} ", key("H"));
    let line = Line::of(Role::Strong, release.number.to_string())
        .and(role(release), format!(" {}", release.result_text()))
        .and(Role::Plain, format!(", {} ago  ", age(model, release)));
    let room = width.saturating_sub(line.width() + text::columns(&hints));
    let changes = text::cell(&Theme::of(model).clean(&release_text::changes(release)), room);
    Some((role(release) == Role::Bad, line.and(Role::Plain, changes).and(Role::Faint, hints)))
}

pub(super) fn content(model: &Model, chosen: Option<u64>, width: usize) -> Content {
    let (theme, releases, title) = (Theme::of(model), &model.facts.releases, "Releases".to_owned());
    let Some(chosen) = releases.get(model.facts.release_index(chosen)) else {
        let body = vec![Line::of(Role::Faint, "the driver has reported no release")];
        return Content { title, body, foot: keys(model, &[("Esc", "close")]) };
    };
    let mut body = vec![Line::of(Role::Strong, "  RELEASE   AGE RESULT      CHANGES")];
    for release in releases {
        let is_chosen = release.number == chosen.number;
        let or_selected = |role| if is_chosen { Role::Selected } else { role };
        let head = format!(
            "{} {:<7} {:>5} ",
            if is_chosen { '>' } else { ' ' },
            release.number,
            age(model, release)
        );
        let line = Line::of(or_selected(Role::Plain), head)
            .and(or_selected(role(release)), text::cell(&release.result_text(), 12));
        let changes = theme.clean(&release_text::changes(release));
        let changes = text::cell(&changes, width.saturating_sub(line.width()));
        body.push(line.and(or_selected(Role::Plain), changes));
    }
    let commit =
        chosen.commit.as_ref().map(|commit| format!(", commit {commit}")).unwrap_or_default();
    let detail = format!("By {}{commit}: {}", chosen.author, release_text::changes(chosen));
    let mut foot = vec![Line::default()];
    foot.extend(wrapped(theme, Role::Plain, &detail, width));
    // A fixed height keeps the list still while the selection moves.
    foot.resize(DETAIL_ROWS, Line::default());
    let back = format!("plan a rollback to release {}", chosen.number);
    let mut hints = vec![("j k", "choose"), ("Esc", "close")];
    hints.extend((!model.options.read_only).then_some(("Enter", back.as_str())));
    foot.extend(keys(model, &hints));
    Content { title, body, foot }
}

fn age(model: &Model, release: &HistoryEntry) -> String {
    clock::length(model.now.wall.since(release.at))
}

const fn role(release: &HistoryEntry) -> Role {
    match release.result {
        Outcome::Deployed => Role::Good,
        Outcome::InProgress => Role::Busy,
        Outcome::Superseded => Role::Faint,
        Outcome::Paused | Outcome::RolledBack => Role::Draft,
        Outcome::Held | Outcome::Failed => Role::Bad,
    }
}
