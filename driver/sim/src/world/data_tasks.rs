//! The archives of the writer's volume, its restores, and the requests for both.

use std::{collections::BTreeMap, future::pending, io, sync::Arc, time::Duration};

use checkpoint::store::ResourceStore as _;
use driver_controller::{Archives, Controller};
use driver_data::{DataError, Done, Job, Schedule};
use driver_protocol::data_task::{DataOrder, DataRequest};
use executor_plugin::permit::Permit;
use executor_volume::VolumeError;
use reconciler_core::{
    backup::{self, ArchiveQuality},
    desired::BackupFile,
    id::LogicalNodeId,
    run_record::{DataAction, FilePath, RunRecord, SlotDataSet, VolumeAction, VolumeWork},
    time::Timestamp,
};

use super::{
    resources::Resource,
    work::{Effect, Worker},
};
use crate::{
    Defect,
    invariants::placement::is_writer,
    scenario::{rng::Rng, script::DataCommand},
    simulation::Simulation,
};

/// The time for which a restore writes.
const RESTORE_TIME: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Data {
    /// The archives that exist, each with whether it is consistent.
    pub(crate) archives: BTreeMap<String, bool>,
    /// The time at which each restore first wrote, by the name of its archive.
    pub(crate) restores: BTreeMap<String, u64>,
    /// The last time that a writer was started.
    pub(crate) writer_started: u64,
    /// For each copy of a busy writer's volume that became an archive, whether that was written meanwhile.
    pub(crate) copies_torn: Vec<bool>,
    pub(crate) claim_deleted_at: Option<Timestamp>,
}

/// The record of the run in the journal.
pub(crate) fn stored_record(sim: &Simulation) -> Arc<RunRecord> {
    sim.disk.recovered_ledger().run_record.unwrap_or_default()
}

pub(crate) fn running_writers(sim: &Simulation) -> impl Iterator<Item = &Resource> {
    sim.resources.leases.values().filter(|lease| lease.runs() && is_writer(sim, &lease.slot.group))
}

/// Converts a command into an order. Returns `None` if it has no subject.
pub(crate) fn order(
    sim: &Simulation,
    command: &DataCommand,
    state: &Controller,
) -> Option<DataOrder> {
    let name = format!("{}.tar", sim.now());
    let archive = FilePath(name.clone().into_bytes());
    let action = match command {
        DataCommand::Cancel => {
            return Some(DataOrder::Cancel(
                state.cluster().run_record().open_tasks().next()?.number,
            ));
        }
        DataCommand::BackUpNow => on_volume(state, VolumeAction::ScheduledBackup)?,
        DataCommand::Snapshot => on_volume(state, VolumeAction::Snapshot(archive))?,
        DataCommand::Restore => {
            let sha256 = String::new();
            on_volume(
                state,
                VolumeAction::Restore { archive, sha256, name, is_staged: false, release: 0 },
            )?
        }
        DataCommand::DeleteSlotData(id) => {
            let mut slot: LogicalNodeId = id.parse().ok()?;
            if sim.defect == Some(Defect::DataOfOtherSlot) {
                slot.index += 100;
            }
            let provider = state.shape().group(&slot.group)?.spec.provider.clone();
            let set =
                SlotDataSet { provider, id: id.clone(), location: name, slot, is_shared: false };
            DataAction::DeleteSlotData(vec![set])
        }
    };
    Some(DataOrder::Begin(DataRequest { action, override_maintenance: None }))
}

fn on_volume(state: &Controller, action: VolumeAction) -> Option<DataAction> {
    let volume = "data".parse().ok()?;
    let spec = state.shape().volume(&volume)?.clone();
    let work = VolumeWork { stop: true, ..VolumeWork::new(volume, spec, action) };
    Some(DataAction::Volume(Box::new(work)))
}

impl Worker {
    pub(crate) fn data_worker(self) -> driver_data::Worker {
        Arc::new(move |permit, job| Box::pin(self.clone().run_job(permit, job)))
    }

    async fn run_job(self, permit: Permit, job: Job) -> Result<Done, DataError> {
        if job.only_checks {
            return self.check_claim().await;
        }
        // Like a real store, it refuses to restore beneath a running node.
        if job.action.is_restore() && self.shared.with(|sim| running_writers(sim).next().is_some())
        {
            return Err(VolumeError::InUse("the volume is in use".to_owned()).into());
        }
        self.enter(&permit, Effect::Data(&job)).await;
        let Some(work) = job.action.on_volume() else { return Ok(Done::default()) };
        if let VolumeAction::Restore { name, .. } = &work.action {
            return self.restore(&job, name).await;
        }
        self.read_volume(work).await?;
        (job.note_read)();
        self.delay("transfer", 20_000).await;
        if self.shared.with(|sim| sim.defect == Some(Defect::BackupHangs)) {
            return pending().await;
        }
        let is_full = self.shared.with(|sim| {
            sim.record_activity();
            sim.now() < sim.full_until
        });
        if is_full {
            return Err(VolumeError::Io(io::ErrorKind::StorageFull.into()).into());
        }
        match Schedule::of(&job.shape, &job.record, &work.volume) {
            Some(schedule) if work.is_scheduled() => self.add_archive(&permit, schedule).await,
            Some(_) | None => Ok(Done::default()),
        }
    }

    /// Like a real store, it fails if the volume changes while it is read.
    async fn read_volume(&self, work: &VolumeWork) -> Result<(), DataError> {
        let had_writer = self.shared.with(|sim| running_writers(sim).next().is_some());
        self.delay("backup", 20_000).await;

        self.shared.with(|sim| {
            if !sim.setup().is_some_and(|setup| setup.busy_writer) {
                return Ok(());
            }
            let is_torn = had_writer || running_writers(sim).next().is_some();
            if is_torn && sim.defect != Some(Defect::TornCopyArchived) {
                sim.record_activity();
                return Err(VolumeError::Changed(format!("{} has changed", work.volume)).into());
            }
            sim.attachments.data.copies_torn.push(is_torn);
            Ok(())
        })
    }

    async fn check_claim(&self) -> Result<Done, DataError> {
        self.delay("check", 400).await;
        let is_deleted = self.shared.with(|sim| {
            sim.attachments.data.claim_deleted_at.is_some()
                && sim.defect != Some(Defect::ClaimDeletionUnreported)
        });
        if is_deleted {
            return Err(VolumeError::Io(io::Error::other("the claim is being deleted")).into());
        }
        Ok(Done::default())
    }

    async fn restore(&self, job: &Job, name: &str) -> Result<Done, DataError> {
        self.shared.with(|sim| {
            sim.log(&format!("driver {} restores the volume", self.process));
            let now = sim.now();
            sim.attachments.data.restores.entry(name.to_owned()).or_insert(now);
        });
        let is_cancelled = tokio::time::timeout(RESTORE_TIME, job.cancel.notified()).await.is_ok();
        self.delay("restore", 2_000).await;
        self.shared.with(Simulation::record_activity);
        if is_cancelled {
            return Err(VolumeError::Io(io::ErrorKind::Interrupted.into()).into());
        }
        Ok(Done::default())
    }

    /// A lost slot spoils half of the backups that have `stop`.
    async fn add_archive(
        &self,
        permit: &Permit,
        schedule: Schedule<'_>,
    ) -> Result<Done, DataError> {
        let started = schedule.started.as_millis();
        let path = format!("data-{started}.tar");
        let mut archive = BackupFile::new(path.clone(), 1);
        let mut kept = schedule.archives.to_vec();
        let is_spoiled = self.shared.with(|sim| {
            let is_spoiled =
                schedule.settings.stop && Rng::new(sim.seed, ("spoiled", started)).one_in(2);
            if is_spoiled && sim.defect != Some(Defect::FailedArchiveCounted) {
                archive.quality = ArchiveQuality::Partial;
            }
            let archives = &mut sim.attachments.data.archives;
            kept.retain(|old| archives.contains_key(&old.path));
            archives.insert(path.clone(), !is_spoiled);
            is_spoiled
        });
        kept.push(archive);
        for old in backup::expired(&kept, schedule.settings.keep.unwrap_or(u32::MAX), None) {
            permit.check()?;
            self.enter(permit, Effect::Prune(&old.path)).await;
            self.shared.with(|sim| sim.attachments.data.archives.remove(&old.path));
            kept.retain(|archive| *archive != old);
        }
        let problem = is_spoiled.then_some(DataError::LacksSlots(path));
        Ok(Done { archives: Some(Archives { kept, newest: None }), problem, ..Done::default() })
    }
}
