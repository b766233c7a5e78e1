//! One scheduled backup: writes the archive, runs `after`, and deletes the archives beyond `keep`.

use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
};

use driver_controller::Archives;
use driver_protocol::utc_second;
use executor_plugin::permit::Permit;
use executor_util::task::spawn_blocking;
use executor_volume::{ArchiveInfo, DatedArchive, HostPath, Series, VolumeStore};
use reconciler_core::{
    backup::{ArchiveQuality, NewestBackup},
    desired::{Backup, BackupFile, ClusterShape, Scheduled},
    id::ResourceName,
    run_record::{CopyReport, RunRecord, VolumeWork},
    time::Timestamp,
};
use tokio::process::Command;

use crate::{
    after::{self, AfterError},
    destination::Destination,
    error::DataError,
    job::{Done, Job},
    store::CancelOnDrop,
};

/// A schedule of backups with an open run.
pub struct Schedule<'a> {
    pub settings: &'a Backup,
    /// The archives that `keep` may delete.
    pub archives: &'a [BackupFile],
    /// The journaled start of the run, which names its archive.
    pub started: Timestamp,
}

impl<'a> Schedule<'a> {
    pub fn of(
        shape: &'a ClusterShape,
        record: &'a RunRecord,
        volume: &ResourceName,
    ) -> Option<Self> {
        let firings = record.timetable.get(&Scheduled::Backup(volume.clone()))?;
        Some(Self {
            settings: shape.run_settings().backups.get(volume)?,
            archives: &firings.archives,
            started: firings.open()?.started.unwrap_or_default(),
        })
    }
}

pub(crate) async fn run(permit: Permit, job: &Job, work: &VolumeWork) -> Result<Done, DataError> {
    let Schedule { settings, archives, started } =
        Schedule::of(&job.shape, &job.record, &work.volume).ok_or(DataError::Undeclared)?;
    let time = utc_second(started).to_string().replace(['-', ':'], "");
    let name = format!("{}-{}-{time}.tar", job.shape.run, work.volume);
    let (store, volume) = job.open(work)?;
    let _cancel = CancelOnDrop(store.clone());
    let destination = Destination { volume, store, host: settings.host.clone() };
    let (saved, is_beside) =
        save(job, &destination, directory(&job.options.base_dir, settings)?.join(name)).await?;
    let mut archive = BackupFile::new(saved.path, saved.bytes);
    archive.is_empty = saved.is_empty;
    archive.host.clone_from(&destination.host);
    let path = archive
        .host
        .as_ref()
        .map_or(archive.path.clone(), |host| format!("{host}:{}", archive.path));

    // The copy may have taken hours, in which another driver may have taken over.
    permit.check()?;
    let mut problem = None;
    if let Err(source) = run_after(job, settings, &work.volume, &path).await {
        archive.quality = ArchiveQuality::AfterFailed;
        problem = Some(DataError::After { archive: path.clone(), source });
    }
    let mut newest = None;
    if saved.lacks_slots {
        archive.quality = ArchiveQuality::Partial;
        problem.get_or_insert(DataError::LacksSlots(path.clone()));
    } else {
        newest = Some(NewestBackup {
            at: started,
            archive: path.clone(),
            host: archive.host.clone(),
            is_beside_volume: is_beside && settings.after.is_empty(),
        });
    }
    if saved.is_empty && problem.is_none() {
        problem = check_empty(job, &destination.store, &work.volume, &path).await.err();
    }

    let mut kept = archives.to_vec();
    if let Some(keep) = settings.keep {
        // An earlier `to` has archives that the user has moved on from.
        kept.retain(|old| {
            old.host == archive.host
                && Path::new(&old.path).parent() == Path::new(&archive.path).parent()
        });
        kept.push(archive);
        let reversion = job.record.reverted.get(&work.volume).cloned();
        let pruning = spawn_blocking(move || {
            (destination.prune(&permit, &mut kept, keep, reversion.as_ref()), kept)
        });
        let pruned;
        (pruned, kept) = pruning.await?;
        problem = problem.or(pruned.err());
    }
    let report = CopyReport { archive: Some(path), ..CopyReport::default() };
    Ok(Done { report, archives: Some(Archives { kept, newest }), problem })
}

/// Fails if an earlier archive has files. The volume has then more likely lost them than been cleared.
async fn check_empty(
    job: &Job,
    store: &VolumeStore,
    volume: &ResourceName,
    archive: &str,
) -> Result<(), DataError> {
    let store = store.clone();
    let volume = volume.clone();
    let options = Arc::clone(&job.options);
    let shape = Arc::clone(&job.shape);
    let found =
        spawn_blocking(move || newest(&store, &options.base_dir, &shape, &volume)).await??;

    match found.and_then(|newest| newest.last_with_files) {
        Some(earlier) => Err(DataError::Empty { archive: archive.to_owned(), earlier }),
        None => Ok(()),
    }
}

/// The newest consistent archive that the schedule of `volume` has written. One on a host is named
/// `HOST:PATH`. It blocks.
pub(crate) fn newest(
    store: &VolumeStore,
    base_dir: &Path,
    shape: &ClusterShape,
    volume: &ResourceName,
) -> Result<Option<DatedArchive>, DataError> {
    let Some(settings) = shape.run_settings().backups.get(volume) else { return Ok(None) };
    let series = Series {
        prefix: format!("{}-{volume}-", shape.run),
        run: shape.uuid,
        volume: volume.clone(),
        needs_stop: settings.stop,
    };
    let dir = directory(base_dir, settings)?;
    let Some(host) = &settings.host else {
        return series.newest_in(&dir).map_err(DataError::Directory);
    };
    let dir = HostPath { run: shape.uuid, host, path: &dir };
    let found = store.hosts()?.newest_archive(dir, series)?;
    Ok(found.map(|archive| DatedArchive {
        created: archive.created,
        path: format!("{host}:{}", archive.path),
        last_with_files: archive.last_with_files.map(|path| format!("{host}:{path}")),
        with_files: archive.with_files.iter().map(|path| format!("{host}:{path}")).collect(),
    }))
}

fn directory(base_dir: &Path, settings: &Backup) -> Result<PathBuf, DataError> {
    let to = Path::new(&settings.to);
    if settings.host.is_some() {
        return Ok(to.to_owned());
    }
    let dir = match to.strip_prefix("~") {
        Ok(rest) => std::env::home_dir().ok_or(DataError::NoHome)?.join(rest),
        Err(_) => base_dir.join(to),
    };
    let dir = std::path::absolute(dir).map_err(DataError::Directory)?;
    Ok(dir.components().collect())
}

/// Returns the archive, and whether it is on the volume's machine.
async fn save(
    job: &Job,
    destination: &Destination,
    path: PathBuf,
) -> Result<(ArchiveInfo, bool), DataError> {
    let own = destination.clone();
    let is_resumed = job.is_resumed;
    let is_local = job.options.machine_local().contains(&own.volume.spec.provider);
    let saving = job.copy(&destination.store, move || {
        // An archive appears only once it is complete and verified.
        if !(is_resumed && own.find(&path)?.is_some()) {
            own.save(&path)?;
        }
        let saved = own
            .find(&path)?
            .ok_or(DataError::Write { path, source: ErrorKind::NotFound.into() })?;
        Ok((saved, is_local || own.is_host_of_volume()))
    });
    saving.await
}

async fn run_after(
    job: &Job,
    settings: &Backup,
    volume: &ResourceName,
    archive: &str,
) -> Result<(), AfterError> {
    let Some((program, arguments)) = settings.after.split_first() else { return Ok(()) };
    let mut command = Command::new(program);
    command
        .args(arguments.iter().map(|word| word.replace("{archive}", archive)))
        .env("LEVELHEAD_ARCHIVE", archive)
        .env("LEVELHEAD_VOLUME", volume.as_str())
        .current_dir(&job.options.base_dir);
    after::run(command).await
}
