//! The jobs and the scheduled backups.

use driver_protocol::{GroupView, status::ScheduleView};
use reconciler_core::{
    desired::{RunOutcome, Scheduled},
    id::{GroupId, ResourceName},
};
use tui_kit::style::{clock, palette::Role};
use tui_model::model::Model;
use tui_text::quotes::brief;

use super::columns::{Column, left, plain};
use crate::{jobs, paint::Line};

pub(super) const COLUMNS: &[Column] = &[
    left("JOB", 0),
    left("STATUS", 0),
    left("NEXT", 1),
    left("SCHEDULE", 4),
    left("COST", 2),
    left("OUTPUTS", 3),
];

/// The most runs or holds that the details list.
const RUNS_MAX: usize = 5;

fn group<'a>(model: &'a Model, name: &GroupId) -> Option<&'a GroupView> {
    model.shown.as_deref()?.groups.iter().find(|group| group.group == *name)
}

pub(super) fn of_job(model: &Model, name: &GroupId) -> Option<Vec<Line>> {
    let group = group(model, name)?;
    let mut cells = match model.schedule(&Scheduled::Job(name.clone())) {
        Some(schedule) => scheduled(model, name.to_string(), schedule),
        None => vec![plain(name.as_str()), progress(group), Line::default(), Line::default()],
    };
    cells.push(jobs::cost(model, name));
    let outputs = model.facts.totals.get(name).filter(|totals| totals.folder.is_some());
    cells.push(plain(
        outputs.map(|totals| jobs::fetched(model, totals.fetched)).unwrap_or_default(),
    ));
    Some(cells)
}

pub(super) fn of_backup(model: &Model, volume: &ResourceName) -> Option<Vec<Line>> {
    let schedule = model.schedule(&Scheduled::Backup(volume.clone()))?;
    Some(scheduled(model, format!("backup of {volume}"), schedule))
}

fn progress(group: &GroupView) -> Line {
    let (completed, want) = (group.completed.unwrap_or(0), group.want);
    if group.held > 0 {
        Line::of(Role::Bad, format!("{} of {want} held", group.held))
    } else if group.off >= want {
        Line::of(Role::Faint, "stopped")
    } else {
        let role = if completed >= want { Role::Good } else { Role::Busy };
        Line::of(role, format!("{completed}/{want} completed"))
    }
}

fn scheduled(model: &Model, name: String, schedule: &ScheduleView) -> Vec<Line> {
    let status = match schedule.runs.first().map(|run| (run.outcome, run.ended_at)) {
        None => Line::of(Role::Faint, "not run yet"),
        Some((None, _)) => Line::of(Role::Busy, "running"),
        Some((Some(outcome), ended_at)) => {
            let age =
                ended_at.map(|at| format!(" {} ago", clock::length(model.now.wall.since(at))));
            Line::of(role(Some(outcome)), outcome.as_str())
                .and(Role::Plain, age.unwrap_or_default())
        }
    };
    vec![plain(name), status, next_run(model, schedule), plain(&schedule.schedule)]
}

fn role(outcome: Option<RunOutcome>) -> Role {
    if outcome == Some(RunOutcome::Failed) {
        Role::Bad
    } else if outcome == Some(RunOutcome::Succeeded) {
        Role::Good
    } else {
        Role::Plain
    }
}

pub(super) fn next_run(model: &Model, schedule: &ScheduleView) -> Line {
    plain(match schedule.next_at.map(|at| clock::left(at, model.now.wall)) {
        None => "on request".to_owned(),
        Some(None) => "due now".to_owned(),
        Some(Some(left)) => format!("in {left}"),
    })
}

/// The latest runs, newest first.
pub(super) fn runs(schedule: &ScheduleView) -> impl Iterator<Item = (Role, String)> {
    schedule.runs.iter().take(RUNS_MAX).map(|run| (role(run.outcome), brief(&run.summary())))
}

pub(super) fn details(model: &Model, name: &GroupId) -> Option<Vec<(Role, String)>> {
    let mut details = Vec::new();
    let holds = model.shown.iter().flat_map(|view| &view.holds);
    for hold in holds.filter(|hold| hold.group().as_ref() == Some(name)).take(RUNS_MAX) {
        details.push((Role::Bad, format!("{}: {}", hold.subject, brief(&hold.text))));
    }
    if let Some(totals) = model.facts.totals.get(name) {
        details.extend(
            totals.problem.iter().map(|(slot, text)| (Role::Bad, format!("{slot}: {text}"))),
        );
        details.extend(
            totals.folder.iter().map(|folder| (Role::Plain, format!("outputs in {folder}/"))),
        );
    }
    details.extend(model.schedule(&Scheduled::Job(name.clone())).into_iter().flat_map(runs));
    let command = group(model, name)?.command.join(" ");
    details.push((Role::Plain, driver_protocol::plan::config_change::as_written(&command)));
    Some(details)
}
