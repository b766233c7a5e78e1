//! Backs up a volume for the console, which has a driver already and must print nothing.

use std::time::Duration;

use driver_client::DriverClient;
use driver_data::file_path;
use driver_protocol::{
    Frontend, Requester,
    data_task::{DataCall, DataOrder, DataProgress, DataRequest},
};
use reconciler_core::{
    id::ResourceName,
    run_record::{DataOutcome, TaskStage, VolumeAction},
};
use tui_session::{
    absolute_path::absolute,
    context::{Context, who},
    output::{
        exit::{Exit, Failure},
        print,
    },
};

use super::{
    known,
    target::{Target, TargetArgs},
};
use crate::data_task::{failure, failure_of, names};

const POLL_PERIOD: Duration = Duration::from_millis(500);

/// A backup that is journaled. The driver finishes it even if the console exits.
pub struct Backup {
    volume: ResourceName,
    task: u64,
    /// The file, unless the driver chooses it.
    snapshot: Option<String>,
}

/// Starts the volume's scheduled backup. Without one, it takes a snapshot with its nodes stopped.
pub async fn begin_backup(
    context: &Context,
    link: &DriverClient,
    volume: &ResourceName,
) -> Result<Backup, Failure> {
    if context.remote.is_some() {
        let text = "a console with --attach cannot back up a volume";
        let hint = format!("run `levelhead volume backup {volume}` on the driver's machine");
        return Err(Failure::new(Exit::Usage, text).hint(hint));
    }
    let _muted = print::mute();
    let is_scheduled = known::live(context)?.shape().run_settings().backups.contains_key(volume);
    let target = Target::open(context, &TargetArgs::of(volume.clone(), !is_scheduled)).await?;
    let mut snapshot = None;
    let mut action = VolumeAction::ScheduledBackup;
    if !is_scheduled {
        let path = absolute(&target.reader.new_snapshot(None).map_err(failure_of)?)?;
        snapshot = Some(path.display().to_string());
        action = VolumeAction::Snapshot(file_path(&path));
    }
    let request =
        DataRequest { action: target.action(context, action), override_maintenance: None };
    let progress = send(link, DataOrder::Begin(request)).await?;
    Ok(Backup { volume: volume.clone(), task: progress.task.number, snapshot })
}

async fn send(link: &DriverClient, order: DataOrder) -> Result<DataProgress, Failure> {
    let source = Requester { face: Frontend::Console, who: who(), typed: None };
    Ok(Box::pin(link.data_task(DataCall { source, order })).await?)
}

impl Backup {
    /// Waits for the end, and describes it.
    pub async fn finish(self, link: &DriverClient) -> Result<String, Failure> {
        let volume = &self.volume;
        loop {
            let progress = send(link, DataOrder::Follow(self.task)).await.map_err(|lost| {
                let text =
                    format!("the result of the backup of {volume} is unknown: {}", lost.message);
                Failure::new(lost.exit, text)
                    .hint("it goes on whenever a driver runs; see the events")
            })?;
            let TaskStage::Ended(end) = progress.task.stage else {
                tokio::time::sleep(POLL_PERIOD).await;
                continue;
            };
            let report = match end.outcome {
                DataOutcome::Done(report) => report,
                DataOutcome::Failed(kind, why) => return Err(failure(kind, why.as_str())),
                DataOutcome::Cancelled => {
                    return Err(Failure::new(
                        Exit::NotConverged,
                        format!("the backup of {volume} was cancelled"),
                    ));
                }
            };
            let file = self.snapshot.or(report.archive).unwrap_or_default();
            if !progress.restart.held.is_empty() {
                let held = names(&progress.restart.held);
                let text =
                    format!("{volume} is backed up to {file}, but {held} did not start again");
                return Err(Failure::new(Exit::Partial, text));
            }
            return Ok(format!("backed up {volume} to {file}"));
        }
    }
}
