//! The volumes, with their backups.

use reconciler_core::{
    desired::Scheduled,
    id::{ResourceKind, ResourceName},
};
use tui_kit::style::{clock, palette::Role};
use tui_model::model::Model;
use tui_text::report;

use super::{
    columns::{Column, left, listed, plain},
    jobs,
    services::status,
};
use crate::paint::Line;

pub(super) const COLUMNS: &[Column] = &[
    left("VOLUME", 0),
    left("STATUS", 0),
    left("USED BY", 2),
    left("BACKUP", 1),
    left("NEXT", 4),
    left("LOCATION", 3),
];

pub(super) fn cells(model: &Model, name: &ResourceName) -> Option<Vec<Line>> {
    let view = model.resource(ResourceKind::Volume, name)?;
    let schedule = model.schedule(&Scheduled::Backup(name.clone()));
    let backup = match schedule.map(|schedule| (schedule.idle, &schedule.newest_backup)) {
        None => Line::of(Role::Faint, "no schedule"),
        Some((false, _)) => Line::of(Role::Busy, "running"),
        Some((true, None)) => Line::of(Role::Draft, "none yet"),
        Some((true, Some(newest))) => {
            plain(format!("{} ago", clock::length(model.now.wall.since(newest.at))))
        }
    };
    Some(vec![
        plain(name.as_str()),
        status(view),
        plain(listed(view.used_by.iter())),
        backup,
        schedule.map(|schedule| jobs::next_run(model, schedule)).unwrap_or_default(),
        plain(view.location.clone().unwrap_or_default()),
    ])
}

pub(super) fn details(model: &Model, name: &ResourceName) -> Option<Vec<(Role, String)>> {
    let view = model.resource(ResourceKind::Volume, name)?;
    let role = if report::is_broken(view) { Role::Bad } else { Role::Plain };
    let mut details = vec![(role, format!("{}: {}", report::condition(view), view.reason))];
    details.extend(view.warning.clone().map(|warning| (Role::Bad, warning)));
    details.extend(
        view.location.iter().map(|location| (Role::Plain, format!("Location: {location}"))),
    );
    if let Some(schedule) = model.schedule(&Scheduled::Backup(name.clone())) {
        let newest = schedule.newest_backup.iter();
        details.extend(
            newest.map(|newest| (Role::Plain, format!("Newest backup: {}", newest.archive))),
        );
        details.extend(jobs::runs(schedule));
    }
    Some(details)
}
