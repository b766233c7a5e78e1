//! Removes the copy of an archive that was made for a restore, once the end of that restore is durable.

use std::{io, time::Duration};

use driver_event_loop::context::Context;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use executor_util::atomic_file::if_found;
use reconciler_core::run_record::{FilePath, VolumeAction};

pub(super) struct StagedArchives;

impl Work<Context> for StagedArchives {
    /// The number of the restore.
    type Key = u64;
    type Item = FilePath;
    type Output = ();
    type Error = io::Error;

    const NAME: &'static str = "staged archive";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = None;

    fn due(cx: &Context) -> Vec<Due<u64, FilePath>> {
        let mut due = Vec::new();
        for task in &cx.controller.cluster().run_record().tasks {
            if !task.is_open()
                && let Some(work) = task.action.on_volume()
                && let VolumeAction::Restore { archive, is_staged: true, .. } = &work.action
            {
                due.push(Due::now(task.number, archive.clone()));
            }
        }
        due
    }

    fn start(
        _: &mut Context,
        _: &u64,
        archive: &FilePath,
        _: Permit,
    ) -> Option<Task<(), io::Error>> {
        let path = crate::path_of(archive);
        Some(Box::pin(async move { if_found(tokio::fs::remove_file(path).await).map(drop) }))
    }

    fn fold(_: &mut Context, _: &u64, _: &FilePath, _: Result<(), Failure<io::Error>>) -> Duration {
        Duration::from_hours(24)
    }
}
