//! The directories that nodes run from: one for each snapshot and setup, which its nodes share.
//!
//! | Path | Content |
//! |---|---|
//! | `KEY/` | The files. A setup may record absolute paths, so the directory is never renamed. |
//! | `KEY.digest` | Written last. |
//! | `KEY.files` | The files at that time, which tells them from those that nodes write. |
//! | `KEY.built/` | The files that its setup has built at the paths of volumes. |
//! | `written/` | The files that nodes wrote to directories which are gone. |
//! | `installs/` | The results of `boot.install`, in the same layout. Their users are directories. |
//! | `spares/` | Copies of those results, which setups borrow. |
//! | `KEY.spare/` | Such a copy, on its way into or out of `KEY/`. |
//! | `KEY.lock` | Held while the directory is made or removed. |
//! | `KEY.donor` | An old directory, while its unchanged files move to `KEY/`. |
//! | `trash/KEY` | An old directory that is being deleted. |
//! | `users/ATTEMPT` | The key of a node's directory. |
//! | `recent/GROUP` | The keys of a group's last releases. |

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, Instant, SystemTime},
};

use executor_util::{atomic_file, lock_file};
use executor_volume::error::if_found;
use reconciler_model::{
    desired::NodeSpec,
    id::GroupId,
    release::{Install, KEPT},
    tree::CollectTree as _,
};

use crate::{
    Snapshot, Store,
    files::{names_in, remove_tree, short_hash, sync_all},
    snapshot::id_of,
    written,
};

const LOCK_RETRY: Duration = Duration::from_millis(20);

/// The key of the directory that nodes with `spec` run from.
pub fn tree_of(spec: &NodeSpec) -> Option<String> {
    let id = id_of(spec)?;
    let setup = spec.setup_identity();
    Some(if setup.is_empty() { id } else { format!("{id}-{:.8}", short_hash(setup.join("\0"))) })
}

/// The key of the directory in which `install` runs. It has only the `inputs`.
pub fn install_key(install: &Install, inputs: &Snapshot) -> String {
    short_hash(format!(
        "{}\n{}\n{}",
        inputs.id(),
        install.command.join("\0"),
        install.creates.join("\0")
    ))
}

#[derive(Clone, Debug)]
pub struct Trees {
    pub(crate) dir: PathBuf,
    /// False for installs, in which nodes keep only caches.
    is_of_releases: bool,
}

impl Trees {
    pub const fn new(dir: PathBuf) -> Self {
        Self { dir, is_of_releases: true }
    }

    /// Those of `boot.source`, in the state directory of a `process` provider.
    pub fn of_sources(state_dir: &Path) -> Self {
        Self::new(state_dir.join("source"))
    }

    /// The results of `boot.install` that these directories link to.
    #[must_use]
    pub fn installs(&self) -> Self {
        Self { dir: self.dir.join("installs"), is_of_releases: false }
    }

    pub fn root(&self) -> &Path {
        &self.dir
    }

    /// Deletes every directory, with the files that nodes wrote.
    pub fn delete_all(&self) -> io::Result<()> {
        // After an interruption, no part of a directory may count as ready.
        for trees in [self, &self.installs()] {
            trees.sealed()?.iter().try_for_each(|key| fs::remove_file(trees.seal(key)))?;
        }
        remove_tree(&self.dir)
    }

    /// The groups that have had a release here.
    pub fn groups(&self) -> io::Result<Vec<GroupId>> {
        Ok(names_in(&self.dir.join("recent"))?
            .iter()
            .filter_map(|name| name.parse().ok())
            .collect())
    }

    /// The key of the directory of each attempt that has one.
    pub fn users(&self) -> io::Result<BTreeMap<String, String>> {
        let mut users = BTreeMap::new();
        for name in names_in(&self.dir.join("users"))? {
            let key = read_keys(&self.user(&name))?;
            users.insert(name, key);
        }
        Ok(users)
    }

    /// The keys of the last releases of `group`, newest first.
    pub(crate) fn recent(&self, group: &GroupId) -> io::Result<Vec<String>> {
        let keys = read_keys(&self.dir.join("recent").join(group.as_str()))?;
        Ok(keys.lines().map(str::to_owned).collect())
    }

    /// The time at which a node last left the directory `key`.
    pub(crate) fn left_at(&self, key: &str) -> Option<SystemTime> {
        self.beside(key, "lock").metadata().and_then(|lock| lock.modified()).ok()
    }

    pub fn path(&self, key: &str) -> PathBuf {
        self.dir.join(key)
    }

    pub fn is_ready(&self, key: &str) -> bool {
        self.seal(key).exists() && self.path(key).is_dir()
    }

    /// True if a directory was made from the snapshot `id`.
    pub fn has_snapshot(&self, id: &str) -> bool {
        names_in(&self.dir).map_or(true, |names| names.iter().any(|name| name.starts_with(id)))
    }

    /// Makes the directory `key` with `fill`, unless it is ready. Of several callers one does that,
    /// and the others wait until `deadline`.
    ///
    /// `clear` first gets the lock file, in which an interrupted `fill` may have left a note.
    pub fn ensure<E: From<io::Error>>(
        &self,
        key: &str,
        deadline: Instant,
        clear: impl FnOnce(&File),
        fill: impl FnOnce(&Path, &File) -> Result<(), E>,
    ) -> Result<(), E> {
        fs::create_dir_all(&self.dir)?;
        let (lock, dir) = (self.lock(key, deadline)?, self.path(key));
        if self.is_ready(key) {
            return Ok(());
        }
        clear(&lock);
        if_found(fs::remove_file(self.seal(key)))?;
        remove_tree(&dir)?;
        // On a full disk, this is the only way to get room.
        self.prune_or_warn(Some(&self.donor_of(&dir)));
        let filled = fill(&dir, &lock).and_then(|()| Ok(self.finish(key)?));
        self.discard_donor(&dir);
        if let Err(error) = filled {
            if let Err(error) = remove_tree(&dir).and_then(|()| self.forget(key)) {
                tracing::warn!(%error, "cannot remove {}", dir.display());
            }
            return Err(error);
        }
        drop(lock);
        self.prune_or_warn(None);
        Ok(())
    }

    /// Writes `snapshot` into `dir`, which [`Self::ensure`] is filling.
    pub fn unpack(&self, store: &Store, snapshot: &Snapshot, dir: &Path) -> io::Result<()> {
        let written = store.write_out_reusing(snapshot, dir, Some(&self.donor_of(dir)));
        self.discard_donor(dir);
        written
    }

    fn donor_of(&self, dir: &Path) -> PathBuf {
        self.beside(&dir.file_name().unwrap_or_default().to_string_lossy(), "donor")
    }

    fn discard_donor(&self, dir: &Path) {
        let donor = self.donor_of(dir);
        if donor.exists()
            && let Err(error) = self.move_to_trash(&donor).and_then(|()| self.empty_trash())
        {
            tracing::warn!(%error, "cannot remove {}", donor.display());
        }
    }

    pub(crate) fn move_to_trash(&self, dir: &Path) -> io::Result<()> {
        let trash = self.dir.join("trash");
        fs::create_dir_all(&trash)?;
        let to = trash.join(dir.file_name().unwrap_or_default());
        remove_tree(&to)?;
        if_found(fs::rename(dir, to)).map(drop)
    }

    fn finish(&self, key: &str) -> io::Result<()> {
        let files =
            if self.is_of_releases { written::listing(&self.path(key))? } else { String::new() };
        fs::write(self.beside(key, "files"), &files)?;
        // Without this, a power loss could leave empty files in a directory that counts as ready.
        sync_all(&self.path(key))?;
        atomic_file::replace(
            &self.seal(key),
            written::signature(&files).as_bytes(),
            atomic_file::PRIVATE,
        )
    }

    /// Keeps `key` for the node of `attempt`. Call it before [`Self::ensure`].
    pub fn hold(&self, attempt: impl Display, key: &str) -> io::Result<()> {
        fs::create_dir_all(self.dir.join("users"))?;
        fs::write(self.user(attempt), key)
    }

    pub fn release(&self, attempt: impl Display) {
        let entry = self.user(attempt);
        // A node without such a directory has no entry.
        let Ok(key) = fs::read(&entry) else { return };
        let lock = File::open(self.beside(&String::from_utf8_lossy(&key), "lock"));
        let noted = lock.and_then(|lock| lock.set_modified(SystemTime::now()));
        if let Err(error) = fs::remove_file(entry).and(noted) {
            tracing::debug!(%error, "cannot note that a node has left its directory");
        }
    }

    /// Notes `key` for a group whose machine was not prepared for that release.
    pub fn note_use(&self, group: &GroupId, key: &str) -> io::Result<()> {
        if self.recent(group)?.iter().any(|known| known == key) {
            return Ok(());
        }
        self.note_release(group, key)
    }

    /// Keeps `key` as the newest release of `group`.
    pub fn note_release(&self, group: &GroupId, key: &str) -> io::Result<()> {
        fs::create_dir_all(self.dir.join("recent"))?;
        let path = self.dir.join("recent").join(group.as_str());
        let known = read_keys(&path)?;
        // A release whose setup failed has no directory.
        let earlier = known.lines().filter(|known| *known != key && self.is_ready(known));
        // Any number of failed releases can follow the one that serves.
        let used: BTreeSet<_> = self.users()?.into_values().collect_tree();
        let earlier = earlier
            .enumerate()
            .filter(|(age, known)| *age < KEPT || used.contains(*known))
            .map(|(_, known)| known);
        let keys: Vec<_> = [key].into_iter().chain(earlier).collect();
        atomic_file::replace_unsynced(&path, keys.join("\n").as_bytes())
    }

    /// The keys of the directories that are ready, newest first.
    pub fn sealed(&self) -> io::Result<Vec<String>> {
        let mut sealed = Vec::new();
        for name in names_in(&self.dir)? {
            if let Some(key) = name.strip_suffix(".digest")
                && let Some(seal) = if_found(self.seal(key).metadata())?
            {
                sealed.push((seal.modified()?, key.to_owned()));
            }
        }
        sealed.sort();
        Ok(sealed.into_iter().rev().map(|(_, key)| key).collect())
    }

    fn prune_or_warn(&self, donor: Option<&Path>) {
        if let Err(error) = self.prune(donor) {
            tracing::warn!(%error, "cannot remove the directories of old releases");
        }
    }

    /// Deletes the directories that no node and no recent release uses, except for the files that nodes wrote.
    /// The first of them is moved to `donor` instead.
    fn prune(&self, donor: Option<&Path>) -> io::Result<()> {
        let sealed = self.sealed()?;
        // The newest install stays for the fix of a setup that has failed.
        let old = sealed.iter().skip(if self.is_of_releases { KEPT } else { 1 });
        let names = names_in(&self.dir)?;
        let locked = names.iter().filter_map(|name| name.strip_suffix(".lock"));
        let unfinished = locked.filter(|key| !key.starts_with('.') && !self.seal(key).exists());
        let used = self.used()?;
        for key in old.map(String::as_str).chain(unfinished).filter(|key| !used.contains(*key)) {
            let Ok(_lock) = self.lock(key, Instant::now()) else { continue };
            if let Err(error) = self.discard(key, donor) {
                tracing::warn!(%error, "keeping {}", self.path(key).display());
            }
        }
        if self.is_of_releases {
            self.installs().prune(None)?;
        }
        self.empty_trash()
    }

    /// Moves a directory to the trash. The caller has its lock.
    fn discard(&self, key: &str, donor: Option<&Path>) -> io::Result<()> {
        if self.is_of_releases && self.is_ready(key) {
            self.keep_written(key, &self.written(key)?.files)?;
        }
        if self.used()?.contains(key) {
            return Ok(());
        }
        if_found(fs::remove_file(self.seal(key)))?;
        match donor {
            Some(donor) if self.is_of_releases && !donor.exists() => {
                if_found(fs::rename(self.path(key), donor))?;
            }
            _ => self.move_to_trash(&self.path(key))?,
        }
        self.forget(key)
    }

    /// Removes the files beside a directory that is gone. The caller has its lock.
    fn forget(&self, key: &str) -> io::Result<()> {
        self.installs().release(key);
        self.discard_donor(&self.path(key));
        if_found(fs::remove_file(self.beside(key, "files")))?;
        remove_tree(&self.beside(key, "built"))?;
        remove_tree(&self.beside(key, "spare"))?;
        fs::remove_file(self.beside(key, "lock"))
    }

    /// Deletes in the background, so that a deploy does not wait for it. If this process ends first,
    /// the next prune does the rest.
    fn empty_trash(&self) -> io::Result<()> {
        let trash = self.dir.join("trash");
        let names = names_in(&trash)?;
        if names.is_empty() {
            return Ok(());
        }
        let delete = move || {
            if let Err(error) = names.iter().try_for_each(|name| remove_tree(&trash.join(name))) {
                tracing::warn!(%error, "cannot delete the directory of an old release");
            }
        };
        std::thread::Builder::new().name("trash".to_owned()).spawn(delete).map(drop)
    }

    fn used(&self) -> io::Result<BTreeSet<String>> {
        let mut used = BTreeSet::new();
        for dir in ["users", "recent"].map(|name| self.dir.join(name)) {
            for name in names_in(&dir)? {
                let keys = read_keys(&dir.join(name))?;
                used.extend(keys.lines().map(str::to_owned));
            }
        }
        Ok(used)
    }

    #[expect(clippy::disallowed_methods, reason = "callers run this on a blocking thread")]
    pub(crate) fn lock(&self, key: &str, deadline: Instant) -> io::Result<File> {
        let path = self.beside(key, "lock");
        loop {
            match lock_file::try_lock(&path)? {
                // Its last holder may have removed it.
                Some(lock) if lock.metadata()?.nlink() == 0 => {}
                Some(lock) => return Ok(lock),
                None if Instant::now() >= deadline => {
                    let text = "another command is still setting up the same code";
                    return Err(io::Error::new(io::ErrorKind::TimedOut, text));
                }
                None => std::thread::sleep(LOCK_RETRY),
            }
        }
    }

    pub(crate) fn seal(&self, key: &str) -> PathBuf {
        self.beside(key, "digest")
    }

    pub(crate) fn beside(&self, key: &str, extension: &str) -> PathBuf {
        self.dir.join(format!("{key}.{extension}"))
    }

    fn user(&self, attempt: impl Display) -> PathBuf {
        self.dir.join("users").join(attempt.to_string())
    }
}

/// Reads a list of keys. It is not synced, so after a power loss it may hold anything.
fn read_keys(path: &Path) -> io::Result<String> {
    let bytes = if_found(fs::read(path))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
