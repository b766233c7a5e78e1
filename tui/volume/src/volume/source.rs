//! Finds the archive of a restore, and puts it where a driver can read it after this command has ended.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
};

use driver_controller::system_clock;
use executor_util::atomic_file::if_found;
use executor_volume::{NewArchive, VolumeError, create_private_dir};
use reconciler_core::{desired::Scheduled, id::ResourceName, run_record::VolumeAction};
use tui_session::{
    absolute_path::absolute,
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
    remote_command,
};

use super::{
    known::{self, blocking},
    target::Target,
};

pub(super) struct Source {
    /// The archive as the user knows it.
    pub(super) shown: PathBuf,
    /// The file for the driver.
    pub(super) path: PathBuf,
    origin: Origin,
}

enum Origin {
    /// The user's own file, or a snapshot.
    InPlace,
    /// A file that was sent to the driver's server, which removes it when the connection ends.
    Sent,
    /// A copy from a host. It has no name yet, so nothing is left of it if the user declines.
    Fetched(NewArchive),
}

impl Source {
    /// Without `named`, it is the newest scheduled backup.
    pub(super) async fn find(
        context: &Context,
        target: &Target,
        named: Option<PathBuf>,
    ) -> Result<Self, Failure> {
        let named = match named {
            Some(path) => path,
            None => latest(context, target).await?,
        };

        let dir = context.paths.dir().to_owned();
        let time = system_clock()().as_millis();
        let staged = absolute(&dir.join(format!("restore-{}-{time}.tar", target.name)))?;

        if let Some(HostPath { host, path }) = on_host(context, target, &named) {
            print::note(format!("fetching the archive from {host}"));
            let reader = target.reader.clone();
            return blocking(move || {
                create_private_dir(&dir)?;
                let archive = NewArchive::create(&staged)?;
                reader.fetch(&host, &path, &archive)?;
                Ok(Self { shown: named, path: staged, origin: Origin::Fetched(archive) })
            })
            .await;
        }

        let shown = snapshot_or_file(context, &target.name, &named)?;
        if let Some(command) = remote_command::current()
            && shown.starts_with(&command.files_root)
        {
            return Ok(Self { shown, path: staged, origin: Origin::Sent });
        }

        // A path such as `/dev/stdin` means another file to the driver. Reading it reports any error.
        let path = fs::canonicalize(&shown).unwrap_or_else(|_unreadable| shown.clone());
        Ok(Self { shown, path, origin: Origin::InPlace })
    }

    /// The path at which this command can read the archive.
    pub(super) fn readable(&self) -> PathBuf {
        if let Origin::Fetched(archive) = &self.origin {
            archive.temporary_path()
        } else {
            self.shown.clone()
        }
    }

    pub(super) fn action(&self, sha256: &str, release: u64) -> VolumeAction {
        VolumeAction::Restore {
            release,
            archive: driver_data::file_path(&self.path),
            sha256: sha256.to_owned(),
            name: remote_command::shown(&self.shown.to_string_lossy()).into_owned(),
            is_staged: !matches!(self.origin, Origin::InPlace),
        }
    }

    /// Makes [`Self::path`] exist, and returns it if it is a copy.
    pub(super) fn stage(self) -> Result<Option<PathBuf>, VolumeError> {
        match self.origin {
            Origin::InPlace => return Ok(None),
            Origin::Sent => {
                if let Some(dir) = self.path.parent() {
                    create_private_dir(dir)?;
                }
                // A link takes no space, but cannot lead to another disk.
                if fs::hard_link(&self.shown, &self.path).is_err() {
                    fs::copy(&self.shown, &self.path)?;
                }
            }
            Origin::Fetched(archive) => {
                let is_cancelled = AtomicBool::new(false);
                archive.publish(&is_cancelled)?;
            }
        }
        Ok(Some(self.path))
    }
}

/// Removes a staged copy, unless a restore that needs it is still open. A driver then removes it.
pub(super) fn discard(context: &Context, staged: &Path, action: &VolumeAction) {
    // Without the journal, nothing shows that the copy is no longer needed.
    let Ok(live) = known::live(context) else { return };

    let open = live.cluster().run_record().open_tasks();
    if open.filter_map(|task| task.action.on_volume()).any(|work| work.action == *action) {
        return;
    }

    if let Err(error) = if_found(fs::remove_file(staged)) {
        print::note(format!("warning: cannot remove {}: {error}", staged.display()));
    }
}

/// A file on a host of the volume's provider.
struct HostPath {
    host: String,
    path: PathBuf,
}

/// Reads `named` as `HOST:PATH`, unless a local file has that name.
fn on_host(context: &Context, target: &Target, named: &Path) -> Option<HostPath> {
    if named.exists() {
        return None;
    }

    // The name of a host may have colons, so each one is tried as a prefix.
    let pool = context.loaded.shape.placement().pools.get(&target.reader.volume.spec.provider)?;
    pool.sites.keys().find_map(|host| {
        let path = named.to_str()?.strip_prefix(host)?.strip_prefix(':')?;
        Some(HostPath { host: host.clone(), path: path.into() })
    })
}

/// The path, or `HOST:PATH`, of the newest archive that the volume's schedule has written.
async fn latest(context: &Context, target: &Target) -> Result<PathBuf, Failure> {
    let volume = &target.name;
    let reader = target.reader.clone();
    let base_dir = context.base_dir();
    let shape = context.loaded.shape.clone();
    let listed = blocking(move || Ok(reader.newest_backup(&base_dir, &shape))).await?;

    let live = known::live(context)?;
    let firings = live.cluster().firings(live.shape(), &Scheduled::Backup(volume.clone()));
    let journaled = firings.and_then(|firings| firings.newest.as_ref());

    let archive = match (listed.map_err(crate::data_task::failure_of)?, journaled) {
        (None, None) => {
            let text = format!("volume `{volume}` has no scheduled backup yet");
            return Err(
                Failure::new(Exit::Invalid, text).hint("name a backup in place of --latest")
            );
        }
        (None, Some(journaled)) => return Ok(journaled.archive.clone().into()),
        // The journal knows a later backup than any in the schedule's folder.
        (Some(listed), Some(journaled))
            if journaled.at >= listed.created && journaled.archive != listed.path =>
        {
            return Ok(journaled.archive.clone().into());
        }
        (Some(listed), _) => listed,
    };

    // The backup may have run after the loss that this restore is meant to undo.
    if let Some(earlier) = archive.last_with_files {
        let text = format!("the newest backup of `{volume}`, {}, has no files", archive.path);
        let hint = format!("name a backup in place of --latest; the last with files is {earlier}");
        return Err(Failure::new(Exit::Invalid, text).hint(hint));
    }
    Ok(archive.path.into())
}

/// The newest snapshot with the given name, or else the file.
fn snapshot_or_file(
    context: &Context,
    volume: &ResourceName,
    source: &Path,
) -> Result<PathBuf, Failure> {
    let snapshots = known::snapshots(context)?.remove(volume).unwrap_or_default();
    let newest = snapshots
        .into_iter()
        .filter(|snapshot| source.as_os_str() == snapshot.name.as_str())
        .max_by_key(|snapshot| snapshot.manifest.as_ref().map(|manifest| manifest.created));
    if let Some(snapshot) = newest {
        return Ok(snapshot.path);
    }

    if source.symlink_metadata().is_ok() {
        return absolute(source);
    }

    let source = source.display();
    let text = format!("`{source}` is neither a snapshot of volume `{volume}` nor a file");
    Err(Failure::new(Exit::Invalid, text).hint("levelhead volume list"))
}
