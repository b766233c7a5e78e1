//! Finds the archive of a restore, and puts it where a driver can read it after this command has ended.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
    time::Duration,
};

use driver_controller::system_clock;
use executor_util::atomic_file::if_found;
use executor_volume::{
    ArchivePlace, Contents, DatedArchive, NewArchive, VolumeError, create_private_dir,
};
use reconciler_core::{
    desired::Scheduled,
    run_record::{DataAction, VolumeAction, VolumeWork},
};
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
    save::describe,
    target::Target,
};

/// A verification that takes longer says so.
const QUIET_MAX: Duration = Duration::from_secs(3);

pub(super) struct Source {
    /// The archive as the user knows it.
    pub(super) shown: PathBuf,
    /// The file for the driver.
    place: ArchivePlace,
    origin: Origin,
}

enum Origin {
    /// The user's own file, a snapshot, or an archive on a host.
    InPlace,
    /// A file that was sent to the driver's server, which removes it when the connection ends.
    Sent,
    /// A copy from a host, for a driver or a host that cannot stream it. It has no name yet, so nothing
    /// is left of it if the user declines.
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
        let named = snapshot(context, target, &named).await?.unwrap_or(named);

        let dir = context.paths.dir().to_owned();
        let time = system_clock()().as_millis();
        let path = absolute(&dir.join(format!("restore-{}-{time}.tar", target.name)))?;
        let staged = ArchivePlace { host: None, path };

        let place = target.place(context, &named);
        if let Some(host) = place.host.clone() {
            let reader = target.reader.clone();
            let has_old_driver = known::has_old_driver(context).await?;
            return blocking(move || {
                if !has_old_driver && reader.can_stream_from(&host)? {
                    return Ok(Self { shown: named, place, origin: Origin::InPlace });
                }

                print::note(format!("fetching the archive from {host}"));
                create_private_dir(&dir)?;
                let archive = NewArchive::create(&staged.path)?;
                reader.fetch(&host, &place.path, &archive)?;
                Ok(Self { shown: named, place: staged, origin: Origin::Fetched(archive) })
            })
            .await;
        }

        if named.symlink_metadata().is_err() {
            let (named, volume) = (named.display(), &target.name);
            let text = format!("`{named}` is neither a snapshot of volume `{volume}` nor a file");
            return Err(Failure::new(Exit::Invalid, text).hint("levelhead volume list"));
        }

        let shown = absolute(&named)?;
        if let Some(command) = remote_command::current()
            && shown.starts_with(&command.files_root)
        {
            return Ok(Self { shown, place: staged, origin: Origin::Sent });
        }

        // A path such as `/dev/stdin` means another file to the driver. Reading it reports any error.
        // A kept directory may be a link, and its description is beside that.
        let real = fs::canonicalize(&shown).ok().filter(|real| !real.is_dir());
        let place = ArchivePlace { host: None, path: real.unwrap_or_else(|| shown.clone()) };
        Ok(Self { shown, place, origin: Origin::InPlace })
    }

    pub(super) fn name(&self) -> String {
        remote_command::shown(&self.shown.to_string_lossy()).into_owned()
    }

    /// Reads the whole archive. The inner error says what is wrong with it.
    pub(super) async fn verify(
        &self,
        target: &Target,
    ) -> Result<Result<Contents, String>, Failure> {
        let readable = match &self.origin {
            Origin::InPlace if self.place.host.is_some() => self.place.clone(),
            Origin::InPlace | Origin::Sent => ArchivePlace { host: None, path: self.shown.clone() },
            Origin::Fetched(archive) => ArchivePlace { host: None, path: archive.temporary_path() },
        };

        let Target { reader, slot, .. } = target.clone();
        let mut verifying =
            Box::pin(blocking(move || match reader.verify(slot.as_ref(), &readable) {
                Err(VolumeError::Invalid(why)) => Ok(Err(why)),
                other => other.map(Ok),
            }));
        if let Ok(verified) = tokio::time::timeout(QUIET_MAX, &mut verifying).await {
            return verified;
        }

        print::note(format!("verifying {}", self.name()));
        let verified = verifying.await?;
        if let Ok(contents) = &verified {
            print::note(format!("it has {}", describe(Some(&contents.manifest))));
        }
        Ok(verified)
    }

    pub(super) fn action(
        &self,
        context: &Context,
        target: &Target,
        sha256: &str,
        release: u64,
    ) -> DataAction {
        let restore = VolumeAction::Restore {
            release,
            archive: driver_data::file_path(&self.place.path),
            sha256: sha256.to_owned(),
            name: self.name(),
            is_staged: !matches!(self.origin, Origin::InPlace),
        };
        let file_host = self.place.host.clone();
        DataAction::Volume(Box::new(VolumeWork { file_host, ..target.work(context, restore) }))
    }

    /// Makes the driver's file exist, and returns it if it is a copy.
    pub(super) fn stage(self) -> Result<Option<PathBuf>, VolumeError> {
        let path = self.place.path;
        match self.origin {
            Origin::InPlace => return Ok(None),
            Origin::Sent => {
                if let Some(dir) = path.parent() {
                    create_private_dir(dir)?;
                }
                // A link takes no space, but cannot lead to another disk.
                if fs::hard_link(&self.shown, &path).is_err() {
                    fs::copy(&self.shown, &path)?;
                }
            }
            Origin::Fetched(archive) => {
                let is_cancelled = AtomicBool::new(false);
                archive.publish(&is_cancelled)?;
            }
        }
        Ok(Some(path))
    }

    /// The newest other scheduled backup that has files and is whole.
    pub(super) async fn newest_good(&self, context: &Context, target: &Target) -> Option<Self> {
        // The error names the bad archive in any case.
        let listed = scheduled(context, target).await.ok()??;
        for path in listed.with_files.into_iter().map(PathBuf::from) {
            if path != self.shown
                && let Ok(other) = Box::pin(Self::find(context, target, Some(path))).await
                && let Ok(Ok(_)) = other.verify(target).await
            {
                return Some(other);
            }
        }
        None
    }
}

/// Removes a staged copy, unless a restore that needs it is still open. A driver then removes it.
pub(super) fn discard(context: &Context, staged: &Path, action: &DataAction) {
    // Without the journal, nothing shows that the copy is no longer needed.
    let Ok(live) = known::live(context) else { return };

    let own = action.on_volume().map(|work| &work.action);
    let mut open = live.cluster().run_record().open_tasks();
    if open.any(|task| task.action.on_volume().map(|work| &work.action) == own) {
        return;
    }

    if let Err(error) = if_found(fs::remove_file(staged)) {
        print::note(format!("warning: cannot remove {}: {error}", staged.display()));
    }
}

/// The archives in the folder of the volume's schedule.
pub(super) async fn scheduled(
    context: &Context,
    target: &Target,
) -> Result<Option<DatedArchive>, Failure> {
    let reader = target.reader.clone();
    let base_dir = context.base_dir();
    let shape = context.loaded.shape.clone();
    let listed = blocking(move || Ok(reader.newest_backup(&base_dir, &shape))).await?;
    listed.map_err(crate::data_task::failure_of)
}

/// The path, or `HOST:PATH`, of the newest archive that the volume's schedule has written.
async fn latest(context: &Context, target: &Target) -> Result<PathBuf, Failure> {
    let volume = &target.name;
    let listed = scheduled(context, target).await?;

    let live = known::live(context)?;
    let firings = live.cluster().firings(live.shape(), &Scheduled::Backup(volume.clone()));
    let journaled = firings.and_then(|firings| firings.newest.as_ref());

    let archive = match (listed, journaled) {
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

/// The path of the newest snapshot that is called `name`.
async fn snapshot(
    context: &Context,
    target: &Target,
    name: &Path,
) -> Result<Option<PathBuf>, Failure> {
    // No snapshot has such a name, so its host need not be asked.
    if name.to_string_lossy().contains(['/', '.', ':']) {
        return Ok(None);
    }

    let snapshots = target.snapshots(context).await?.into_iter();
    let newest = snapshots
        .filter(|snapshot| name.as_os_str() == snapshot.name.as_str())
        .max_by_key(|snapshot| snapshot.manifest.as_ref().map(|manifest| manifest.created));
    Ok(newest.map(|snapshot| snapshot.path))
}
