//! Runs the action of one task. Each is safe to repeat, as long as no node has started in between.

use std::{
    path::PathBuf,
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use driver_controller::{Archives, options::Options};
use driver_work::{Task, Wake};
use executor_plugin::permit::Permit;
use executor_util::task::spawn_blocking;
use executor_volume::{
    ArchivePlace, RestoreRequest, SavedCopy, Signals, Volume, VolumeError, VolumeStore,
};
use reconciler_core::{
    backup,
    desired::ClusterShape,
    run_record::{CopyReport, DataAction, RunRecord, VolumeAction, VolumeWork},
};
use tokio::{sync::Notify, time::Instant};

use crate::{
    archive,
    error::DataError,
    report::{file_path, lost_properties, path_of},
    slot_data,
    store::{CancelOnDrop, open_store},
};

/// How long a job waits for the lock of a copy that was just cancelled.
const BUSY_WAIT: Duration = Duration::from_secs(5);
/// The same for the work of an earlier driver, which a host may still be undoing.
const BUSY_WAIT_RESUMED: Duration = Duration::from_mins(10);
const BUSY_PAUSE: Duration = Duration::from_secs(1);

/// Runs a job. The simulator has its own.
pub type Worker = Arc<dyn Fn(Permit, Job) -> Task<Done, DataError> + Send + Sync>;

pub struct Job {
    pub options: Arc<Options>,
    pub shape: Arc<ClusterShape>,
    pub record: Arc<RunRecord>,
    pub action: DataAction,
    /// The last release whose migrations the data has had, if that is known.
    pub release: Option<u64>,
    /// True if an earlier driver may have done all or part of it.
    pub is_resumed: bool,
    /// A copy calls it once the volume is read. The nodes that were stopped then start again.
    pub note_read: Wake,
    /// Makes a copy or a restore undo its work and fail, unless it is nearly done.
    pub cancel: Arc<Notify>,
    /// True if it only checks that the volumes of the nodes to stop will outlast them.
    pub only_checks: bool,
    /// The number of its task, or zero if it is not journaled.
    pub task: u64,
    /// A restore counts the bytes that it has written.
    pub written: Arc<AtomicU64>,
}

#[derive(Default)]
pub struct Done {
    pub report: CopyReport,
    /// Set by a scheduled backup.
    pub archives: Option<Archives>,
    /// The reason that a scheduled backup has failed although its archive was written.
    pub problem: Option<DataError>,
}

pub fn worker() -> Worker {
    Arc::new(|permit, job| Box::pin(run(permit, job)))
}

async fn run(permit: Permit, job: Job) -> Result<Done, DataError> {
    permit.check()?;
    match job.action.on_volume() {
        Some(work) if job.only_checks => {
            job.check_volumes(work).await?;
            Ok(Done::default())
        }
        Some(work) if work.is_scheduled() => archive::run(permit, &job, work).await,
        Some(_) | None => Ok(Done { report: job.run_requested().await?, ..Done::default() }),
    }
}

/// Runs `job` in a command's own process, as releases up to 0.1.3 did. This is only for a request that no
/// driver can journal, such as one to a driver of those releases.
pub async fn run_without_journal(job: &Job) -> Result<CopyReport, DataError> {
    job.run_requested().await
}

impl Job {
    async fn run_requested(&self) -> Result<CopyReport, DataError> {
        let work = match &self.action {
            DataAction::DeleteSlotData(sets) => {
                slot_data::delete(&self.options, sets).await?;
                return Ok(CopyReport::default());
            }
            DataAction::Volume(work) => work,
        };
        let place = |path| ArchivePlace { host: work.file_host.clone(), path: path_of(path) };
        match &work.action {
            VolumeAction::ScheduledBackup => Err(DataError::Undeclared),
            VolumeAction::Snapshot(_) if work.keeps_current => Err(DataError::NeedsDriver),
            VolumeAction::Snapshot(path) if work.deletes_snapshot => {
                let (store, volume) = self.open(work)?;
                let at = place(path);
                self.call(&store.clone(), move || Ok(store.delete_snapshot(&volume, &at)?)).await?;
                Ok(CopyReport::default())
            }
            VolumeAction::Backup(path) | VolumeAction::Snapshot(path) => {
                self.save(work, path_of(path)).await
            }
            VolumeAction::Restore { archive, sha256, name, .. } => {
                // A host makes this check itself.
                if work.file_host.is_none() {
                    let path = path_of(archive);
                    let found = spawn_blocking(move || SavedCopy::read(path)).await?;
                    if found.manifest.is_none_or(|manifest| manifest.sha256 != *sha256) {
                        return Err(DataError::ArchiveChanged(name.clone()));
                    }
                }
                self.restore(work, place(archive), sha256.clone()).await
            }
        }
    }

    /// Checks the volume of `work`, and the others that its nodes mount.
    async fn check_volumes(&self, work: &VolumeWork) -> Result<(), DataError> {
        let (store, own) = self.open(work)?;
        let mut volumes = vec![own];
        for group in self.shape.groups() {
            let mounts = group.spec.volume_mounts();
            if mounts.iter().all(|mount| mount.name != work.volume) {
                continue;
            }
            for mount in mounts.into_iter().filter(|mount| mount.name != work.volume) {
                let spec = self.shape.volume(&mount.name);
                if let Some(spec) = spec.filter(|spec| spec.provider == work.spec.provider) {
                    volumes.push(Volume::new(self.options.uuid, mount.name, spec.clone()));
                }
            }
        }
        let slot = work.slot.clone();
        let checking = spawn_blocking(move || {
            volumes.iter().try_for_each(|volume| {
                store.check_parts(volume, slot.as_ref().filter(|_| volume.is_per_slot()))
            })
        });
        Ok(checking.await??)
    }

    pub(crate) fn open(&self, work: &VolumeWork) -> Result<(VolumeStore, Volume), DataError> {
        let shape = work.file.as_deref().unwrap_or(&self.shape);
        let store = open_store(&self.options, shape, &work.spec.provider)?;
        // The old copy of a volume has that volume's name on its host.
        let name = work.spec.copy_of.as_ref().unwrap_or(&work.volume);
        let mut volume = Volume::new(self.options.uuid, name.clone(), work.spec.clone());
        volume.release = self.release;
        volume.may_change = backup::may_change(shape, work);
        // Without a journaled task, a driver would take the pause for a hang.
        if self.task != 0 && backup::may_pause(shape, work) {
            volume.pause_max = Some(backup::PAUSE_MAX);
        }
        Ok((store, volume))
    }

    async fn save(&self, work: &VolumeWork, path: PathBuf) -> Result<CopyReport, DataError> {
        let (store, volume) = self.open(work)?;
        let guard = CancelOnDrop(store.clone());
        let slot = work.slot.clone();
        let is_resumed = self.is_resumed;
        let saving = self.copy(&guard.0, move || {
            // An archive appears only once it is complete and verified.
            if is_resumed
                && let Some(found) = SavedCopy::read(path.clone()).manifest
                && found.run == volume.run
                && found.volume == volume.name
            {
                return Ok(Vec::new());
            }
            Ok(store.save(&volume, slot.as_ref(), &path)?.not_kept)
        });
        Ok(CopyReport { not_kept: lost_properties(&saving.await?), ..CopyReport::default() })
    }

    async fn restore(
        &self,
        work: &VolumeWork,
        source: ArchivePlace,
        sha256: String,
    ) -> Result<CopyReport, DataError> {
        let (mut store, volume) = self.open(work)?;
        let written = Arc::clone(&self.written);
        store.signals = Arc::new(Signals { written, ..Signals::default() });
        let guard = CancelOnDrop(store.clone());

        let slot = work.slot.clone();
        let request = RestoreRequest { task: self.task, sha256, is_resumed: self.is_resumed };
        let restoring = self.call(&guard.0, move || {
            Ok(store.restore_from(&volume, slot.as_ref(), &source, &request)?)
        });
        let restored = restoring.await?;
        let mut report = CopyReport {
            slots: restored.slots,
            not_kept: lost_properties(&restored.not_kept),
            was_resumed: self.is_resumed,
            ..CopyReport::default()
        };
        if let Some(previous) = restored.previous {
            report.previous = Some(file_path(&previous.path));
            report.not_saved = lost_properties(&previous.not_kept);
        }
        Ok(report)
    }

    /// Like [`Self::call`], for a copy. It is still transferred and verified while the nodes start.
    pub(crate) async fn copy<T: Send + 'static>(
        &self,
        store: &VolumeStore,
        save: impl FnOnce() -> Result<T, DataError> + Clone + Send + 'static,
    ) -> Result<T, DataError> {
        let mut saving = std::pin::pin!(self.call(store, save));
        let saved = tokio::select! {
            saved = &mut saving => Some(saved),
            () = store.until_read() => None,
        };
        (self.note_read)();
        if let Some(saved) = saved { saved } else { saving.await }
    }

    /// Makes a blocking call of `store`, and repeats it while the volume is locked.
    async fn call<T: Send + 'static>(
        &self,
        store: &VolumeStore,
        call: impl FnOnce() -> Result<T, DataError> + Clone + Send + 'static,
    ) -> Result<T, DataError> {
        let deadline = Instant::now() + if self.is_resumed { BUSY_WAIT_RESUMED } else { BUSY_WAIT };
        loop {
            let mut running = spawn_blocking(call.clone());
            let result = tokio::select! {
                biased;
                () = self.cancel.notified() => {
                    store.cancel();
                    return running.await?;
                }
                result = &mut running => result?,
            };
            let is_busy = matches!(result, Err(DataError::Volume(VolumeError::Busy(_))));
            if !is_busy || Instant::now() >= deadline {
                return result;
            }
            tokio::time::sleep(BUSY_PAUSE).await;
        }
    }
}
