//! Puts the earlier content back after a restore in place that failed or was killed.
//!
//! Before the first change, the restore records where that content is. If it is killed, the next
//! start of a node, copy or restore finds the record and puts the content back.

use std::{fs, io, sync::atomic::AtomicBool};

use executor_util::atomic_file;
use reconciler_model::id::LogicalNodeId;
use serde::{Deserialize, Serialize};

use super::{
    archive::{item::fingerprint, read::Archive},
    backend::{Found, Part, Volume},
    error::{VolumeError, cannot, if_found},
    losses::Losses,
    state::Marker,
    store::VolumeStore,
    swap::Swap,
};

/// How to undo a restore.
#[derive(Serialize, Deserialize)]
pub(super) struct Undo {
    /// The snapshot of the earlier content, unless there was none.
    pub(super) snapshot: Option<String>,
    pub(super) parts: Vec<Changed>,
    /// Set if the restore exchanges a directory, and so changes nothing in place.
    #[serde(default)]
    pub(super) swap: Option<Swap>,
}

/// A part that the restore changes.
#[derive(Serialize, Deserialize)]
pub(super) struct Changed {
    pub(super) slot: Option<LogicalNodeId>,
    pub(super) was_present: bool,
}

impl Changed {
    const fn of<'a>(&'a self, volume: &'a Volume) -> Part<'a> {
        Part { volume, slot: self.slot.as_ref() }
    }
}

impl Undo {
    /// Says where the earlier content is, at the end of an error message.
    pub(super) fn whereabouts(&self) -> String {
        let sentence = |name| format!(". Its earlier content is in snapshot `{name}`");
        self.snapshot.as_ref().map(sentence).unwrap_or_default()
    }
}

impl VolumeStore {
    pub(super) fn record_undo(&self, volume: &Volume, undo: &Undo) -> io::Result<()> {
        let (path, json) = (self.state(volume).undo_file(), serde_json::to_vec(undo)?);
        atomic_file::replace(&path, json.as_slice(), 0o600).map_err(cannot("write", &path))
    }

    pub(super) fn forget_undo(&self, volume: &Volume) -> io::Result<()> {
        let path = self.state(volume).undo_file();
        if_found(fs::remove_file(&path)).map(drop).map_err(cannot("remove", &path))
    }

    fn recorded_undo(&self, volume: &Volume) -> io::Result<Option<Undo>> {
        let path = self.state(volume).undo_file();
        let read = || Ok(serde_json::from_slice(&fs::read(&path)?)?);
        if_found(read()).map_err(cannot("read", &path))
    }

    /// Like [`Self::undo_killed_restore`], for a node that is about to use `part`.
    pub(super) fn undo_killed_restore_of(&self, part: Part<'_>) -> Result<(), VolumeError> {
        let has_part = |undo: Undo| undo.parts.iter().any(|it| it.slot.as_ref() == part.slot);
        if !self.recorded_undo(part.volume)?.is_some_and(has_part) {
            return Ok(());
        }
        let _command = self.state(part.volume).command(part.volume)?;
        self.undo_killed_restore(part.volume)
    }

    /// Ends an exchange that was killed, if there was one. The caller holds the command lock.
    pub(super) fn settle_killed_swap(&self, volume: &Volume) -> Result<(), VolumeError> {
        if let Some(Undo { swap: Some(swap), .. }) = self.recorded_undo(volume)? {
            self.settle(volume, &swap)?;
        }
        Ok(())
    }

    /// Undoes a restore that was killed, if there was one. The caller holds the command lock.
    pub(super) fn undo_killed_restore(&self, volume: &Volume) -> Result<(), VolumeError> {
        self.settle_killed_swap(volume)?;

        let Some(undo) = self.recorded_undo(volume)? else { return Ok(()) };
        let parts: Vec<_> = undo.parts.iter().map(|it| it.of(volume)).collect();
        let mut is_unfinished = false;
        for part in &parts {
            is_unfinished |= self.state(volume).has(Marker::Incomplete, *part)?;
        }
        if !is_unfinished {
            // It was killed before its first change or after its last.
            return Ok(self.forget_undo(volume)?);
        }
        let whole = volume.whole();
        if let Some(user) = self.users_of(&parts)?.iter().find(|user| user.running) {
            let name = &user.name;
            return Err(VolumeError::InUse(format!("{whole} is incomplete, and {name} mounts it")));
        }
        self.put_back(volume, &undo).map_err(|why| {
            let (name, saved) = (&volume.name, undo.whereabouts());
            VolumeError::Incomplete(format!(
                "a restore of {whole} was killed, and undoing it failed: {why}{saved}; run `levelhead volume restore {name} SNAPSHOT`"
            ))
        })
    }

    /// A part that was incomplete before the restore is in no snapshot, and stays incomplete.
    pub(super) fn put_back(&self, volume: &Volume, undo: &Undo) -> Result<(), VolumeError> {
        // The interruption that ended the restore must not end this.
        let (state, never) = (self.state(volume), AtomicBool::new(false));
        let open =
            |name: &String| Archive::open(&self.snapshots().path(&volume.name, name)?, &never);
        let (saved, mut whole) = (undo.snapshot.as_ref().map(open).transpose()?, Vec::new());
        for changed in &undo.parts {
            let part = changed.of(volume);
            if changed.was_present {
                let has = |it: &&Archive<'_>| part.slot.is_none_or(|slot| it.slots.contains(slot));
                let Some(saved) = saved.as_ref().filter(has) else { continue };
                let wanted = fingerprint(&|sink| saved.export(part.slot, sink))?;
                self.write_and_compare(part, saved, part.slot, wanted, &mut Losses::default())?;
            } else if self.backend.find(part)? == Found::Present {
                self.backend.delete(part)?;
            }
            whole.push(part);
        }
        whole.into_iter().try_for_each(|part| state.clear(Marker::Incomplete, part))?;
        Ok(self.forget_undo(volume)?)
    }
}
