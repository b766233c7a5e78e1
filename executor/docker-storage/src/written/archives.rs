//! The archives of removed containers: `written/SLOT/` has a tar file for each, and `index.json`.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::SystemTime,
};

use executor_plugin::{
    ContainerFiles, MissingFiles, ReleaseContent, SlotData, Warning, Written, WrittenFiles,
};
use executor_util::{
    atomic_file::{if_found, write_private},
    lock_file,
};
use executor_volume::create_private_dir;
use reconciler_model::{drift::DriftKind, id::LogicalNodeId, observed::LeaseId};
use serde::{Deserialize, Serialize};

/// The name of the directory, and its id among the slot data.
const NAME: &str = "written";
const INDEX: &str = "index.json";
const ARCHIVES_MAX: usize = 100;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Archive {
    pub name: String,
    pub(super) saved: SystemTime,
    pub(super) files: WrittenFiles,
    /// The bytes that count towards the limit. Those that wait for a volume do not.
    pub(super) counted: u64,
    /// The number of files that no volume has.
    pub(super) remaining: u64,
    /// The paths whose files were offered to a volume. A second offer would bring back deleted files.
    pub(super) offered: BTreeSet<PathBuf>,
    /// The files that a volume should have got, but did not.
    pub(super) not_copied: WrittenFiles,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Index {
    /// Oldest first.
    pub(super) archives: Vec<Archive>,
    /// The files that exceeded the limits.
    pub(super) deleted: WrittenFiles,
    /// The slot volumes that were copied to a declared volume.
    pub(super) copied_volumes: BTreeSet<String>,
}

impl Index {
    /// Adds an archive, and drops earlier ones to stay within the limits.
    pub fn add(&mut self, new: Archive) {
        while let Some(position) = self.next_to_drop(new.counted) {
            self.deleted.add(self.archives.remove(position).files);
        }
        self.archives.push(new);
    }

    fn next_to_drop(&self, needed: u64) -> Option<usize> {
        let used: u64 = self.archives.iter().map(|archive| archive.counted).sum();
        if used + needed > ContainerFiles::KEPT_BYTES_MAX {
            return self.archives.iter().position(|archive| archive.counted > 0);
        }
        if self.archives.len() < ARCHIVES_MAX {
            return None;
        }
        // A crash loop must not push out the archive of the container that served.
        (0..self.archives.len()).min_by_key(|&position| self.archives[position].files.bytes())
    }

    fn missing(&self, slot: &LogicalNodeId, dir: &Path) -> Option<MissingFiles> {
        let mut not_copied = WrittenFiles::default();
        for archive in &self.archives {
            not_copied.add(archive.not_copied.clone());
        }
        (!self.deleted.is_empty() || !not_copied.is_empty()).then(|| MissingFiles {
            slot: slot.clone(),
            directory: dir.display().to_string(),
            deleted: self.deleted.clone(),
            not_copied,
        })
    }
}

/// The archives of one provider. Its methods block.
pub struct Archives(PathBuf);

impl Archives {
    pub fn new(state_dir: &Path) -> Self {
        Self(state_dir.join(NAME))
    }

    pub fn dir(&self, slot: &LogicalNodeId) -> PathBuf {
        self.0.join(slot.to_string())
    }

    /// A save goes on after its effect has timed out, so the retry has to wait for it.
    pub fn lock(&self, slot: &LogicalNodeId) -> io::Result<File> {
        lock(&self.dir(slot))
    }

    /// The index of `slot`, without the archives that a person has deleted.
    pub fn index(&self, slot: &LogicalNodeId) -> io::Result<Index> {
        let dir = self.dir(slot);
        let Some(text) = if_found(fs::read(dir.join(INDEX)))? else { return Ok(Index::default()) };
        let mut index: Index = serde_json::from_slice(&text).unwrap_or_else(|error| {
            // Archives that the index lacks are never deleted, and removals must go on.
            tracing::warn!(%error, "cannot read the index in {}", dir.display());
            Index::default()
        });
        index.archives.retain(|archive| dir.join(&archive.name).exists());
        Ok(index)
    }

    /// Changes the index, and deletes the archives that leave it. The caller has the slot's lock.
    pub fn update(&self, slot: &LogicalNodeId, change: impl FnOnce(&mut Index)) -> io::Result<()> {
        let dir = self.dir(slot);
        let mut index = self.index(slot)?;
        let mut dropped: Vec<_> = index.archives.iter().map(|old| old.name.clone()).collect();
        change(&mut index);
        dropped.retain(|name| index.archives.iter().all(|archive| archive.name != *name));
        write_private(&dir.join(INDEX), &serde_json::to_vec(&index)?)?;
        dropped.iter().try_for_each(|name| fs::remove_file(dir.join(name)))
    }

    pub(super) fn slots(&self) -> io::Result<BTreeSet<LogicalNodeId>> {
        let mut slots = BTreeSet::new();
        for entry in if_found(fs::read_dir(&self.0))?.into_iter().flatten() {
            slots.extend(entry?.file_name().to_string_lossy().parse::<LogicalNodeId>());
        }
        Ok(slots)
    }

    /// The reports for `status`.
    pub fn warnings(&self) -> io::Result<Vec<Warning>> {
        let mut warnings = Vec::new();
        for slot in self.slots()? {
            let index = self.index(&slot)?;
            let sizes = index.archives.iter().map(|archive| archive.files.bytes());
            let kept = sizes.reduce(u64::saturating_add).map(|bytes| Written::LeftBehind { bytes });
            let missing = index.missing(&slot, &self.dir(&slot)).map(Written::Missing);
            for written in kept.into_iter().chain(missing) {
                let warning = Warning::new(slot.clone(), LeaseId::new(NAME), DriftKind::Unhealthy);
                warnings.push(Warning { written: Some(written), ..warning });
            }
        }
        Ok(warnings)
    }

    /// The archives as slot data. `node` is a slot that has a container, if there is any.
    pub(crate) fn as_data(&self, node: Option<LogicalNodeId>) -> io::Result<Vec<SlotData>> {
        let slots = self.slots()?;
        let mut all = Vec::new();
        for slot in &slots {
            let dir = self.dir(slot);
            let index = self.index(slot)?;
            let missing = index.missing(slot, &dir);
            if index.archives.is_empty() && missing.is_none() {
                continue;
            }
            let remark = missing.as_ref().map(|files| format!("; {files}")).unwrap_or_default();
            let location =
                format!("directory {} (files that its containers wrote{remark})", dir.display());
            let data = SlotData::new(slot.clone(), format!("{NAME}/{slot}"), location);
            all.push(SlotData { set_aside: missing.is_some(), ..data });
        }
        // `down --volumes` lists the data first, and must cover the archives that it causes.
        let in_use = node.is_some();
        if let Some(slot) = node.or_else(|| slots.first().cloned()) {
            let location =
                format!("directory {} (any files that containers wrote)", self.0.display());
            let data = SlotData::new(slot, NAME.to_owned(), location);
            all.push(SlotData { in_use, releases: Some(ReleaseContent::Code), ..data });
        }
        Ok(all)
    }

    /// The directory of `data`, if [`Self::as_data`] listed it.
    pub(crate) fn dir_of(&self, data: &SlotData) -> Option<PathBuf> {
        if data.id == NAME {
            return Some(self.0.clone());
        }
        (data.id == format!("{NAME}/{}", data.slot)).then(|| self.dir(&data.slot))
    }
}

/// Creates `dir`, and waits for its lock.
pub(super) fn lock(dir: &Path) -> io::Result<File> {
    create_private_dir(dir)?;
    let lock = lock_file::open_dir(dir)?;
    lock.lock()?;
    Ok(lock)
}

impl Archive {
    /// True if it may have files for a volume at `path`.
    pub(super) fn awaits(&self, path: &Path) -> bool {
        !self.offered.contains(path) && self.files.may_have(path)
    }

    pub fn new(name: String) -> Self {
        Self {
            name,
            saved: SystemTime::now(),
            files: WrittenFiles::default(),
            counted: 0,
            remaining: 0,
            offered: BTreeSet::new(),
            not_copied: WrittenFiles::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(path: &str, bytes: u64) -> Archive {
        let mut archive = Archive { counted: bytes, ..Archive::new(path.to_owned()) };
        archive.files.insert(path.to_owned(), bytes);
        archive
    }

    #[test]
    fn the_oldest_archive_makes_room_unless_it_waits_for_a_volume() {
        let mut index = Index::default();
        index.add(Archive { counted: 0, ..archive("/waiting", 5 << 30) });
        for path in ["/first", "/second", "/third"] {
            index.add(archive(path, 400 << 20));
        }
        assert_eq!(index.deleted.to_string(), "/first (400.0 MiB)");
        assert_eq!(index.archives.len(), 3);
    }

    #[test]
    fn a_crash_loop_does_not_push_out_the_uploads() {
        let mut index = Index::default();
        index.add(archive("/uploads", 5_000));
        for _ in 0..2 * ARCHIVES_MAX {
            index.add(archive("/state", 10));
        }
        assert_eq!(index.archives.len(), ARCHIVES_MAX);
        assert_eq!(index.archives[0].name, "/uploads");
    }
}
