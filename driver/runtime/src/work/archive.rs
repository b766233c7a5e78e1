//! One backup: writes the archive, runs `after`, and deletes the archives beyond `keep`.

use std::{
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::Arc,
};

use driver_controller::options::Options;
use driver_protocol::utc_second;
use driver_work::{Task, Wake};
use executor_plugin::{
    BuildError, ProviderEnv,
    permit::{Permit, Revoked},
    volume::{ArchiveInfo, Volume, VolumeError, VolumeStore},
};
use reconciler_core::{
    desired::{Backup, BackupFile, ClusterShape},
    id::{ProviderName, ResourceName},
    redact::Redacted,
    time::Timestamp,
};
use tokio::{
    process::Command,
    task::{JoinError, spawn_blocking},
};

use super::{
    after::{self, AfterError},
    before::BeforeError,
    destination::Destination,
};

/// Carries out a backup. The simulator has its own.
pub type Archiver = Arc<dyn Fn(Permit, BackupRun) -> Task<Archived, BackupError> + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("its host {0} is unreachable, so no node was stopped")]
    HostUnreachable(String),
    #[error("it is not declared")]
    Undeclared,
    #[error("the driver has no home directory")]
    NoHome,
    #[error("cannot resolve `to`: {0}")]
    Directory(#[source] io::Error),
    #[error("provider `{provider}`: {source}")]
    Provider { provider: ProviderName, source: BuildError },
    #[error("provider `{0}` cannot read volumes")]
    Unsupported(ProviderName),
    #[error("{0}")]
    OtherBackend(Redacted),
    #[error("cannot write {}: {source}", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error("`before` {0}")]
    Before(#[from] BeforeError),
    #[error("a writer was not stopped, so {0} may be inconsistent")]
    NotStopped(String),
    #[error("`after` {source}; the archive is {archive}")]
    After { archive: String, source: AfterError },
    #[error("cannot delete {path}: {source}")]
    Delete { path: String, source: VolumeError },
    #[error(transparent)]
    Volume(#[from] VolumeError),
    #[error(transparent)]
    Revoked(#[from] Revoked),
    #[error(transparent)]
    Thread(#[from] JoinError),
}

/// A backup whose archive was written.
pub struct Archived {
    /// Its path, or `HOST:PATH`.
    pub path: String,
    /// True if it is on the volume's machine, and no `after` command may have copied it.
    pub is_beside_volume: bool,
    pub host: Option<String>,
    /// The archives that the schedule has now.
    pub archives: Vec<BackupFile>,
    /// A failure of `after`, or of the deletion of older archives.
    pub problem: Option<BackupError>,
}

/// The inputs of one backup.
pub struct BackupRun {
    pub(super) options: Arc<Options>,
    pub(super) shape: Arc<ClusterShape>,
    pub volume: ResourceName,
    pub(super) settings: Backup,
    /// The archives of the schedule, which `keep` may delete.
    pub(super) archives: Vec<BackupFile>,
    /// The journaled start of the backup, which names its archive.
    pub started: Timestamp,
    /// True if an earlier driver began the backup, and may have written the archive.
    pub(super) is_resumed: bool,
    /// Call it once the volume is read. The nodes that were stopped then start again.
    pub note_read: Wake,
}

/// Ends the copy of a task that is cancelled, which also removes its unfinished file.
pub(super) struct CancelOnDrop(pub(super) VolumeStore);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

pub(super) async fn run(permit: Permit, backup: BackupRun) -> Result<Archived, BackupError> {
    let dir = backup.directory()?;
    let time = utc_second(backup.started).to_string().replace(['-', ':'], "");
    let name = format!("{}-{}-{time}.tar", backup.shape.run, backup.volume);
    let destination = backup.open()?;
    let _cancel = CancelOnDrop(destination.store.clone());
    let (saved, is_beside) = backup.save(&destination, dir.join(name)).await?;
    let mut archive = BackupFile::new(saved.path, saved.bytes);
    archive.host.clone_from(&destination.host);
    let path = archive
        .host
        .as_ref()
        .map_or(archive.path.clone(), |host| format!("{host}:{}", archive.path));

    // The copy may have taken hours, in which another driver may have taken over.
    permit.check()?;
    let after = backup.run_after(&path).await;
    let problem = after.err().map(|source| BackupError::After { archive: path.clone(), source });
    let is_beside_volume = is_beside && backup.settings.after.is_empty();
    let mut archived = Archived {
        path,
        is_beside_volume,
        host: archive.host.clone(),
        archives: backup.archives,
        problem,
    };
    if backup.settings.stop && !saved.writers_stopped {
        archived.problem.get_or_insert(BackupError::NotStopped(archived.path.clone()));
    }
    let Some(keep) = backup.settings.keep else { return Ok(archived) };

    // An earlier `to` has archives that the user has moved on from.
    archived.archives.retain(|old| {
        old.host == archive.host
            && Path::new(&old.path).parent() == Path::new(&archive.path).parent()
    });
    archived.archives.push(archive);
    let pruned = spawn_blocking(move || {
        if let Err(error) = destination.prune(&permit, &mut archived.archives, keep) {
            archived.problem.get_or_insert(error);
        }
        archived
    });
    Ok(pruned.await?)
}

pub(super) fn open_store(
    options: &Options,
    shape: &ClusterShape,
    provider: &ProviderName,
) -> Result<VolumeStore, BackupError> {
    let unsupported = || BackupError::Unsupported(provider.clone());
    let declared = options.providers.get(provider).ok_or_else(unsupported)?;
    let factory = options.catalogue.get(&declared.kind).ok_or_else(unsupported)?;
    let env = ProviderEnv {
        state_dir: options.paths.provider(provider),
        base_dir: options.base_dir.clone(),
        secrets: options.secrets.clone(),
    };
    let store = factory
        .volume_store(&declared.options, &env)
        .map_err(|source| BackupError::Provider { provider: provider.clone(), source })?
        .ok_or_else(unsupported)?;
    store.backend.set_shape(shape);
    Ok(store)
}

impl BackupRun {
    fn directory(&self) -> Result<PathBuf, BackupError> {
        let to = Path::new(&self.settings.to);
        if self.settings.host.is_some() {
            return Ok(to.to_owned());
        }
        let dir = match to.strip_prefix("~") {
            Ok(rest) => std::env::home_dir().ok_or(BackupError::NoHome)?.join(rest),
            Err(_) => self.options.base_dir.join(to),
        };
        let dir = std::path::absolute(dir).map_err(BackupError::Directory)?;
        Ok(dir.components().collect())
    }

    /// Returns the archive, and whether it is on the volume's machine.
    async fn save(
        &self,
        destination: &Destination,
        path: PathBuf,
    ) -> Result<(ArchiveInfo, bool), BackupError> {
        let own = destination.clone();
        let is_resumed = self.is_resumed;
        let is_local = self.options.machine_local().contains(&own.volume.spec.provider);
        let mut saving = spawn_blocking(move || {
            // An archive appears only once it is complete and verified.
            if !(is_resumed && own.find(&path)?.is_some()) {
                own.save(&path)?;
            }
            let saved = own
                .find(&path)?
                .ok_or(BackupError::Write { path, source: ErrorKind::NotFound.into() })?;
            Ok((saved, is_local || own.is_host_of_volume()))
        });
        let saved = tokio::select! {
            saved = &mut saving => Some(saved),
            () = destination.store.until_read() => None,
        };
        (self.note_read)();
        if let Some(saved) = saved { saved? } else { saving.await? }
    }

    fn open(&self) -> Result<Destination, BackupError> {
        let Self { options, shape, volume, .. } = self;
        let mut named = shape.resources().iter().filter(|(id, _)| id.name == *volume);
        let spec = named.find_map(|(_, spec)| spec.as_volume()).ok_or(BackupError::Undeclared)?;
        let store = open_store(options, shape, &spec.provider)?;
        Ok(Destination {
            volume: Volume::new(shape.uuid, volume.clone(), spec.clone()),
            store,
            host: self.settings.host.clone(),
        })
    }

    async fn run_after(&self, archive: &str) -> Result<(), AfterError> {
        let Some((program, arguments)) = self.settings.after.split_first() else { return Ok(()) };
        let mut command = Command::new(program);
        command
            .args(arguments.iter().map(|word| word.replace("{archive}", archive)))
            .env("LEVELHEAD_ARCHIVE", archive)
            .env("LEVELHEAD_VOLUME", self.volume.as_str())
            .current_dir(&self.options.base_dir);
        after::run(command).await
    }
}
