//! Makes each scheduled backup that the journal has as open, and journals its result.
//!
//! A driver that stops cancels its backups. They stay open, so the next driver makes them.

use std::{sync::Arc, time::Duration};

use driver_work::{Basis, Due, Failure, Task, Wake, Work};
use executor_plugin::{mutex::locked, permit::Permit};
use reconciler_core::{
    backup::{self, NewestBackup},
    desired::{Firings, RunEnd, RunOutcome, Scheduled},
    id::{ResourceId, ResourceName},
    redact::Redacted,
};

use super::{
    archive::{Archived, BackupError, BackupRun},
    before::Before,
};
use crate::context::Context;

pub(super) struct Backups;

fn firings<'a>(cx: &'a Context, volume: &ResourceName) -> Option<&'a Firings> {
    cx.controller.shape().firings(&Scheduled::Backup(volume.clone()))
}

fn open_run(cx: &Context, volume: &ResourceName) -> Option<u32> {
    Some(firings(cx, volume)?.open()?.number)
}

fn may_copy(cx: &Context, volume: &ResourceName) -> bool {
    let controller = &cx.controller;
    backup::may_copy(controller.cluster(), controller.shape(), volume, controller.fence(), cx.now())
}

fn missing_host<'a>(cx: &'a Context, volume: &ResourceName) -> Option<&'a str> {
    backup::unreachable_destination(cx.controller.cluster(), cx.controller.shape(), volume)
}

/// Stops and starts the nodes of the backups that have `stop`.
pub(crate) fn switch_writers(cx: &mut Context) {
    while cx.work.is_supervising && !cx.journal.has_barrier() {
        let is_read =
            |volume: &ResourceName, run| locked(&cx.work.read_volumes).get(volume) == Some(&run);
        let Some(commit) = cx.controller.switch_for_backup(is_read, (cx.clock)()) else { return };
        cx.submit(commit);
        cx.facts.set_trigger("backup");
        cx.facts.request_pass();
    }
}

/// Returns the function with which a task reports that it has read the volume.
fn read_notice(cx: &Context, volume: ResourceName, run: u32) -> Wake {
    let read = Arc::clone(&cx.work.read_volumes);
    let wake = Arc::clone(&cx.work.gateways.around.wake);
    Arc::new(move || {
        locked(&read).insert(volume.clone(), run);
        wake();
    })
}

impl Work<Context> for Backups {
    type Key = ResourceName;
    /// The number of the schedule's run.
    type Item = u32;
    type Output = Archived;
    type Error = BackupError;

    const NAME: &'static str = "backup";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = None;

    fn due(cx: &Context) -> Vec<Due<ResourceName, u32>> {
        // The result of a running backup is still journaled while the driver stops.
        if !cx.work.is_supervising {
            return Vec::new();
        }
        let volumes = cx.controller.shape().run_settings().backups.keys();
        let volumes =
            volumes.filter(|volume| may_copy(cx, volume) || missing_host(cx, volume).is_some());
        volumes.filter_map(|volume| Some(Due::now(volume.clone(), open_run(cx, volume)?))).collect()
    }

    fn start(
        cx: &mut Context,
        volume: &ResourceName,
        number: &u32,
        permit: Permit,
    ) -> Option<Task<Archived, BackupError>> {
        if let Some(host) = missing_host(cx, volume) {
            let error = BackupError::HostUnreachable(host.to_owned());
            return Some(Box::pin(async { Err(error) }));
        }
        // That host may have returned since the backup was due, and the writers still run.
        if !may_copy(cx, volume) {
            return None;
        }
        let shape = cx.controller.shape();
        let firings = firings(cx, volume)?;
        let started = firings.open()?.started.unwrap_or_default();
        let backup = BackupRun {
            options: Arc::clone(&cx.work.options),
            shape: Arc::clone(shape),
            volume: volume.clone(),
            settings: shape.run_settings().backups.get(volume)?.clone(),
            archives: firings.archives.clone(),
            started,
            is_resumed: started < cx.work.since,
            note_read: read_notice(cx, volume.clone(), *number),
        };
        let commands = Before::all(cx, volume, &backup.settings.before);
        let record = cx.controller.cluster().resource(&ResourceId::volume(volume.clone())).cloned();
        let guards = cx.controller.providers().backends().clone();
        let archiver = Arc::clone(&cx.work.archiver);
        Some(Box::pin(async move {
            // Archives of another backend's volume would push the real ones beyond `keep`.
            if let Some(record) = record {
                guards.admit_resource(&record).await.map_err(BackupError::OtherBackend)?;
            }
            for command in commands? {
                permit.check()?;
                command.run().await?;
            }
            archiver(permit, backup).await
        }))
    }

    fn fold(
        cx: &mut Context,
        volume: &ResourceName,
        number: &u32,
        result: Result<Archived, Failure<BackupError>>,
    ) -> Duration {
        let (outcome, detail) = match &result {
            Ok(Archived { path, problem: None, .. }) => (RunOutcome::Succeeded, path.clone()),
            Ok(Archived { problem: Some(problem), .. }) => {
                (RunOutcome::Failed, problem.to_string())
            }
            Err(failure) => (RunOutcome::Failed, failure.to_string()),
        };
        locked(&cx.work.read_volumes).remove(volume);
        let started = firings(cx, volume).and_then(|firings| firings.open()?.started);
        let newest = result.as_ref().ok().map(|archived| NewestBackup {
            at: started.unwrap_or_default(),
            archive: archived.path.clone(),
            host: archived.host.clone(),
            is_beside_volume: archived.is_beside_volume,
        });
        let archives = match result {
            Ok(archived) => archived.archives,
            Err(_) => {
                firings(cx, volume).map(|firings| firings.archives.clone()).unwrap_or_default()
            }
        };
        let end = RunEnd::new(cx.now(), outcome, Some(Redacted::new(&cx.secrets.cleaned(&detail))));
        if let Some(commit) = cx.controller.end_backup((volume, *number), end, archives, newest) {
            cx.submit(commit);
        }
        cx.work.has_news = true;
        Duration::ZERO
    }

    fn is_obsolete(cx: &Context, volume: &ResourceName, number: &u32) -> bool {
        open_run(cx, volume) != Some(*number)
    }
}
