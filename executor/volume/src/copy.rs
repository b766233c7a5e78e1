//! Makes snapshots and backups.

use std::{io, path::Path, time::Duration};

use reconciler_model::id::LogicalNodeId;

use super::{
    archive::{
        comparison::{Comparison, Depth},
        item::Item,
        manifest::Manifest,
        write::{Add, stream, write},
    },
    backend::{Found, Part, Volume},
    error::VolumeError,
    file_tree::remove_tree,
    losses::Losses,
    mirror::Mirror,
    moment::Moment,
    pause::resume_abandoned,
    received::{NewArchive, Streamed},
    remote::ArchivePlace,
    snapshots::{SavedCopy, Snapshots},
    state::{Gate, Lock, Marker, create_private_dir},
    store::{VolumeStore, parts},
};

/// The way in which an archive gets its files.
enum Reading<'r, 'a> {
    /// From the volume, as they come.
    Unchecked,
    /// From the volume. It fails if they change meanwhile.
    Compared(&'r mut Comparison<'a>),
    /// From a copy of one moment.
    Mirrored(&'r Mirror<'a>),
}

impl VolumeStore {
    /// The file for a new snapshot, by default `snapshot-N`. Pass it to [`Self::save`].
    ///
    /// # Errors
    /// Fails if the name is invalid or in use.
    pub fn new_snapshot(
        &self,
        volume: &Volume,
        name: Option<&str>,
    ) -> Result<std::path::PathBuf, VolumeError> {
        let (all, of) = (self.snapshots(), &volume.name);
        let path = name.map_or_else(|| all.next(of, "snapshot"), |name| all.path(of, name))?;
        if let Some(name) = name
            && (path.exists() || path.with_extension("").exists())
        {
            let whole = volume.whole();
            return Err(VolumeError::Invalid(format!("{whole} already has a snapshot `{name}`")));
        }
        path.parent().map_or(Ok(()), create_private_dir)?;
        Ok(path)
    }

    /// The snapshots of `volume` in this store's directory, or for a remote store on the volume's host.
    #[doc(hidden)]
    pub fn snapshots_beside(&self, volume: &Volume) -> Result<Vec<SavedCopy>, VolumeError> {
        match &self.remote {
            Some(remote) => remote.snapshots(volume),
            None => Ok(self.snapshots().of(&volume.name)?),
        }
    }

    /// Deletes a snapshot of `volume`, if it exists.
    #[doc(hidden)]
    pub fn delete_snapshot(&self, volume: &Volume, at: &ArchivePlace) -> Result<(), VolumeError> {
        let name = at.path.file_stem().unwrap_or_default().to_string_lossy();
        if at.host.is_some() {
            return self.hosts()?.delete_snapshot(volume, at);
        }

        // An unfinished restore may need this very snapshot to put the content back.
        let _command = self.state(volume).command(volume)?;
        self.undo_killed_restore(volume)?;

        // The volume may have had another provider when the snapshot was made.
        let provider_dir = at.path.ancestors().nth(3).unwrap_or(&at.path);
        Snapshots::new(provider_dir).delete(&volume.name, &name)
    }

    /// Writes a volume, or one slot's copy of it, to the new file `target`. The file appears only
    /// after it was read back and verified.
    ///
    /// If no writer is running, none can start until the copy is done.
    ///
    /// # Errors
    /// Fails if the volume is missing or incomplete, if it changes and its writers cannot be paused, or if
    /// the file exists or cannot be written.
    pub fn save(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        target: &Path,
    ) -> Result<SavedCopy, VolumeError> {
        if let Some(remote) = &self.remote {
            let new = NewArchive::create(target)?;
            let not_kept = remote.save((volume, slot), new.file(), &self.signals)?;
            return Ok(SavedCopy { not_kept, ..new.publish(&self.signals.cancelled)? });
        }
        self.read(volume, slot, |parts, manifest, gates, reading| {
            self.write(parts, manifest, gates, target, reading)
        })
    }

    /// Like [`Self::save`], without using a disk. The receiver puts the header into place, and verifies the result.
    #[doc(hidden)]
    pub fn stream(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        to: &mut dyn io::Write,
    ) -> Result<Streamed, VolumeError> {
        self.read(volume, slot, |parts, manifest, _gates, reading| {
            let per_slot = manifest.per_slot;
            let mut losses = Losses::default();
            let header = stream(to, manifest, &self.signals.cancelled, |archive| {
                self.export(parts, per_slot, archive, &mut losses, reading)
            })?;
            Ok(Streamed { header, not_kept: losses.0 })
        })
    }

    /// Resolves once a copy has read the whole volume, so that its writers can start. The archive may not be
    /// transferred or verified yet.
    #[doc(hidden)]
    pub async fn until_read(&self) {
        self.signals.read.notified().await;
    }

    /// Checks that the volume can be copied. `copy` gets the locks that keep its writers from starting.
    fn read<T>(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
        copy: impl FnOnce(
            &[Part<'_>],
            Manifest,
            Option<Vec<Lock>>,
            Reading<'_, '_>,
        ) -> Result<T, VolumeError>,
    ) -> Result<T, VolumeError> {
        let _command = self.state(volume).command(volume)?;
        self.clean_up_killed_copy(volume);
        self.undo_killed_restore(volume)?;
        self.check_current(volume)?;
        let slots = self.selected(volume, slot)?;
        let parts = parts(volume, &slots);
        if parts.is_empty() {
            return Err(VolumeError::Missing(format!("no slot has {} yet", volume.whole())));
        }
        for part in &parts {
            self.check_complete(*part)?;
            if self.backend.find(*part)? != Found::Present {
                return Err(VolumeError::Missing(format!("{part} does not exist")));
            }
        }
        let gates = self.exclude_writers(&parts)?;
        let per_slot = volume.is_per_slot() && slot.is_none();
        let mut manifest = Manifest::new(volume, gates.is_some(), per_slot);
        manifest.lacks_slots = per_slot && !self.lost_slots(volume, &slots)?.is_empty();
        if volume.may_change {
            return copy(&parts, manifest, gates, Reading::Unchecked);
        }

        let mut obstacle = None;
        if gates.is_none()
            && let Some(limit) = volume.pause_max
            && let Some(writers) = self.backend.writers()
        {
            match self.moment(volume, &parts, writers, Duration::from_millis(limit.get())) {
                Ok(Moment { mirror, was_paused }) => {
                    let manifest = Manifest {
                        unchanged: !was_paused,
                        writers_paused: was_paused,
                        lacks_slots: manifest.lacks_slots,
                        ..Manifest::new(volume, false, per_slot)
                    };
                    return copy(&parts, manifest, None, Reading::Mirrored(&mirror));
                }
                // An idle volume can still be read directly.
                Err(error) => obstacle = Some(error),
            }
        }

        // With the run's writers stopped, another program may still write.
        let depth = if gates.is_some() { Depth::Metadata } else { Depth::Content };
        let mut comparison = Comparison::new(depth, &self.signals.cancelled);
        let copied = copy(&parts, manifest, gates, Reading::Compared(&mut comparison));
        match comparison.changed {
            Some(path) => Err(changed(volume, &path, obstacle)),
            None => copied,
        }
    }

    /// Resumes the writers of a copy that was killed with its watchdog, and deletes its files. The caller
    /// holds the command lock.
    pub(super) fn clean_up_killed_copy(&self, volume: &Volume) {
        let Some(writers) = self.backend.writers() else { return };
        let state = self.state(volume);

        let resumed = resume_abandoned(writers, &state.pause_note());
        if let Err(error) = resumed.and(remove_tree(&state.mirror_dir())) {
            tracing::warn!(%error, "cannot clean up after an earlier copy of {}", volume.whole());
        }
    }

    /// Keeps writers from starting. Returns `None` if one is running already.
    fn exclude_writers(&self, parts: &[Part<'_>]) -> Result<Option<Vec<Lock>>, VolumeError> {
        let has_writer =
            || self.users_of(parts).map(|users| users.iter().any(|it| it.running && it.writes));
        if has_writer()? {
            return Ok(None);
        }
        let gates = parts.iter().map(|part| self.state(part.volume).close(Gate::Writers, *part));
        match gates.collect() {
            Ok(gates) => Ok((!has_writer()?).then_some(gates)),
            Err(VolumeError::InUse(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Saves the complete ones among `parts`, which have no writer, as the snapshot `PREFIX-N`.
    pub(super) fn set_aside(
        &self,
        volume: &Volume,
        parts: &[Part<'_>],
        prefix: &str,
    ) -> Result<Option<SavedCopy>, VolumeError> {
        let mut complete = Vec::new();
        for part in parts {
            complete.extend((!self.state(volume).has(Marker::Incomplete, *part)?).then_some(*part));
        }
        if complete.is_empty() {
            return Ok(None);
        }
        let target = self.snapshots().next(&volume.name, prefix)?;
        target.parent().map_or(Ok(()), create_private_dir)?;

        // A failure here would refuse a restore or a deletion, so the copy is not compared.
        let manifest = Manifest::new(volume, true, volume.is_per_slot());
        self.write(&complete, manifest, None, &target, Reading::Unchecked).map(Some)
    }

    fn write(
        &self,
        parts: &[Part<'_>],
        manifest: Manifest,
        gates: Option<Vec<Lock>>,
        target: &Path,
        reading: Reading<'_, '_>,
    ) -> Result<SavedCopy, VolumeError> {
        let (per_slot, mut losses) = (manifest.per_slot, Losses::default());
        let manifest = write(target, manifest, &self.signals.cancelled, |archive| {
            self.export(parts, per_slot, archive, &mut losses, reading)?;
            if let Some(gates) = gates {
                drop(gates);
                self.signals.read.notify_one();
            }
            Ok(())
        })?;
        Ok(SavedCopy { not_kept: losses.0, ..SavedCopy::new(target.to_owned(), Some(manifest)) })
    }

    /// Adds `parts` to an archive.
    fn export(
        &self,
        parts: &[Part<'_>],
        per_slot: bool,
        archive: Add<'_>,
        losses: &mut Losses,
        reading: Reading<'_, '_>,
    ) -> io::Result<()> {
        let mut comparison = match reading {
            Reading::Unchecked => None,
            Reading::Compared(comparison) => Some(comparison),
            Reading::Mirrored(mirror) => {
                losses.clone_from(&mirror.losses);
                return mirror.export(per_slot, archive);
            }
        };

        for part in parts {
            let slot = if per_slot { part.slot } else { None };
            let mut copy = |item: &Item, data: &mut dyn io::Read| match &mut comparison {
                Some(comparison) => comparison.record(item, data, |data| archive(slot, item, data)),
                None => archive(slot, item, data),
            };
            self.backend.export(*part, &mut copy, losses)?;
        }

        let Some(comparison) = comparison else { return Ok(()) };
        if !comparison.needs_second_reading() {
            return Ok(());
        }
        for part in parts {
            let mut compare = |item: &Item, data: &mut dyn io::Read| comparison.compare(item, data);
            self.backend.export(*part, &mut compare, &mut Losses::default())?;
        }
        comparison.finish()
    }
}

/// `obstacle` is the reason that a pause has not helped.
fn changed(volume: &Volume, path: &Path, obstacle: Option<VolumeError>) -> VolumeError {
    let whole = volume.whole();
    let place = if path.as_os_str().is_empty() { Path::new(".") } else { path };
    let obstacle =
        obstacle.map(|why| format!(" and a pause did not help ({why})")).unwrap_or_default();
    VolumeError::Changed(format!(
        "{whole} changed during the copy (at `{}`){obstacle}, so no archive was made",
        place.display()
    ))
}

#[cfg(test)]
mod tests {
    use std::{
        fs,
        path::PathBuf,
        sync::{Arc, Mutex},
    };

    use reconciler_model::{
        desired::VolumeSpec,
        effect::EffectFailure,
        id::{Fence, Uuid},
    };

    use super::*;
    use crate::{
        archive::item::{Sink, Source},
        backend::{VolumeBackend, VolumeUser},
        file_tree,
    };

    type Edit = fn(&Path);

    /// A directory with the files `a` and `z`, which is edited once after `a` was read.
    #[derive(Debug)]
    struct Busy {
        dir: PathBuf,
        edit: Mutex<Option<Edit>>,
        has_writer: bool,
        /// False for a backend that sends a tar stream, or for a write through a memory map.
        shows_times: bool,
    }

    impl VolumeBackend for Busy {
        fn admit(&self, _: Fence) -> Result<(), EffectFailure> {
            Ok(())
        }

        fn location(&self, _: Part<'_>) -> String {
            self.dir.display().to_string()
        }

        fn find(&self, _: Part<'_>) -> io::Result<Found> {
            Ok(Found::Present)
        }

        fn slots(&self, _: &Volume) -> io::Result<Vec<LogicalNodeId>> {
            Ok(Vec::new())
        }

        fn create(&self, _: Part<'_>) -> io::Result<()> {
            fs::create_dir(&self.dir)
        }

        fn delete(&self, _: Part<'_>) -> io::Result<()> {
            file_tree::remove_tree(&self.dir)
        }

        fn size(&self, _: Part<'_>) -> Option<u64> {
            None
        }

        fn users(&self, _: Part<'_>) -> io::Result<Vec<VolumeUser>> {
            let (name, running) = ("db-0".to_owned(), self.has_writer);
            Ok(vec![VolumeUser { name, is_node: true, writes: true, running, non_exhaustive: () }])
        }

        fn export(&self, _: Part<'_>, sink: Sink<'_>, losses: &mut Losses) -> io::Result<()> {
            let mut pass_on = |item: &Item, data: &mut dyn io::Read| {
                let timeless = Item { modified: 0, change_time: None, ..item.clone() };
                sink(if self.shows_times { item } else { &timeless }, data)?;
                if item.path == Path::new("a")
                    && let Some(edit) = self.edit.lock().unwrap().take()
                {
                    edit(&self.dir);
                }
                Ok(())
            };
            file_tree::walk(&self.dir, &mut pass_on, losses)
        }

        fn overwrite(&self, _: Part<'_>, content: Source<'_>) -> io::Result<()> {
            file_tree::overwrite(&self.dir, content)
        }
    }

    struct Rig {
        home: tempfile::TempDir,
        store: VolumeStore,
        volume: Volume,
    }

    impl Rig {
        fn new(edit: Edit, backend: impl FnOnce(&mut Busy)) -> Self {
            let home = tempfile::tempdir().unwrap();
            let dir = home.path().join("data");
            fs::create_dir(&dir).unwrap();
            fs::write(dir.join("a"), "5").unwrap();
            fs::write(dir.join("z"), "5").unwrap();

            let edit = Mutex::new(Some(edit));
            let mut busy = Busy { dir, edit, has_writer: true, shows_times: true };
            backend(&mut busy);
            let store = VolumeStore::within(Arc::new(busy), home.path());
            let spec = VolumeSpec::new("process".parse().unwrap());
            let volume = Volume::new(Uuid::from_bytes([1; 16]), "data".parse().unwrap(), spec);
            Self { home, store, volume }
        }

        fn save(&self) -> Result<Manifest, VolumeError> {
            let target = self.home.path().join("data.tar");
            let saved = self.store.save(&self.volume, None, &target);
            assert_eq!(target.exists(), saved.is_ok());
            saved.map(|saved| saved.manifest.unwrap())
        }
    }

    fn transfer(dir: &Path) {
        fs::write(dir.join("a"), "4").unwrap();
        fs::write(dir.join("z"), "6").unwrap();
    }

    #[test]
    fn volume_that_changes_during_its_copy_gets_no_archive() {
        let edits: [Edit; 4] = [
            transfer,
            |dir| fs::write(dir.join("new"), "").unwrap(),
            |dir| fs::remove_file(dir.join("a")).unwrap(),
            |dir| fs::rename(dir.join("z"), dir.join("b")).unwrap(),
        ];
        for edit in edits {
            for shows_times in [true, false] {
                let rig = Rig::new(edit, |backend| backend.shows_times = shows_times);
                assert!(matches!(rig.save(), Err(VolumeError::Changed(_))));

                let rig = Rig::new(edit, |backend| backend.shows_times = shows_times);
                let streamed = rig.store.stream(&rig.volume, None, &mut io::sink());
                assert!(matches!(streamed, Err(VolumeError::Changed(_))));
            }
        }
    }

    #[test]
    fn writer_from_outside_the_run_is_noticed() {
        let append: Edit = |dir| fs::write(dir.join("a"), "55").unwrap();
        let rig = Rig::new(append, |backend| backend.has_writer = false);
        assert!(matches!(rig.save(), Err(VolumeError::Changed(_))));
    }

    #[test]
    fn idle_writer_need_not_stop() {
        let manifest = Rig::new(|_| (), |_| ()).save().unwrap();
        assert!(manifest.is_consistent() && !manifest.writers_stopped);
    }

    #[test]
    fn user_may_accept_files_of_different_moments() {
        let mut rig = Rig::new(transfer, |_| ());
        rig.volume.may_change = true;
        assert!(!rig.save().unwrap().is_consistent());
    }
}
