//! Keeps snapshots, and each distinct file of them once.
//!
//! | Path | Content |
//! |---|---|
//! | `objects/HASH` | A file, named by its SHA-256. It is checked whenever it is copied. |
//! | `ID.json` | The entries of a snapshot. Written after its objects. |
//! | `index/` | The hashes of working copies, by size and time. |
//! | `lock` | Shared by writers, and exclusive for a prune. |

use std::{
    collections::HashSet,
    fs::{self, File, OpenOptions},
    io::{self, Read},
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use executor_util::{atomic_file, documents::Documents, lock_file};
use executor_volume::{create_private_dir, error::if_found};
use tempfile::NamedTempFile;

use crate::{
    donor::Donor,
    files::{copy_hashing, names_in, sync_all},
    snapshot::{Entry, Snapshot},
};

/// A new snapshot stays this long without a release, since its plan may wait for a confirmation.
const GRACE: Duration = Duration::from_hours(1);
/// The most snapshots that stay for that reason, so that frequent deploys cannot fill a disk.
const SPARED_MAX: usize = 8;
/// The most new files that are synced one by one.
const SYNCED_SINGLY: usize = 16;

#[derive(Clone, Debug)]
pub struct Store {
    pub(crate) dir: PathBuf,
}

impl Store {
    /// The store of the run whose state directory is, or contains, `dir`.
    pub fn of(dir: &Path) -> Self {
        Self { dir: Documents::of(dir).root().join("code") }
    }

    /// True if the snapshot `id` is here with all its files.
    pub fn has(&self, id: &str) -> bool {
        self.read(id).is_ok_and(|it| it.is_some_and(|it| self.missing(&it).is_empty()))
    }

    /// A quick [`Self::has`], which does not notice files that were lost since they were stored.
    pub fn has_list(&self, id: &str) -> bool {
        self.list_path(id).exists()
    }

    pub fn read(&self, id: &str) -> io::Result<Option<Snapshot>> {
        if_found(fs::read(self.list_path(id)))?.map(|bytes| Snapshot::decode(&bytes)).transpose()
    }

    /// The positions of the files of `snapshot` that are not here. Equal files count once.
    pub fn missing(&self, snapshot: &Snapshot) -> Vec<usize> {
        let mut seen = HashSet::new();
        let files = snapshot.files().enumerate();
        let missing = files.filter(|(_, it)| seen.insert(it.0) && !self.has_object(it.0, it.1));
        missing.map(|(position, _)| position).collect()
    }

    /// Creates the store, and keeps a prune away for as long as the result lives.
    pub fn begin_writing(&self) -> io::Result<File> {
        create_private_dir(&self.dir.join("objects"))?;
        let lock = lock_file::open(&self.dir.join("lock"))?;
        lock.lock_shared().map(|()| lock)
    }

    /// A file on the store's disk. If its process dies, a prune removes it.
    pub(crate) fn temporary(&self) -> io::Result<NamedTempFile> {
        NamedTempFile::new_in(self.dir.join("objects"))
    }

    /// Stores one file, and returns its hash and size.
    pub(crate) fn add_object(&self, content: impl Read) -> io::Result<(String, u64)> {
        let mut file = self.temporary()?;
        let (hash, size) = copy_hashing(content, &mut file)?;
        file.persist(self.object(&hash))?;
        Ok((hash, size))
    }

    /// Writes the files `added` to disk. A few are synced one by one, so that a small change does not
    /// wait for everything else that was written to the file system.
    pub(crate) fn sync(&self, added: &[String]) -> io::Result<()> {
        if added.len() > SYNCED_SINGLY {
            return sync_all(&self.dir);
        }
        let dir = (!added.is_empty()).then(|| self.dir.join("objects"));
        let mut paths = added.iter().map(|hash| self.object(hash)).chain(dir);
        paths.try_for_each(|path| File::open(path)?.sync_all())
    }

    /// Stores the entries of a snapshot whose files are here.
    pub(crate) fn add_list(&self, id: &str, snapshot: &Snapshot) -> io::Result<()> {
        let path = self.list_path(id);
        if self.read(id).is_ok_and(|known| known.as_ref() == Some(snapshot)) {
            return File::open(path)?.set_modified(SystemTime::now());
        }
        atomic_file::replace(&path, snapshot.encode().as_slice(), atomic_file::PRIVATE)
    }

    /// Writes the snapshot `id` into the new directory `to`.
    pub fn check_out(&self, id: &str, to: &Path) -> io::Result<()> {
        self.write_out(&self.list(id)?, to)
    }

    /// Like [`Self::read`], for a snapshot that must be here.
    pub fn list(&self, id: &str) -> io::Result<Snapshot> {
        self.read(id)?.ok_or_else(|| absent(id))
    }

    /// Writes a snapshot of this store, or a part of one, into the new directory `to`.
    pub fn write_out(&self, snapshot: &Snapshot, to: &Path) -> io::Result<()> {
        self.write_out_reusing(snapshot, to, None)
    }

    /// Like [`Self::write_out`], and takes the files that are the same from `donor`, a directory that is
    /// about to be deleted. Moving a file costs less than writing, syncing and deleting one.
    pub(crate) fn write_out_reusing(
        &self,
        snapshot: &Snapshot,
        to: &Path,
        donor: Option<&Path>,
    ) -> io::Result<()> {
        let mut donor = Donor::at(donor);
        let create = |dir: &Path| {
            let new: Vec<_> = dir.ancestors().take_while(|dir| !dir.exists()).collect();
            new.iter()
                .rev()
                .try_for_each(|dir| fs::create_dir(dir).and_then(|()| chmod(dir, 0o755)))
        };
        create(to)?;
        let entries = || snapshot.entries.iter().map(|(name, entry)| (to.join(name.path()), entry));
        let mut last = to.to_owned();
        for (path, entry) in entries() {
            let dir =
                if let Entry::Dir { .. } = entry { &path } else { path.parent().unwrap_or(to) };
            if dir != last {
                create(dir)?;
                dir.clone_into(&mut last);
            }
            if let Entry::File { mode, hash, size } = entry {
                let name = path.strip_prefix(to).map_err(io::Error::other)?;
                let file = if let Some(file) = donor.give(name, (hash, *size), &path) {
                    file
                } else {
                    let file = OpenOptions::new().write(true).create_new(true).open(&path)?;
                    self.copy_object(snapshot, hash, &file)?;
                    file
                };
                file.set_permissions(fs::Permissions::from_mode(mode & 0o777))?;
            }
        }
        // Links come last, so that nothing is written through one.
        entries().rev().try_for_each(|(path, entry)| match entry {
            Entry::Link { target } => symlink(target.path(), path),
            Entry::Dir { mode } => chmod(&path, *mode),
            Entry::File { .. } => Ok(()),
        })
    }

    /// Like [`Self::check_out`], and syncs the files to disk.
    pub fn check_out_synced(&self, id: &str, to: &Path) -> io::Result<()> {
        self.check_out(id, to)?;
        sync_all(to)
    }

    /// Copies a file of `snapshot`. If it is damaged, all damaged ones are dropped so that they are
    /// stored again, because a power loss may have torn many.
    pub(crate) fn copy_object(
        &self,
        snapshot: &Snapshot,
        hash: &str,
        to: impl io::Write,
    ) -> io::Result<()> {
        if copy_hashing(File::open(self.object(hash))?, to)?.0 == hash {
            return Ok(());
        }
        for (other, _) in snapshot.files() {
            if let Some(file) = if_found(File::open(self.object(other)))?
                && copy_hashing(file, io::sink())?.0 != other
            {
                if_found(fs::remove_file(self.object(other)))?;
            }
        }
        Err(io::Error::other("a file of the snapshot was damaged; run `levelhead up` again"))
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Removes the snapshots for which `is_needed` is false, and the files that only they had.
    pub fn prune(&self, is_needed: impl Fn(&str) -> bool) -> io::Result<()> {
        self.prune_older(GRACE, is_needed)
    }

    pub fn prune_older(&self, grace: Duration, is_needed: impl Fn(&str) -> bool) -> io::Result<()> {
        let Some(lock) = if_found(lock_file::open(&self.dir.join("lock")))? else { return Ok(()) };
        if lock.try_lock().is_err() {
            return Ok(());
        }
        let names = names_in(&self.dir)?;
        let age = |id: &str| {
            let modified = self.list_path(id).metadata().and_then(|found| found.modified());
            modified.ok().and_then(|time| time.elapsed().ok()).unwrap_or_default()
        };
        let ids = names.iter().filter_map(|name| name.strip_suffix(".json"));
        let (mut kept, mut gone): (Vec<_>, Vec<_>) = ids.partition(|id| is_needed(id));
        gone.sort_by_cached_key(|id| age(id));
        let spared = gone.iter().take(SPARED_MAX).take_while(|id| age(id) < grace).count();
        kept.extend(gone.drain(..spared));
        if gone.is_empty() {
            return Ok(());
        }
        gone.into_iter().try_for_each(|id| fs::remove_file(self.list_path(id)))?;
        let mut unused: HashSet<_> = names_in(&self.dir.join("objects"))?.into_iter().collect();
        for id in kept {
            for (hash, _) in self.read(id)?.unwrap_or_default().files() {
                unused.remove(hash);
            }
        }
        unused.into_iter().try_for_each(|name| fs::remove_file(self.object(&name)))
    }

    /// A file that a power loss has cut short counts as missing.
    pub(crate) fn has_object(&self, hash: &str, size: u64) -> bool {
        self.object(hash).metadata().is_ok_and(|found| found.len() == size)
    }

    fn object(&self, hash: &str) -> PathBuf {
        self.dir.join("objects").join(hash)
    }

    fn list_path(&self, id: &str) -> PathBuf {
        self.dir.join(format!("{id}.json"))
    }
}

pub(crate) fn absent(id: &str) -> io::Error {
    let text = format!(
        "the driver's machine does not have snapshot {id}; run `levelhead up` on that machine"
    );
    io::Error::new(io::ErrorKind::NotFound, text)
}

fn chmod(path: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(path, fs::Permissions::from_mode(mode & 0o777))
}
