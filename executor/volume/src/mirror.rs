//! A private copy of a volume that follows it, and costs little to update if little has changed.
//!
//! A file is read again unless it is *settled*: its file system is known to change its time at the next
//! write, and has not. The content of each file is a numbered file in the mirror's directory. It is a
//! reflink where that is possible, and otherwise only the pieces that differ are written.

use std::{
    collections::HashMap,
    fs::File,
    io::{self, Read},
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    time::{Instant, UNIX_EPOCH},
};

use executor_os::files::{reflink, track_writes};
use executor_util::disk::has_ample_room;

use crate::{
    archive::{
        item::{Item, Kind},
        write::Add,
    },
    backend::{Part, VolumeBackend},
    error::cannot,
    file_tree::{self, FileSink, remove_tree},
    losses::Losses,
    pause::check_deadline,
    state::create_private_dir,
};

/// The size of the pieces in which files are compared.
const PIECE: usize = 128 * 1024;
/// Two writes within one tick of a file system's clock get the same time. A tick lasts up to a second.
const SETTLE_SECONDS: i64 = 2;

/// The copy of the parts of one volume. Dropping it deletes its files.
pub(crate) struct Mirror<'a> {
    trees: Vec<Tree<'a>>,
    contents: Contents<'a>,
    /// The properties that the last update could not copy.
    pub(crate) losses: Losses,
    /// False unless the last update has reached its end.
    is_complete: bool,
}

/// The copy of one part.
struct Tree<'a> {
    origin: Origin<'a>,
    entries: Vec<Entry>,
}

struct Origin<'a> {
    backend: &'a dyn VolumeBackend,
    part: Part<'a>,
    /// `None` if the backend can only send all its files, without their change times.
    dir: Option<PathBuf>,
}

struct Entry {
    item: Item,
    /// Set for a regular file.
    content: Option<Content>,
}

#[derive(Clone, Copy)]
struct Content {
    number: u64,
    is_reflink: bool,
    /// The device and inode of a settled file. A renamed directory can put another file at its path.
    settled: Option<(u64, u64)>,
}

/// The files that hold the content.
struct Contents<'a> {
    dir: PathBuf,
    cancelled: &'a AtomicBool,
    /// Set while the writers are paused.
    deadline: Option<Instant>,
    count: u64,
    /// The space that the files of this update will take in an archive.
    archive_bytes: u64,
    new_piece: Vec<u8>,
    old_piece: Vec<u8>,
}

impl<'a> Mirror<'a> {
    /// An empty mirror in the new directory `dir`.
    pub(crate) fn new(
        backend: &'a dyn VolumeBackend,
        parts: &[Part<'a>],
        dir: PathBuf,
        cancelled: &'a AtomicBool,
    ) -> io::Result<Self> {
        let mut trees = Vec::new();
        for &part in parts {
            let dir = backend.directory(part)?.map(|directory| directory.path);
            trees.push(Tree { origin: Origin { backend, part, dir }, entries: Vec::new() });
        }

        remove_tree(&dir).map_err(cannot("delete", &dir))?;
        create_private_dir(&dir)?;
        let contents = Contents {
            dir,
            cancelled,
            deadline: None,
            count: 0,
            archive_bytes: 0,
            new_piece: vec![0; PIECE],
            old_piece: vec![0; PIECE],
        };
        Ok(Self { trees, contents, losses: Losses::default(), is_complete: false })
    }

    /// Copies what has changed since the last update. Returns false if nothing has, which proves that the
    /// mirror has the volume as it was between the two. `deadline` is the end of a pause.
    pub(crate) fn update(&mut self, deadline: Option<Instant>) -> io::Result<bool> {
        let mut has_changed = !std::mem::take(&mut self.is_complete);
        self.contents.deadline = deadline;
        self.contents.archive_bytes = 0;
        self.losses = Losses::default();

        for tree in &mut self.trees {
            has_changed |= tree.update(&mut self.contents, &mut self.losses)?;
        }
        self.is_complete = true;
        Ok(has_changed)
    }

    /// False if a name, a size or a time has changed since the last update. It reads no content, and so
    /// skips the parts of which the backend would send everything.
    pub(crate) fn is_current(&self) -> io::Result<bool> {
        let mut is_same = true;
        for tree in self.trees.iter().filter(|tree| tree.origin.dir.is_some()) {
            let mut entries = tree.entries.iter();
            let mut compare = |item: &Item, _: Option<&File>, _: &mut dyn Read| {
                is_same &= entries.next().is_some_and(|entry| entry.item.has_metadata_of(item));
                self.contents.check_time()
            };
            tree.origin.read(&mut compare, &mut Losses::default())?;
            is_same &= entries.next().is_none();
        }
        Ok(is_same)
    }

    /// Adds the copy to an archive, with `per_slot` in a directory for each slot.
    pub(crate) fn export(&self, per_slot: bool, archive: Add<'_>) -> io::Result<()> {
        for tree in &self.trees {
            let slot = if per_slot { tree.origin.part.slot } else { None };
            for Entry { item, content } in &tree.entries {
                if let Some(content) = content {
                    let file = File::open(self.contents.path(content.number))?;
                    archive(slot, item, &mut file_tree::content(&file, item))?;
                } else {
                    archive(slot, item, &mut io::empty())?;
                }
            }
        }
        Ok(())
    }
}

impl Origin<'_> {
    fn read(&self, sink: FileSink<'_>, losses: &mut Losses) -> io::Result<()> {
        match &self.dir {
            Some(dir) => file_tree::walk_files(dir, sink, losses),
            None => {
                self.backend.export(self.part, &mut |item, data| sink(item, None, data), losses)
            }
        }
    }
}

impl Tree<'_> {
    /// Returns true if anything has changed.
    fn update(&mut self, contents: &mut Contents<'_>, losses: &mut Losses) -> io::Result<bool> {
        let by_path = self.entries.drain(..).map(|entry| (entry.item.path.clone(), entry));
        let mut earlier: HashMap<PathBuf, Entry> = by_path.collect();
        let mut has_changed = false;

        let mut copy = |item: &Item, file: Option<&File>, data: &mut dyn Read| {
            let (entry, differs) = contents.update(earlier.remove(&item.path), item, file, data)?;
            has_changed |= differs;
            self.entries.push(entry);
            Ok(())
        };
        self.origin.read(&mut copy, losses)?;
        Ok(has_changed || !earlier.is_empty())
    }
}

impl Contents<'_> {
    fn path(&self, number: u64) -> PathBuf {
        self.dir.join(number.to_string())
    }

    fn check_time(&self) -> io::Result<()> {
        if self.cancelled.load(Ordering::Relaxed) {
            return Err(io::Error::other("interrupted"));
        }
        self.deadline.map_or(Ok(()), check_deadline)
    }

    /// Returns the entry for `item`, and true if it may differ from `earlier`.
    fn update(
        &mut self,
        earlier: Option<Entry>,
        item: &Item,
        file: Option<&File>,
        data: &mut dyn Read,
    ) -> io::Result<(Entry, bool)> {
        self.check_time()?;
        self.archive_bytes = self.archive_bytes.saturating_add(item.disk_bytes());
        let is_alike = earlier.as_ref().is_some_and(|entry| entry.item.has_metadata_of(item));
        if !matches!(item.kind, Kind::File(_)) {
            return Ok((Entry { item: item.clone(), content: None }, !is_alike));
        }

        let inode = file.map(File::metadata).transpose()?.map(|facts| (facts.dev(), facts.ino()));
        let mut reusable = None;
        if let Some(entry) = earlier
            && let Some(content) = entry.content
        {
            if is_alike && inode.is_some() && content.settled == inode {
                return Ok((entry, false));
            }
            if !content.is_reflink {
                reusable = Some((content.number, entry.item.disk_bytes()));
            }
        }

        // Tracking waits for the disk, which a pause must not.
        let is_settled = self.deadline.is_none() && is_old(item) && file.is_some_and(track_writes);
        let settled = if is_settled { inode } else { None };

        let (number, stored_bytes) = reusable.unwrap_or((self.count, 0));
        if reusable.is_none() {
            self.count += 1;
        }
        let copy = open(&self.path(number))?;
        let is_reflink = reusable.is_none() && file.is_some_and(|file| reflink(file, &copy));
        let differs = is_reflink || self.patch(&copy, stored_bytes, item, data)?;

        let content = Some(Content { number, is_reflink, settled });
        Ok((Entry { item: item.clone(), content }, differs || !is_alike))
    }

    /// Writes the pieces of `data` that `copy` lacks. Returns true if there were any.
    fn patch(
        &mut self,
        copy: &File,
        stored_bytes: u64,
        item: &Item,
        data: &mut dyn Read,
    ) -> io::Result<bool> {
        // The archive may go to the same disk, and must still fit.
        let growth = item.disk_bytes().saturating_sub(stored_bytes);
        if growth > 0 && !has_ample_room(&self.dir, growth.saturating_add(self.archive_bytes)) {
            let why = format!("{} has no room for a copy of the volume", self.dir.display());
            return Err(io::Error::new(io::ErrorKind::StorageFull, why));
        }

        let mut differs = false;
        for extent in item.data_ranges() {
            for offset in extent.clone().step_by(PIECE) {
                self.check_time()?;
                let length = usize::try_from(extent.end - offset).unwrap_or(PIECE).min(PIECE);
                let new = &mut self.new_piece[..length];
                let old = &mut self.old_piece[..length];

                data.read_exact(new)?;
                if copy.read_exact_at(old, offset).is_err() || old != new {
                    copy.write_all_at(new, offset)?;
                    differs = true;
                }
            }
        }
        Ok(differs)
    }
}

impl Drop for Contents<'_> {
    fn drop(&mut self) {
        if let Err(error) = remove_tree(&self.dir) {
            tracing::warn!(dir = %self.dir.display(), %error, "cannot delete the copy of a volume");
        }
    }
}

fn open(path: &Path) -> io::Result<File> {
    let opened = File::options().read(true).write(true).create(true).truncate(false).open(path);
    opened.map_err(cannot("write", path))
}

/// True if a write to `item` would now get a later time than its last one.
fn is_old(item: &Item) -> bool {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed();
    item.change_time.is_some_and(|(seconds, _)| now.saturating_sub(seconds) >= SETTLE_SECONDS)
}
