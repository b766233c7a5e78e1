//! Lists a folder of outputs, and the files that processes have open for writing.

use std::{
    collections::BTreeMap,
    fs::{self, Metadata},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use executor_os::table::{self, WrittenFile};
use executor_util::atomic_file::if_found;
use reconciler_model::tree::CollectTree as _;

use crate::{
    names,
    wire::{Item, Kind, Version, at},
};

#[derive(Default)]
pub(crate) struct Scan {
    /// Sorted by path.
    pub(crate) found: Vec<Found>,
    /// When each folder last gained or lost an entry.
    pub(crate) folders: BTreeMap<PathBuf, SystemTime>,
}

pub(crate) struct Found {
    pub(crate) item: Item,
    pub(crate) id: FileId,
    /// Unlike the time of its version, a program cannot set this.
    pub(crate) changed_at: SystemTime,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileId {
    device: u64,
    inode: u64,
}

impl FileId {
    pub(crate) fn of(file: &Metadata) -> Self {
        Self { device: file.dev(), inode: file.ino() }
    }
}

fn changed_at(file: &Metadata) -> SystemTime {
    let seconds = file.ctime().try_into().unwrap_or(0);
    SystemTime::UNIX_EPOCH + Duration::new(seconds, file.ctime_nsec().try_into().unwrap_or(0))
}

impl Scan {
    /// Leaves out special files, and links that lead nowhere. A link to a file counts as that file.
    pub(crate) fn of(dir: &Path) -> io::Result<Self> {
        let mut scan = Self::default();
        let Some(root) = if_found(fs::canonicalize(dir)).map_err(at(dir))? else { return Ok(scan) };
        let mut folders = vec![PathBuf::new()];
        while let Some(folder) = folders.pop() {
            let full = root.join(&folder);
            let Some(entries) = if_found(fs::read_dir(&full)).map_err(at(&full))? else { continue };
            let mut is_empty = true;
            for entry in entries {
                let entry = entry?;
                let path = folder.join(entry.file_name());
                is_empty = false;
                if names::is_reserved(&path) {
                    continue;
                }
                if entry.file_type()?.is_dir() {
                    folders.push(path);
                } else {
                    scan.add(&root, &path).map_err(at(&path))?;
                }
            }
            let Some(facts) = if_found(full.metadata())? else { continue };
            if is_empty && folder.file_name().is_some() {
                scan.push(Item::new(&folder, Kind::EmptyFolder), &facts);
            }
            scan.folders.insert(folder, changed_at(&facts));
        }
        scan.found.sort_by(|one, other| one.item.path().cmp(other.item.path()));
        Ok(scan)
    }

    /// Adds an entry that is no folder.
    pub(crate) fn add(&mut self, root: &Path, path: &Path) -> io::Result<()> {
        let full = root.join(path);
        let Some(facts) = if_found(full.metadata())? else { return Ok(()) };
        if facts.is_file() {
            self.push(Item::new(path, Kind::File(Version::of(&facts))), &facts);
        } else if facts.is_dir() {
            let Some(target) = if_found(fs::canonicalize(&full))? else { return Ok(()) };
            let Some(link) = if_found(full.symlink_metadata())? else { return Ok(()) };
            let kind = match target.strip_prefix(root) {
                Ok(within) => Kind::Link(within.into()),
                Err(_outside) => Kind::OutsideLink(target.into()),
            };
            self.push(Item::new(path, kind), &link);
        }
        Ok(())
    }

    fn push(&mut self, item: Item, facts: &Metadata) {
        self.found.push(Found { item, id: FileId::of(facts), changed_at: changed_at(facts) });
    }
}

/// The files that some process has open for writing.
pub(crate) struct Writers {
    files: BTreeMap<FileId, WrittenFile>,
}

impl Writers {
    pub(crate) fn find() -> Self {
        let written = table::processes().into_iter().flatten().flat_map(table::written_files);
        let files =
            written.filter_map(|file| Some((FileId::of(&fs::metadata(file.path()).ok()?), file)));
        Self { files: files.collect_tree() }
    }

    pub(crate) fn have(&self, file: FileId) -> bool {
        self.files.contains_key(&file)
    }

    /// True if `file` was opened for appending.
    pub(crate) fn append_to(&self, file: FileId) -> bool {
        self.files.get(&file).is_some_and(WrittenFile::is_appended)
    }
}
