//! Restores a volume by putting a new directory in the place of its own. The old one is kept as a
//! snapshot, so the restore needs room only for the new content.
//!
//! 1. A [`Swap`] is recorded, with the inode of the old directory.
//! 2. The new content is written beside the volume, verified and synced.
//! 3. The two directories are exchanged in one step.
//! 4. The old one is moved to the snapshots, and gets its description.
//!
//! After a kill, the inode shows whether the third step has happened. The next user of the volume then
//! does the fourth, or removes the new content.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::{MetadataExt as _, symlink},
    path::{Path, PathBuf},
};

use executor_os::files::exchange;
use executor_util::{atomic_file, disk::Room};
use reconciler_model::id::LogicalNodeId;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{
    archive::{item::Source, manifest::Manifest},
    backend::{Part, Volume},
    error::{VolumeError, cannot, if_found},
    file_tree::{self, is_mount_point, remove_tree, staging},
    losses::Losses,
    restore::{PREVIOUS, RestoreRequest},
    snapshots::SavedCopy,
    state::{Marker, create_private_dir},
    store::VolumeStore,
    undo::{Changed, Undo},
};

/// The description of the kept directory `NAME`, in `NAME.json` beside it.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Kept {
    /// Its `sha256` only tells it from other snapshots.
    pub(crate) manifest: Manifest,
    pub(crate) slot: Option<LogicalNodeId>,
    pub(crate) replaced_by: RestoreRequest,
}

impl Kept {
    /// `None` unless `dir` is a directory with a description.
    pub(crate) fn of(dir: &Path) -> Option<Self> {
        let json = fs::read(dir.with_extension("json")).ok()?;
        serde_json::from_slice(&json).ok().filter(|_| dir.is_dir())
    }
}

/// An exchange that has begun.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Swap {
    /// The name of the snapshot.
    name: String,
    dir: PathBuf,
    old_inode: u64,
    kept: Kept,
}

impl Swap {
    /// The place of the old directory if the snapshots are on another file system. They then have a link.
    fn beside(&self) -> PathBuf {
        let volume = self.dir.file_name().unwrap_or_default().display();
        self.dir.with_file_name(format!(".{volume}.{}", self.name))
    }

    fn is_old(&self, dir: &Path) -> io::Result<bool> {
        let found = if_found(dir.metadata()).map_err(cannot("read", dir))?;
        Ok(found.is_some_and(|found| found.ino() == self.old_inode))
    }
}

impl VolumeStore {
    /// The directory of a present part, if it can be replaced and kept.
    pub(super) fn swappable(&self, part: Part<'_>) -> io::Result<Option<PathBuf>> {
        let Some(directory) = self.backend.directory(part)? else { return Ok(None) };
        // Partial content is not worth a snapshot.
        if !directory.is_replaceable || self.state(part.volume).has(Marker::Incomplete, part)? {
            return Ok(None);
        }

        let dir = fs::canonicalize(&directory.path)?;
        let is_writable = rustix::fs::access(dir.join(".."), rustix::fs::Access::WRITE_OK).is_ok();
        if is_mount_point(&dir)? || !is_writable || dir.to_str().is_none() {
            return Ok(None);
        }

        let device = dir.metadata()?.dev();
        let snapshots = Room::at(self.snapshots().root());
        let can_keep =
            directory.keeps_neighbours || snapshots.is_some_and(|room| room.device == device);
        Ok(can_keep.then_some(dir))
    }

    /// Replaces the content of `part`, and returns the snapshot of the old one. Returns `None`, having
    /// changed nothing, if its directory cannot be exchanged.
    pub(super) fn swap(
        &self,
        part: Part<'_>,
        content: Source<'_>,
        request: &RestoreRequest,
    ) -> Result<Option<SavedCopy>, VolumeError> {
        let Some(dir) = self.swappable(part)? else { return Ok(None) };
        let swap = self.describe_swap(part, dir, request)?;
        if swap.beside().symlink_metadata().is_ok() {
            return Ok(None);
        }

        // An earlier release may have left this.
        let new = staging(&swap.dir);
        remove_tree(&new).map_err(cannot("remove", &new))?;

        let parts = vec![Changed { slot: part.slot.cloned(), was_present: true }];
        self.record_undo(part.volume, &Undo { snapshot: None, parts, swap: Some(swap.clone()) })?;

        let written = create_private_dir(&new)
            .and_then(|()| file_tree::unpack(&new, content))
            .and_then(|()| self.backend.forget_content(part));
        if written.is_ok()
            && let Err(error) = exchange(&new, &swap.dir)
        {
            tracing::info!(%error, "cannot exchange the directory of {part}");
        }

        let settled = self.settle(part.volume, &swap);
        if let Err(error) = written {
            return Err(io::Error::other(format!("{error}; the volume is as it was before")).into());
        }
        settled.map_err(|error| {
            let text = format!("the restore may have replaced the content, but {error}");
            io::Error::other(text).into()
        })
    }

    fn describe_swap(
        &self,
        part: Part<'_>,
        dir: PathBuf,
        request: &RestoreRequest,
    ) -> Result<Swap, VolumeError> {
        let archive = self.snapshots().next(&part.volume.name, PREVIOUS)?;
        archive.parent().map_or(Ok(()), create_private_dir)?;
        let name = archive.file_stem().unwrap_or_default().to_string_lossy().into_owned();

        let mut manifest = Manifest::new(part.volume, true, part.slot.is_some());
        let mut count = |item: &_, _: &mut dyn io::Read| {
            manifest.count(item);
            Ok(())
        };
        file_tree::walk(&dir, &mut count, &mut Losses::default())?;
        manifest.sha256 = hex::encode(Sha256::digest(format!("{name} {manifest:?}")));

        let kept = Kept { manifest, slot: part.slot.cloned(), replaced_by: request.clone() };
        Ok(Swap { name, old_inode: dir.metadata()?.ino(), dir, kept })
    }

    /// Ends a swap at any stage. Returns the snapshot if the directories have been exchanged.
    pub(super) fn settle(
        &self,
        volume: &Volume,
        swap: &Swap,
    ) -> Result<Option<SavedCopy>, VolumeError> {
        let spare = staging(&swap.dir);
        if swap.is_old(&swap.dir)? {
            remove_tree(&spare).map_err(cannot("remove", &spare))?;
            self.forget_undo(volume)?;
            return Ok(None);
        }

        let target = self.snapshots().path(&volume.name, &swap.name)?.with_extension("");
        let beside = swap.beside();
        if swap.is_old(&spare)? && fs::rename(&spare, &target).is_err() {
            fs::rename(&spare, &beside).map_err(cannot("rename", &spare))?;
        }
        if swap.is_old(&beside)? && !target.is_symlink() {
            symlink(&beside, &target).map_err(cannot("create", &target))?;
        }

        // The files may have been copied to another disk since, which gives them other inodes.
        if !swap.is_old(&target)? {
            tracing::warn!(path = %spare.display(), "cannot tell what a restore has left; it stays");
            self.forget_undo(volume)?;
            return Ok(None);
        }

        // The description must not get to its disk before the exchange does.
        let parent = swap.dir.join("..");
        File::open(&parent).and_then(|dir| dir.sync_all()).map_err(cannot("sync", &parent))?;

        let description = target.with_extension("json");
        let json = serde_json::to_vec(&swap.kept).map_err(io::Error::from)?;
        atomic_file::replace(&description, json.as_slice(), atomic_file::PRIVATE)
            .map_err(cannot("write", &description))?;
        self.forget_undo(volume)?;
        Ok(Some(SavedCopy::read(target)))
    }
}

#[cfg(test)]
mod tests {
    use std::{
        panic::{AssertUnwindSafe, catch_unwind},
        sync::Arc,
    };

    use reconciler_model::{
        desired::VolumeSpec,
        effect::EffectFailure,
        id::{Fence, Uuid},
    };

    use super::*;
    use crate::{
        ArchivePlace, VolumeUser,
        archive::item::Sink,
        backend::{Directory, Found, VolumeBackend},
    };

    /// One volume, which is this directory.
    #[derive(Debug)]
    struct Plain(PathBuf);

    impl VolumeBackend for Plain {
        fn admit(&self, _: Fence) -> Result<(), EffectFailure> {
            Ok(())
        }

        fn location(&self, _: Part<'_>) -> String {
            self.0.display().to_string()
        }

        fn find(&self, _: Part<'_>) -> io::Result<Found> {
            Ok(if self.0.exists() { Found::Present } else { Found::Absent })
        }

        fn slots(&self, _: &Volume) -> io::Result<Vec<LogicalNodeId>> {
            Ok(Vec::new())
        }

        fn create(&self, _: Part<'_>) -> io::Result<()> {
            fs::create_dir(&self.0)
        }

        fn delete(&self, _: Part<'_>) -> io::Result<()> {
            remove_tree(&staging(&self.0)).and_then(|()| remove_tree(&self.0))
        }

        fn size(&self, _: Part<'_>) -> Option<u64> {
            None
        }

        fn users(&self, _: Part<'_>) -> io::Result<Vec<VolumeUser>> {
            Ok(Vec::new())
        }

        fn export(&self, _: Part<'_>, sink: Sink<'_>, losses: &mut Losses) -> io::Result<()> {
            file_tree::walk(&self.0, sink, losses)
        }

        fn directory(&self, _: Part<'_>) -> io::Result<Option<Directory>> {
            let path = self.0.clone();
            Ok(Some(Directory { path, is_replaceable: true, keeps_neighbours: true }))
        }

        fn overwrite(&self, _: Part<'_>, content: Source<'_>) -> io::Result<()> {
            file_tree::overwrite(&self.0, content)
        }
    }

    /// A volume whose file `row` says "present", and an archive in which it says "saved".
    struct Rig {
        home: tempfile::TempDir,
        dir: PathBuf,
        store: VolumeStore,
        volume: Volume,
        archive: ArchivePlace,
        request: RestoreRequest,
    }

    impl Rig {
        fn new() -> Self {
            let home = tempfile::tempdir().unwrap();
            let dir = home.path().canonicalize().unwrap().join("volumes/data");
            fs::create_dir_all(&dir).unwrap();
            let store = VolumeStore::within(Arc::new(Plain(dir.clone())), home.path());
            let spec = VolumeSpec::new("process".parse().unwrap());
            let volume = Volume::new(Uuid::from_bytes([1; 16]), "data".parse().unwrap(), spec);

            fs::write(dir.join("row"), "saved").unwrap();
            let saved = store.save(&volume, None, &home.path().join("saved.tar")).unwrap();
            fs::write(dir.join("row"), "present").unwrap();

            let sha256 = saved.manifest.unwrap().sha256;
            let request = RestoreRequest { task: 1, sha256, is_resumed: false };
            let archive = ArchivePlace { host: None, path: saved.path };
            Self { home, dir, store, volume, archive, request }
        }

        /// Leaves a restore as a kill does once the new content is written.
        fn kill_before_the_exchange(&self) {
            let content = |sink: Sink<'_>| {
                let never = std::sync::atomic::AtomicBool::new(false);
                crate::archive::read::Archive::at(&self.archive.path, &never)?
                    .export(None, sink)?;
                panic!("killed");
            };
            let swap = || self.store.swap(self.volume.whole(), &content, &self.request);
            assert!(catch_unwind(AssertUnwindSafe(swap)).is_err());
        }

        /// The row of the volume, and then that of each snapshot. Nothing else may be left.
        fn rows(&self) -> Vec<String> {
            assert_eq!(fs::read_dir(self.home.path().join("volumes")).unwrap().count(), 1);
            let snapshots = self.store.snapshots_beside(&self.volume).unwrap();
            assert!(snapshots.iter().all(|saved| saved.manifest.is_some()));

            let dirs = std::iter::once(&self.dir).chain(snapshots.iter().map(|saved| &saved.path));
            dirs.map(|dir| fs::read_to_string(dir.join("row")).unwrap()).collect()
        }

        fn restore(&self, is_resumed: bool) -> Result<crate::Restored, VolumeError> {
            let request = RestoreRequest { is_resumed, ..self.request.clone() };
            self.store.restore_from(&self.volume, None, &self.archive, &request)
        }
    }

    #[test]
    fn a_killed_exchange_leaves_the_old_or_the_new_content_and_no_litter() {
        for steps in 0..3 {
            for is_resumed in [false, true] {
                let rig = Rig::new();
                rig.kill_before_the_exchange();
                if steps > 0 {
                    exchange(&staging(&rig.dir), &rig.dir).unwrap();
                }
                if steps > 1 {
                    let kept = rig.home.path().join("snapshots/data/before-restore-1");
                    fs::rename(staging(&rig.dir), kept).unwrap();
                }

                if is_resumed {
                    assert_eq!(
                        rig.restore(true).unwrap().previous.unwrap().name,
                        "before-restore-1"
                    );
                } else {
                    rig.store.attach(rig.volume.whole(), true, false).unwrap();
                }

                let is_new = steps > 0 || is_resumed;
                let expected: &[&str] = if is_new { &["saved", "present"] } else { &["present"] };
                assert_eq!(rig.rows(), expected, "{steps} {is_resumed}");
            }
        }
    }

    #[test]
    fn a_killed_exchange_keeps_the_old_content_when_the_volume_is_deleted() {
        let rig = Rig::new();
        rig.kill_before_the_exchange();
        exchange(&staging(&rig.dir), &rig.dir).unwrap();

        rig.store.delete(&rig.volume, false).unwrap();
        let kept = rig.store.snapshots_beside(&rig.volume).unwrap().remove(0);
        assert_eq!(fs::read_to_string(kept.path.join("row")).unwrap(), "present");
    }

    #[test]
    fn damage_that_shows_at_the_end_of_the_archive_changes_nothing() {
        let rig = Rig::new();
        let mut bytes = fs::read(&rig.archive.path).unwrap();
        let content = bytes.windows(5).position(|window| window == b"saved").unwrap();
        bytes[content] = b'S';
        fs::write(&rig.archive.path, bytes).unwrap();

        assert!(rig.restore(false).unwrap_err().to_string().contains("damaged"));
        assert_eq!(rig.rows(), ["present"]);
    }

    /// Where directories cannot be exchanged, the old content is kept as an archive.
    #[test]
    fn replaced_content_can_be_restored_with_either_back_end() {
        let rig = Rig::new();
        let kept = rig.restore(false).unwrap().previous.unwrap();
        assert_eq!(fs::read_to_string(rig.dir.join("row")).unwrap(), "saved");

        rig.store.restore(&rig.volume, None, &kept.path).unwrap();
        assert_eq!(fs::read_to_string(rig.dir.join("row")).unwrap(), "present");
    }

    #[test]
    fn an_exchanged_directory_that_has_lost_a_file_is_damaged() {
        let rig = Rig::new();
        let kept = rig.restore(false).unwrap().previous.unwrap();

        fs::remove_file(kept.path.join("row")).unwrap();
        let error = rig.store.verify(&rig.volume, None, &kept.path).unwrap_err();
        assert!(error.to_string().contains("damaged"), "{error}");
    }
}
