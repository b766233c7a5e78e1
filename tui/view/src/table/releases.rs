//! The releases, newest first.

use driver_protocol::history::{HistoryEntry, Preparation};
use reconciler_core::release::Outcome;
use tui_kit::style::{clock, palette::Role};
use tui_model::model::Model;
use tui_text::{quotes::brief, release_text};

use super::columns::{Column, left, listed, plain, right};
use crate::paint::Line;

pub(super) const COLUMNS: &[Column] = &[
    left("RELEASE", 0),
    right("AGE", 2),
    left("RESULT", 0),
    left("CURRENT", 1),
    left("COMMIT", 3),
    left("BY", 4),
    left("CHANGES", 1),
];

fn find(model: &Model, number: u64) -> Option<&HistoryEntry> {
    model.facts.releases.iter().find(|release| release.number == number)
}

fn author(release: &HistoryEntry) -> &str {
    release.author.strip_prefix("op:").unwrap_or(&release.author)
}

/// The groups that are at release `number` now. A rollback leaves them at the release that it has restored.
fn current_groups(model: &Model, number: u64) -> String {
    let mut groups = Vec::new();
    for release in &model.facts.releases {
        let current = release.groups.iter().filter(|change| change.current);
        let at_it = current.filter(|change| change.restores.unwrap_or(release.number) == number);
        groups.extend(at_it.map(|change| &change.group));
    }
    groups.sort();
    listed(groups.into_iter())
}

pub(super) fn cells(model: &Model, number: u64) -> Option<Vec<Line>> {
    let release = find(model, number)?;
    let role = match release.result {
        Outcome::Deployed => Role::Good,
        Outcome::InProgress => Role::Busy,
        Outcome::Superseded => Role::Faint,
        Outcome::Paused | Outcome::RolledBack => Role::Draft,
        Outcome::Held | Outcome::Failed => Role::Bad,
    };
    Some(vec![
        plain(number.to_string()),
        plain(clock::length(model.now.wall.since(release.at))),
        Line::of(role, release.result_text()),
        plain(current_groups(model, number)),
        plain(release.commit.clone().unwrap_or_default()),
        plain(author(release)),
        plain(release_text::changes(release)),
    ])
}

pub(super) fn details(model: &Model, number: u64) -> Option<Vec<(Role, String)>> {
    let release = find(model, number)?;
    let commit =
        release.commit.as_ref().map(|commit| format!(", commit {commit}")).unwrap_or_default();
    let mut details = vec![
        (Role::Plain, format!("Release {number} by {}{commit}", author(release))),
        (Role::Plain, release_text::changes(release)),
    ];
    if let Some(Preparation::Failed { error }) = &release.preparation {
        details.push((Role::Bad, brief(error)));
    }
    Some(details)
}
