//! One backup: writes the archive, runs `after`, and deletes the archives beyond `keep`.

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::Duration,
};

use driver_controller::options::Options;
use driver_protocol::utc_second;
use executor_plugin::{
    ProviderEnv,
    volume::{Volume, VolumeStore, create_private_dir},
};
use reconciler_core::{
    desired::{Backup, BackupFile, ClusterShape},
    id::ResourceName,
    time::Timestamp,
};
use tokio::{io::AsyncReadExt as _, process::Command};

/// The time after which the `after` command is killed, so that it cannot end all later backups.
const AFTER_TIMEOUT: Duration = Duration::from_hours(6);
/// How much of the end of that command's error output is kept, in bytes.
const OUTPUT_KEPT: usize = 400;

/// The inputs of one backup.
pub(super) struct Task {
    pub(super) options: Arc<Options>,
    pub(super) shape: Arc<ClusterShape>,
    pub(super) volume: ResourceName,
    pub(super) settings: Backup,
    /// The journaled start of the backup, which names its archive.
    pub(super) started: Timestamp,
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

impl Task {
    /// Returns the path of the new archive, or the reason for a failure. `archives` are those of the
    /// schedule that `keep` may delete.
    pub(super) async fn run(self, archives: &mut Vec<BackupFile>) -> Result<String, String> {
        let (dir, volume) = (self.directory()?, &self.volume);
        let time = utc_second(self.started).to_string().replace(['-', ':'], "");
        let path = dir.join(format!("{}-{volume}-{time}.tar", self.shape.run));
        let archive = self.save(path).await?;
        let copied = self.run_after(&archive.path).await;
        let (shown, mut kept) = (archive.path.clone(), archives.clone());
        let Some(keep) = self.settings.keep else { return copied.map(|()| shown) };
        // An earlier `to` has archives that the user has moved on from.
        kept.retain(|old| Path::new(&old.path).parent() == Some(&dir));
        kept.push(archive);
        let (pruned, kept) = blocking(move || Ok((prune(&mut kept, keep), kept))).await?;
        *archives = kept;
        copied.and(pruned).map(|()| shown)
    }

    fn directory(&self) -> Result<PathBuf, String> {
        let to = Path::new(&self.settings.to);
        let dir = match to.strip_prefix("~") {
            Ok(rest) => std::env::home_dir().ok_or("the driver has no home directory")?.join(rest),
            Err(_) => self.options.base_dir.join(to),
        };
        let dir =
            std::path::absolute(dir).map_err(|error| format!("cannot resolve `to`: {error}"))?;
        Ok(dir.components().collect())
    }

    async fn save(&self, path: PathBuf) -> Result<BackupFile, String> {
        let (volume, store) = self.open()?;
        let (_cancel, is_resumed) = (CancelOnDrop(store.clone()), self.is_resumed);
        blocking(move || {
            let failed = |error| format!("cannot write {}: {error}", path.display());
            // An archive appears only once it is complete and verified.
            if !(is_resumed && path.exists()) {
                path.parent().map_or(Ok(()), create_private_dir).map_err(failed)?;
                store.save(&volume, None, &path).map_err(|error| error.to_string())?;
            }
            let bytes = path.metadata().map_err(failed)?.len();
            Ok(BackupFile::new(path.to_string_lossy().into_owned(), bytes))
        })
        .await
    }

    /// The volume, and the store of its provider.
    fn open(&self) -> Result<(Volume, VolumeStore), String> {
        let Self { options, shape, volume, .. } = self;
        let mut named = shape.resources().iter().filter(|(id, _)| id.name == *volume);
        let spec = named.find_map(|(_, spec)| spec.as_volume()).ok_or("it is not declared")?;
        let (provider, declared) = (&spec.provider, options.providers.get(&spec.provider));
        let env = ProviderEnv {
            state_dir: options.paths.provider(provider),
            base_dir: options.base_dir.clone(),
            secrets: options.secrets.clone(),
        };
        let store = declared
            .and_then(|it| Some(options.catalogue.get(&it.kind)?.volume_store(&it.options, &env)));
        let store = store.transpose().map_err(|error| format!("provider `{provider}`: {error}"))?;
        let store =
            store.flatten().ok_or_else(|| format!("provider `{provider}` cannot read volumes"))?;
        store.backend.set_shape(shape);
        Ok((Volume::new(shape.uuid, volume.clone(), spec.clone()), store))
    }

    async fn run_after(&self, archive: &str) -> Result<(), String> {
        let Some((program, arguments)) = self.settings.after.split_first() else { return Ok(()) };
        let failed = |why: String| format!("`after` {why}; the archive is {archive}");
        let mut child = Command::new(program)
            .args(arguments.iter().map(|word| word.replace("{archive}", archive)))
            .env("LEVELHEAD_ARCHIVE", archive)
            .env("LEVELHEAD_VOLUME", self.volume.as_str())
            .current_dir(&self.options.base_dir)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| failed(format!("cannot start `{program}`: {error}")))?;
        let (stderr, mut output) = (child.stderr.take(), Vec::new());
        // A process that the command leaves behind may keep the pipe open, so only the exit counts.
        let read = async {
            let mut buffer = [0; 1_024];
            if let Some(mut stderr) = stderr {
                while let Ok(length @ 1..) = stderr.read(&mut buffer).await {
                    output.extend_from_slice(&buffer[..length]);
                    output.drain(..output.len().saturating_sub(OUTPUT_KEPT));
                }
            }
            std::future::pending().await
        };
        let status = tokio::select! {
            biased;
            never = read => never,
            status = tokio::time::timeout(AFTER_TIMEOUT, child.wait()) => status,
        };
        match status {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(status)) => {
                let output = String::from_utf8_lossy(&output);
                let last = output.lines().map(str::trim).rfind(|line| !line.is_empty());
                let last = last.map(|line| format!(": {line}")).unwrap_or_default();
                Err(failed(format!("failed ({status}){last}")))
            }
            Ok(Err(error)) => Err(failed(format!("could not be awaited: {error}"))),
            Err(_elapsed) => Err(failed("did not finish within 6 hours".to_owned())),
        }
    }
}

/// Deletes the oldest of `archives` until `keep` are left. A file that is gone or has been changed
/// is forgotten first, and so does not count.
fn prune(archives: &mut Vec<BackupFile>, keep: u32) -> Result<(), String> {
    archives.retain(|it| match fs::symlink_metadata(&it.path) {
        Ok(file) => file.is_file() && file.len() == it.bytes,
        Err(error) => error.kind() != ErrorKind::NotFound,
    });
    while archives.len() > keep as usize {
        let oldest = &archives[0].path;
        fs::remove_file(oldest).map_err(|error| format!("cannot delete {oldest}: {error}"))?;
        archives.remove(0);
    }
    Ok(())
}

async fn blocking<T: Send + 'static>(
    job: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    tokio::task::spawn_blocking(job).await.unwrap_or_else(|error| Err(error.to_string()))
}
