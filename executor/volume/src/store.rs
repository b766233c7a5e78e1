//! Creates, inspects, attaches and deletes volumes.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use executor_util::{disk::Room, documents::Documents};
use reconciler_model::id::LogicalNodeId;
use serde::{Deserialize, Serialize};

use super::{
    backend::{Found, Part, Volume, VolumeBackend, VolumeUser},
    error::VolumeError,
    remote::{Elsewhere, RemoteVolumes},
    snapshots::Snapshots,
    state::{Gate, Lock, Marker, State},
};

/// The default of `min_free`. It only catches a file system that is all but full.
pub(super) const MIN_FREE_MIB: u32 = 64;

/// The volumes of one provider. Clones share their state.
#[derive(Clone, Debug)]
pub struct VolumeStore {
    #[doc(hidden)]
    pub backend: Arc<dyn VolumeBackend>,
    /// Takes the place of the backend for volumes on another machine.
    pub(super) remote: Option<Arc<dyn RemoteVolumes>>,
    dir: PathBuf,
    documents: Documents,
    #[doc(hidden)]
    pub signals: Arc<Signals>,
}

/// Connects a copy or a restore to the task that waits for it.
#[derive(Debug, Default)]
pub struct Signals {
    pub cancelled: AtomicBool,
    /// See [`VolumeStore::until_read`].
    pub read: tokio::sync::Notify,
    /// The bytes that a restore has written.
    pub written: Arc<AtomicU64>,
}

/// The result of inspecting a volume.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct VolumeReport {
    /// False if it was never created, or is gone.
    pub exists: bool,
    /// True if a restore or a deletion has not finished.
    pub incomplete: bool,
    /// True if it is incomplete because of a restore, and the next node to start undoes that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub can_be_undone: bool,
    /// Its directory, or its name at the backend.
    pub location: String,
    /// The total length of its files in bytes, if it can be measured.
    pub size: Option<u64>,
    /// The slots that have a copy of a per-slot volume.
    pub slots: Vec<LogicalNodeId>,
    /// The slots whose copy is gone.
    pub lost_slots: Vec<LogicalNodeId>,
    /// The nodes and containers that mount it.
    pub users: Vec<VolumeUser>,
    /// For the old copy of a volume that has moved, the host that has the volume now.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_to: Option<String>,
}

impl VolumeStore {
    /// `dir` is the provider's directory.
    #[doc(hidden)]
    pub fn new(backend: Arc<dyn VolumeBackend>, dir: &Path) -> Self {
        Self {
            backend,
            remote: None,
            dir: dir.to_owned(),
            documents: Documents::of(dir),
            signals: Arc::default(),
        }
    }

    /// Like [`Self::new`], for volumes that are in `dir` themselves. Their markers stay with them.
    #[doc(hidden)]
    pub fn within(backend: Arc<dyn VolumeBackend>, dir: &Path) -> Self {
        Self { documents: Documents::files(dir), ..Self::new(backend, dir) }
    }

    /// A store that passes its commands to another machine.
    #[doc(hidden)]
    pub fn remote(remote: Arc<dyn RemoteVolumes>, dir: &Path) -> Self {
        Self { remote: Some(remote), ..Self::new(Arc::new(Elsewhere), dir) }
    }

    /// True if the volumes and their locks are on another machine.
    #[doc(hidden)]
    pub const fn is_remote(&self) -> bool {
        self.remote.is_some()
    }

    /// The hosts of a store that is remote.
    #[doc(hidden)]
    pub fn hosts(&self) -> Result<&dyn RemoteVolumes, VolumeError> {
        self.remote
            .as_deref()
            .ok_or_else(|| VolumeError::Invalid("the volume's provider has no hosts".to_owned()))
    }

    /// Makes the copy or restore in progress fail soon, and undo what it has done.
    pub fn cancel(&self) {
        self.signals.cancelled.store(true, Ordering::Relaxed);
    }

    /// Inspects a volume.
    ///
    /// # Errors
    /// Fails if the backend or the provider's directory cannot be read.
    pub fn report(&self, volume: &Volume) -> Result<VolumeReport, VolumeError> {
        if let Some(remote) = &self.remote {
            return remote.report(volume);
        }
        let (state, exists, slots) =
            (self.state(volume), self.exists(volume)?, self.slots(volume)?);
        let parts = if exists { parts(volume, &slots) } else { Vec::new() };
        let lost_slots = self.lost_slots(volume, &slots)?;
        let incomplete = state.has(Marker::Incomplete, volume.whole())?
            || !state.slots_with(Marker::Incomplete)?.is_empty();
        Ok(VolumeReport {
            exists,
            incomplete,
            can_be_undone: incomplete && state.undo_file().exists(),
            location: self.backend.location(volume.whole()),
            size: parts
                .iter()
                .map(|part| self.backend.size(*part))
                .sum::<Option<u64>>()
                .filter(|_| exists),
            users: self.users_of(&parts)?,
            slots,
            lost_slots,
            moved_to: self.moved_to(volume)?,
        })
    }

    /// The nodes and containers that mount a volume, or the copy of one slot.
    ///
    /// # Errors
    /// Fails if the backend cannot be read.
    pub fn users(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
    ) -> Result<Vec<VolumeUser>, VolumeError> {
        if let Some(remote) = &self.remote {
            return remote.users((volume, slot));
        }
        let slots = self.selected(volume, slot)?;
        Ok(self.users_of(&parts(volume, &slots))?)
    }

    /// Fails if the backend cannot say whether a part exists, or is about to delete it.
    #[doc(hidden)]
    pub fn check_parts(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
    ) -> Result<(), VolumeError> {
        for part in parts(volume, &self.selected(volume, slot)?) {
            self.backend.find(part)?;
        }
        Ok(())
    }

    pub(super) fn users_of(&self, parts: &[Part<'_>]) -> io::Result<Vec<VolumeUser>> {
        let mut users = Vec::new();
        for part in parts {
            users.extend(self.backend.users(*part)?);
        }
        users.sort();
        users.dedup();
        Ok(users)
    }

    pub(super) fn state(&self, volume: &Volume) -> State {
        State::new(&self.dir, &self.documents, volume)
    }

    pub(super) fn snapshots(&self) -> Snapshots {
        Snapshots::new(&self.dir)
    }

    pub(super) fn slots(&self, volume: &Volume) -> io::Result<Vec<LogicalNodeId>> {
        if volume.is_per_slot() { self.backend.slots(volume) } else { Ok(Vec::new()) }
    }

    /// The slots that have had a copy, and are not among those `present`.
    pub(super) fn lost_slots(
        &self,
        volume: &Volume,
        present: &[LogicalNodeId],
    ) -> io::Result<Vec<LogicalNodeId>> {
        let mut lost = self.state(volume).slots_with(Marker::Created)?;
        lost.retain(|slot| !present.contains(slot));
        lost.sort();
        Ok(lost)
    }

    /// The slot that the user named, or all that have a copy.
    pub(super) fn selected(
        &self,
        volume: &Volume,
        slot: Option<&LogicalNodeId>,
    ) -> Result<Vec<LogicalNodeId>, VolumeError> {
        Ok(slot.map_or_else(|| self.slots(volume), |slot| Ok(vec![slot.clone()]))?)
    }

    /// A per-slot volume exists from its creation until the copies of all its slots are gone.
    #[doc(hidden)]
    pub fn exists(&self, volume: &Volume) -> io::Result<bool> {
        if !volume.is_per_slot() {
            return Ok(self.backend.find(volume.whole())? == Found::Present);
        }
        let state = self.state(volume);
        Ok(!self.slots(volume)?.is_empty()
            || (state.has(Marker::Created, volume.whole())?
                && state.slots_with(Marker::Created)?.is_empty()))
    }

    /// Creates a part unless it exists.
    #[doc(hidden)]
    pub fn ensure(&self, part: Part<'_>) -> Result<(), VolumeError> {
        if !self.is_present(part)? {
            self.check_space(part)?;
            self.backend.create(part)?;
        }
        self.backend.note_disk(part.volume)?;
        let state = self.state(part.volume);
        if state.has(Marker::Arriving, part)? {
            state.clear(Marker::Arriving, part)?;
        }
        Ok(state.set(Marker::Created, part)?)
    }

    /// False if the part can be created. Fails if it is foreign, or is external and absent.
    pub(super) fn is_present(&self, part: Part<'_>) -> Result<bool, VolumeError> {
        let (location, name) = (self.backend.location(part), &part.volume.name);
        match self.backend.find(part)? {
            Found::Present => Ok(true),
            Found::Foreign => Err(VolumeError::Invalid(format!(
                "{location} exists, but was not created as {part} of this run; choose another `name` in [volume.{name}], or set `external = true` once nothing else uses it, because two databases on one volume destroy it"
            ))),
            Found::Absent if part.volume.spec.external => Err(VolumeError::Invalid(format!(
                "{part} is external, but {location} does not exist; create or mount it, or remove `external`"
            ))),
            Found::Absent => Ok(false),
        }
    }

    pub(super) fn room(&self, part: Part<'_>) -> Option<Room> {
        Room::at(&self.backend.disk(part)?)
    }

    pub(super) fn check_space(&self, part: Part<'_>) -> Result<(), VolumeError> {
        let wanted = u64::from(part.volume.spec.min_free_mib.unwrap_or(MIN_FREE_MIB));
        let room = (wanted > 0).then(|| self.room(part)).flatten();
        match room.map(|room| room.free >> 20) {
            Some(free) if free < wanted => Err(VolumeError::NoSpace(format!(
                "{part} needs {wanted} MiB of free space, but its file system has {free} MiB; free some space, or lower `min_free` in [volume.{}]",
                part.volume.name
            ))),
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that a node may use `part`, and keeps restores out until the lock is dropped. For a
    /// node that `is_new`, also checks the free space and creates its slot's first copy.
    #[doc(hidden)]
    pub fn attach(&self, part: Part<'_>, writes: bool, is_new: bool) -> Result<Lock, VolumeError> {
        let state = self.state(part.volume);
        let lock = state.pass(if writes { Gate::Writers } else { Gate::Readers }, part)?;
        self.undo_killed_restore_of(part)?;
        self.check_current(part.volume)?;
        self.check_complete(part)?;
        if writes && let Some(why) = self.backend.objection(part.volume, None)? {
            return Err(VolumeError::Invalid(why));
        }
        if is_new && part.slot.is_some() && !state.has(Marker::Created, part)? {
            self.ensure(part)?;
        }
        if self.backend.find(part)? != Found::Present {
            let (location, name) = (self.backend.location(part), &part.volume.name);
            let forget = part.slot.map(|_| state.how_to_clear(Marker::Created, part));
            let forget = forget.map(|how| format!(", or {how} to start empty"));
            return Err(VolumeError::Missing(format!(
                "{part} is lost: {location} is gone; restore it with `levelhead volume restore {name} SNAPSHOT`{}",
                forget.unwrap_or_default()
            )));
        }
        self.backend.note_disk(part.volume)?;
        if is_new && writes {
            self.check_space(part)?;
        }
        Ok(lock)
    }

    pub(super) fn check_complete(&self, part: Part<'_>) -> Result<(), VolumeError> {
        if !self.state(part.volume).has(Marker::Incomplete, part)? {
            return Ok(());
        }
        Err(VolumeError::Incomplete(format!(
            "{part} is incomplete, because a restore or deletion did not finish; run `levelhead volume restore {} SNAPSHOT`",
            part.volume.name
        )))
    }

    /// Deletes a volume, with `back_up` only after a verified snapshot. Snapshots are kept.
    #[doc(hidden)]
    pub fn delete(&self, volume: &Volume, back_up: bool) -> Result<(), VolumeError> {
        if volume.spec.external {
            return Ok(());
        }
        let _command = self.state(volume).command(volume)?;
        self.check_disposable(volume)?;
        self.delete_locked(volume, back_up)
    }

    /// Like [`Self::delete`]. The caller holds the command lock.
    pub(super) fn delete_locked(&self, volume: &Volume, back_up: bool) -> Result<(), VolumeError> {
        let state = self.state(volume);
        if back_up {
            self.undo_killed_restore(volume)?;
        } else {
            self.settle_killed_swap(volume)?;
        }
        let slots = self.slots(volume)?;
        let present = if self.exists(volume)? { parts(volume, &slots) } else { Vec::new() };
        // A job that has completed stays on the host that its volume has left.
        let blocks = |user: &&VolumeUser| user.running || volume.spec.copy_of.is_none();
        if let Some(user) = self.users_of(&present)?.iter().find(blocks) {
            let whole = volume.whole();
            return Err(VolumeError::InUse(format!("{whole} is still mounted by {}", user.name)));
        }
        if back_up {
            // A repeated deletion finds its parts incomplete, and their backup exists.
            self.set_aside(volume, &present, "before-delete")?;
        }
        self.forget_undo(volume)?;
        self.clean_up_killed_copy(volume);
        present.iter().try_for_each(|part| state.set(Marker::Incomplete, *part))?;
        present.iter().try_for_each(|part| self.backend.delete(*part))?;
        if volume.is_per_slot() && self.backend.find(volume.whole())? == Found::Present {
            self.backend.delete(volume.whole())?;
        }
        state.clear(Marker::Sealed, volume.whole())?;
        state.clear(Marker::Received, volume.whole())?;
        for marker in [Marker::Created, Marker::Incomplete, Marker::Arriving] {
            state.clear(marker, volume.whole())?;
            for slot in state.slots_with(marker)? {
                state.clear(marker, Part { volume, slot: Some(&slot) })?;
            }
        }
        Ok(())
    }
}

/// The copies of `slots`, or the volume itself if it is not per-slot.
pub(super) fn parts<'a>(volume: &'a Volume, slots: &'a [LogicalNodeId]) -> Vec<Part<'a>> {
    if volume.is_per_slot() {
        slots.iter().map(|slot| volume.part(slot)).collect()
    } else {
        vec![volume.whole()]
    }
}
