//! One backup: writes the archive, runs `after`, and deletes the archives beyond `keep`.

use std::{
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::Arc,
};

use driver_controller::options::Options;
use driver_protocol::utc_second;
use driver_work::Task;
use executor_plugin::{
    BuildError, ProviderEnv,
    permit::{Permit, Revoked},
    volume::{Volume, VolumeError, VolumeStore, create_private_dir},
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

use super::after::{self, AfterError};

/// Carries out a backup. The simulator has its own.
pub type Archiver = Arc<dyn Fn(Permit, BackupRun) -> Task<Archived, BackupError> + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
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
    #[error("`after` {source}; the archive is {archive}")]
    After { archive: String, source: AfterError },
    #[error("cannot delete {path}: {source}")]
    Delete { path: String, source: io::Error },
    #[error(transparent)]
    Volume(#[from] VolumeError),
    #[error(transparent)]
    Revoked(#[from] Revoked),
    #[error(transparent)]
    Thread(#[from] JoinError),
}

/// A backup whose archive was written.
pub struct Archived {
    pub path: String,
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
}

/// Ends the copy of a task that is cancelled, which also removes its unfinished file.
struct CancelOnDrop(VolumeStore);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

pub(super) async fn run(permit: Permit, backup: BackupRun) -> Result<Archived, BackupError> {
    let dir = backup.directory()?;
    let time = utc_second(backup.started).to_string().replace(['-', ':'], "");
    let name = format!("{}-{}-{time}.tar", backup.shape.run, backup.volume);
    let archive = backup.save(dir.join(name)).await?;
    let path = archive.path.clone();

    // The copy may have taken hours, in which another driver may have taken over.
    permit.check()?;
    let after = backup.run_after(&path).await;
    let problem = after.err().map(|source| BackupError::After { archive: path.clone(), source });
    let mut archived = Archived { path, archives: backup.archives, problem };
    let Some(keep) = backup.settings.keep else { return Ok(archived) };

    // An earlier `to` has archives that the user has moved on from.
    archived.archives.retain(|old| Path::new(&old.path).parent() == Some(&dir));
    archived.archives.push(archive);
    let pruned = spawn_blocking(move || {
        if let Err(error) = prune(&permit, &mut archived.archives, keep) {
            archived.problem.get_or_insert(error);
        }
        archived
    });
    Ok(pruned.await?)
}

impl BackupRun {
    fn directory(&self) -> Result<PathBuf, BackupError> {
        let to = Path::new(&self.settings.to);
        let dir = match to.strip_prefix("~") {
            Ok(rest) => std::env::home_dir().ok_or(BackupError::NoHome)?.join(rest),
            Err(_) => self.options.base_dir.join(to),
        };
        let dir = std::path::absolute(dir).map_err(BackupError::Directory)?;
        Ok(dir.components().collect())
    }

    async fn save(&self, path: PathBuf) -> Result<BackupFile, BackupError> {
        let (volume, store) = self.open()?;
        let _cancel = CancelOnDrop(store.clone());
        let is_resumed = self.is_resumed;
        let saved = spawn_blocking(move || {
            let failed = |source| BackupError::Write { path: path.clone(), source };
            // An archive appears only once it is complete and verified.
            if !(is_resumed && path.exists()) {
                path.parent().map_or(Ok(()), create_private_dir).map_err(failed)?;
                store.save(&volume, None, &path)?;
            }
            let bytes = path.metadata().map_err(failed)?.len();
            Ok(BackupFile::new(path.to_string_lossy().into_owned(), bytes))
        });
        saved.await?
    }

    /// The volume, and the store of its provider.
    fn open(&self) -> Result<(Volume, VolumeStore), BackupError> {
        let Self { options, shape, volume, .. } = self;
        let mut named = shape.resources().iter().filter(|(id, _)| id.name == *volume);
        let spec = named.find_map(|(_, spec)| spec.as_volume()).ok_or(BackupError::Undeclared)?;
        let provider = &spec.provider;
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
        Ok((Volume::new(shape.uuid, volume.clone(), spec.clone()), store))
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

/// Deletes the oldest of `archives` until `keep` are left. A file that is gone or has been changed
/// is forgotten first, and so does not count.
fn prune(permit: &Permit, archives: &mut Vec<BackupFile>, keep: u32) -> Result<(), BackupError> {
    archives.retain(|archive| match fs::symlink_metadata(&archive.path) {
        Ok(file) => file.is_file() && file.len() == archive.bytes,
        Err(error) => error.kind() != ErrorKind::NotFound,
    });
    while archives.len() > keep as usize {
        permit.check()?;
        let oldest = &archives[0].path;
        fs::remove_file(oldest)
            .map_err(|source| BackupError::Delete { path: oldest.clone(), source })?;
        archives.remove(0);
    }
    Ok(())
}
