//! Makes each scheduled backup that the journal has as open, and journals its result.
//!
//! A driver that stops cancels its backups. They stay open, so the next driver makes them.

use std::{sync::Arc, time::Duration};

use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use reconciler_core::{
    desired::{Firings, RunEnd, RunOutcome, Scheduled},
    id::{ResourceId, ResourceName},
    redact::Redacted,
};

use super::archive::{Archived, BackupError, BackupRun};
use crate::context::Context;

pub(super) struct Backups;

fn firings<'a>(cx: &'a Context, volume: &ResourceName) -> Option<&'a Firings> {
    cx.controller.shape().firings(&Scheduled::Backup(volume.clone()))
}

fn open_run(cx: &Context, volume: &ResourceName) -> Option<u32> {
    Some(firings(cx, volume)?.open()?.number)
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
        volumes.filter_map(|volume| Some(Due::now(volume.clone(), open_run(cx, volume)?))).collect()
    }

    fn start(
        cx: &mut Context,
        volume: &ResourceName,
        _: &u32,
        permit: Permit,
    ) -> Option<Task<Archived, BackupError>> {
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
        };
        let record = cx.controller.cluster().resource(&ResourceId::volume(volume.clone())).cloned();
        let guards = cx.controller.providers().backends().clone();
        let archiver = Arc::clone(&cx.work.archiver);
        Some(Box::pin(async move {
            // Archives of another backend's volume would push the real ones beyond `keep`.
            if let Some(record) = record {
                guards.admit_resource(&record).await.map_err(BackupError::OtherBackend)?;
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
        let archives = match result {
            Ok(archived) => archived.archives,
            Err(_) => {
                firings(cx, volume).map(|firings| firings.archives.clone()).unwrap_or_default()
            }
        };
        let end = RunEnd::new(cx.now(), outcome, Some(Redacted::new(&cx.secrets.cleaned(&detail))));
        if let Some(commit) = cx.controller.end_backup((volume, *number), end, archives) {
            cx.submit(commit);
        }
        cx.work.has_news = true;
        Duration::ZERO
    }

    fn is_obsolete(cx: &Context, volume: &ResourceName, number: &u32) -> bool {
        open_run(cx, volume) != Some(*number)
    }
}
