//! `levelhead volume list`.

use executor_volume::{SavedCopy, VolumeReport};
use reconciler_core::{
    desired::VolumeSpec,
    id::ResourceName,
    resource::{ResourceState, ResourceStatus},
};
use serde::Serialize;
use serde_json::json;
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
};

use super::{
    known::{self, Known, blocking},
    save::{describe, size},
};
use crate::provider;

/// One volume. Of a deleted one, only the snapshots are left.
#[derive(Serialize)]
struct Row {
    name: ResourceName,
    status: String,
    provider: Option<String>,
    access: Option<&'static str>,
    reclaim: Option<&'static str>,
    external: bool,
    #[serde(flatten)]
    report: Option<VolumeReport>,
    /// Why it could not be inspected, or why its last effect failed.
    problem: Option<String>,
    snapshots: Vec<SavedCopy>,
}

impl Row {
    fn new(name: ResourceName, spec: Option<&VolumeSpec>, snapshots: Vec<SavedCopy>) -> Self {
        Self {
            name,
            status: "deleted".to_owned(),
            provider: spec.map(|spec| spec.provider.to_string()),
            access: spec.map(|spec| spec.access.as_str()),
            reclaim: spec.map(|spec| spec.reclaim.as_str()),
            external: spec.is_some_and(|spec| spec.external),
            report: None,
            problem: None,
            snapshots,
        }
    }

    fn cells(&self) -> [String; 7] {
        let report = self.report.as_ref();
        let users = report.iter().flat_map(|report| &report.users).map(|user| {
            let mode = if user.writes { "" } else { " (ro)" };
            format!("{}{mode}{}", user.name, if user.running { "" } else { " (stopped)" })
        });
        let mut users: Vec<_> = users.collect();
        if users.len() > USERS_SHOWN {
            let more = users.split_off(USERS_SHOWN - 1).len();
            users.push(format!("{more} more"));
        }
        [
            Some(self.name.to_string()),
            Some(self.status.clone()),
            self.access.map(str::to_owned),
            (!users.is_empty()).then(|| users.join(", ")),
            report.and_then(|report| report.size).map(size),
            Some(self.snapshots.len().to_string()),
            report.map(|report| report.location.clone()),
        ]
        .map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
    }
}

/// The most users that a row of the table names. `--json` has all.
const USERS_SHOWN: usize = 4;

pub(super) async fn run(context: &Context) -> Outcome {
    // At another backend every volume would look lost.
    let moved = provider::check(context).await.err();
    let (mut snapshots, mut rows) = (known::snapshots(context)?, Vec::new());
    for (name, known) in known::volumes(context)? {
        let saved = snapshots.remove(&name).unwrap_or_default();
        let mut row = Row::new(name, Some(&known.volume.spec), saved);
        match inspect(context, &known).await {
            Ok((report, on_host)) => {
                row.snapshots.extend(on_host);
                let failure = known.record.as_ref().and_then(|record| record.failure.as_ref());
                row.problem = failure.map(|failure| failure.message.to_string());
                (row.status, row.report) = (status(&known, &report), Some(report));
            }
            Err(failure) => {
                let is_lost =
                    known.record.as_ref().is_some_and(|record| record.state == ResourceState::Lost);
                let status = if is_lost { "lost" } else { "unknown" };
                (row.status, row.problem) = (status.to_owned(), Some(failure.message));
            }
        }
        if let Some(moved) = moved.as_ref().filter(|_| row.status == "lost") {
            (row.status, row.problem) = ("unknown".to_owned(), Some(moved.message.clone()));
        }
        rows.push(row);
    }
    rows.extend(snapshots.into_iter().map(|(name, saved)| Row::new(name, None, saved)));
    if context.global.json {
        print::json(&json!({ "volumes": rows }))?;
    } else if rows.is_empty() {
        print::note("the run has no volumes; declare one as [volume.NAME]");
    } else {
        show(context, &rows);
    }
    Ok(Exit::Done)
}

/// Returns the report, and the snapshots on the volume's host.
async fn inspect(
    context: &Context,
    known: &Known,
) -> Result<(VolumeReport, Vec<SavedCopy>), Failure> {
    let reader = known::reader(context, known.volume.clone())?;
    blocking(move || Ok((reader.report()?, reader.snapshots_on_host()?))).await
}

/// The status of the record, corrected by what was just seen: no driver may be watching.
fn status(known: &Known, report: &VolumeReport) -> String {
    let mut record = match &known.record {
        Some(record) if record.deletion.is_some() => record.clone(),
        _ if report.incomplete => return "incomplete".to_owned(),
        Some(_) if !report.exists => return "lost".to_owned(),
        Some(record) => record.clone(),
        None if report.exists => return "kept".to_owned(),
        None => return "not-created".to_owned(),
    };
    if record.state == ResourceState::Lost {
        record.state = ResourceState::Ready;
    }
    let status: ResourceStatus = record.status(known.wanted.as_ref());
    json!(status).as_str().unwrap_or_default().to_owned()
}

fn show(context: &Context, rows: &[Row]) {
    let heading = ["VOLUME", "STATUS", "ACCESS", "USERS", "SIZE", "SNAPSHOTS", "LOCATION"];
    table(heading, rows.iter().map(Row::cells));
    let of_row = |row: &Row| {
        let cells = |one: &SavedCopy| {
            let made = one.manifest.as_ref().map(|manifest| style::time(manifest.created));
            let (summary, path) = (describe(one.manifest.as_ref()), one.path.display().to_string());
            [row.name.to_string(), one.name.clone(), made.unwrap_or_default(), summary, path]
        };
        row.snapshots.iter().map(cells).collect::<Vec<_>>()
    };
    if rows.iter().any(|row| !row.snapshots.is_empty()) {
        print::line("");
        table(["VOLUME", "SNAPSHOT", "CREATED", "CONTENT", "FILE"], rows.iter().flat_map(of_row));
    }
    for Row { name, status, report, problem, .. } in rows {
        if let Some(problem) = problem {
            print::note(format!("volume `{name}`: {problem}"));
        }
        for slot in report.iter().flat_map(|report| &report.lost_slots) {
            print::note(format!("volume `{name}`: the copy of {slot} is lost"));
        }
        if report.as_ref().is_some_and(|report| report.can_be_undone) {
            print::note(format!(
                "a restore of volume `{name}` has not finished; if it was killed, the earlier content is put back before a node starts"
            ));
        } else if matches!(status.as_str(), "lost" | "incomplete") {
            let restore = context.command(&format!("volume restore {name} SNAPSHOT"));
            print::note(format!("no node starts on volume `{name}` until you run `{restore}`"));
            if report.is_none() {
                print::note("if its host is gone, add `--host HOST` to restore it on another one");
            }
        }
    }
}

fn table<const N: usize>(heading: [&str; N], rows: impl Iterator<Item = [String; N]>) {
    let rows: Vec<_> = [heading.map(str::to_owned)].into_iter().chain(rows).collect();
    let widths: [usize; N] =
        std::array::from_fn(|column| rows.iter().map(|row| row[column].len()).max().unwrap_or(0));
    for row in &rows {
        let cells: Vec<_> =
            row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        print::line(cells.join("  ").trim_end());
    }
}
