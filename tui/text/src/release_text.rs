//! Describes a release, for both `history` and the console.

use driver_protocol::history::{GroupChange, HistoryEntry};
use reconciler_core::release::Kind;

/// The number of groups that a row names for one change.
const NAMED_MAX: usize = 4;

/// The release's message, and its changes by group.
pub fn changes(release: &HistoryEntry) -> String {
    let mut changes: Vec<(String, Vec<&str>)> = Vec::new();
    for group in &release.groups {
        let what = change(release.kind, group);
        match changes.iter_mut().find(|(known, _)| *known == what) {
            Some((_, names)) => names.push(group.group.as_str()),
            None => changes.push((what, vec![group.group.as_str()])),
        }
    }
    let changes = changes.iter().map(|(what, names)| match names.len() {
        count if count > NAMED_MAX => format!("{count} groups: {what}"),
        _ => format!("{}: {what}", names.join(", ")),
    });
    let message = release.message.iter().map(|text| format!("\"{text}\""));
    let rest = release.groups.is_empty().then(|| "groups, routes or schedules".to_owned());
    message.chain(changes).chain(rest).collect::<Vec<_>>().join("; ")
}

fn change(kind: Kind, group: &GroupChange) -> String {
    if kind != Kind::Deploy {
        return group
            .restores
            .map_or("rolled back".to_owned(), |it| format!("back to release {it}"));
    }
    if group.from.is_none() {
        return "new".to_owned();
    }
    let keys = group.keys.iter().map(|key| match (key.as_str(), group.files) {
        ("snapshot", Some(files)) => files.to_string(),
        _ => key.clone(),
    });
    keys.collect::<Vec<_>>().join(", ")
}
