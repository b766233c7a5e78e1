//! The directories that nodes run from: one for each snapshot and setup, which its nodes share.
//!
//! | Path | Content |
//! |---|---|
//! | `KEY/` | The files. A setup may record absolute paths, so the directory is never renamed. |
//! | `KEY.digest` | Written last. It tells whether a node has written to the directory since. |
//! | `KEY.lock` | Held while the directory is made or removed. |
//! | `trash/KEY` | An old directory that is being deleted. |
//! | `users/ATTEMPT` | The key of a node's directory. |
//! | `recent/GROUP` | The keys of a group's last releases. |

use std::{
    collections::BTreeSet,
    fmt::Write as _,
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use executor_plugin::{atomic_file, boot_files, lock_file, volume::error::if_found};
use reconciler_core::{
    desired::NodeSpec,
    id::{GroupId, Uuid},
    release::KEPT,
};

use crate::{
    files::{names_in, remove_tree, short_hash, sync_all},
    snapshot::id_of,
};

const LOCK_RETRY: Duration = Duration::from_millis(20);

/// The key of the directory that nodes with `spec` run from.
pub fn tree_of(spec: &NodeSpec) -> Option<String> {
    let (id, setup) = (id_of(spec)?, spec.source().map(|it| it.setup).unwrap_or_default());
    Some(if setup.is_empty() { id } else { format!("{id}-{:.8}", short_hash(setup.join("\0"))) })
}

#[derive(Clone, Debug)]
pub struct Trees(PathBuf);

impl Trees {
    pub const fn new(dir: PathBuf) -> Self {
        Self(dir)
    }

    /// Those of `boot.source`, in the state directory of a `process` provider.
    pub fn of_sources(state_dir: &Path) -> Self {
        Self(state_dir.join("source"))
    }

    pub fn path(&self, key: &str) -> PathBuf {
        self.0.join(key)
    }

    pub fn is_ready(&self, key: &str) -> bool {
        self.seal(key).exists() && self.path(key).is_dir()
    }

    /// True if a directory was made from the snapshot `id`.
    pub fn has_snapshot(&self, id: &str) -> bool {
        names_in(&self.0).map_or(true, |names| names.iter().any(|name| name.starts_with(id)))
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
        fs::create_dir_all(&self.0)?;
        let (lock, dir) = (self.lock(key, deadline)?, self.path(key));
        if self.is_ready(key) {
            return Ok(());
        }
        clear(&lock);
        if_found(fs::remove_file(self.seal(key)))?;
        remove_tree(&dir)?;
        if let Err(error) = fill(&dir, &lock) {
            drop(remove_tree(&dir));
            return Err(error);
        }
        // Without this, a power loss could leave empty files in a directory that counts as ready.
        sync_all(&dir)?;
        atomic_file::replace(&self.seal(key), signature(&dir)?.as_bytes(), atomic_file::PRIVATE)?;
        drop(lock);
        if let Err(error) = self.prune() {
            tracing::warn!(%error, "cannot remove the directories of old releases");
        }
        Ok(())
    }

    /// Keeps `key` for the node of `attempt`. Call it before [`Self::ensure`].
    pub fn hold(&self, attempt: Uuid, key: &str) -> io::Result<()> {
        fs::create_dir_all(self.0.join("users"))?;
        fs::write(self.user(attempt), key)
    }

    pub fn release(&self, attempt: Uuid) {
        // A node without such a directory has no entry.
        drop(fs::remove_file(self.user(attempt)));
    }

    /// Keeps `key` as the newest release of `group`.
    pub fn note_release(&self, group: &GroupId, key: &str) -> io::Result<()> {
        fs::create_dir_all(self.0.join("recent"))?;
        let path = self.0.join("recent").join(group.as_str());
        let known = read_keys(&path)?;
        // A release whose setup failed has no directory.
        let earlier = known.lines().filter(|it| *it != key && self.is_ready(it)).take(KEPT);
        fs::write(path, [key].into_iter().chain(earlier).collect::<Vec<_>>().join("\n"))
    }

    /// Deletes the directories that no node and no recent release uses, unless a node wrote to them.
    fn prune(&self) -> io::Result<()> {
        let mut sealed = Vec::new();
        for name in names_in(&self.0)? {
            if let Some(key) = name.strip_suffix(".digest") {
                sealed.push((self.seal(key).metadata()?.modified()?, key.to_owned()));
            }
        }
        sealed.sort();
        let used = self.used()?;
        for (_, key) in sealed.iter().rev().skip(KEPT).filter(|(_, key)| !used.contains(key)) {
            let Ok(_lock) = self.lock(key, Instant::now()) else { continue };
            let (dir, seal) = (self.path(key), fs::read_to_string(self.seal(key))?);
            let is_untouched = if_found(signature(&dir))?.is_none_or(|now| now == seal)
                // The seal of an earlier version is a digest of the content.
                || (seal.len() == 16 && boot_files::digest(&dir, ".")?.0 == seal);
            if !is_untouched {
                tracing::info!("keeping {}, because a node wrote to it", dir.display());
            } else if !self.used()?.contains(key) {
                fs::remove_file(self.seal(key))?;
                let trash = self.0.join("trash");
                fs::create_dir_all(&trash)?;
                remove_tree(&trash.join(key))?;
                if_found(fs::rename(&dir, trash.join(key)))?;
            }
        }
        self.empty_trash()
    }

    /// Deletes in the background, so that a deploy does not wait for it. If this process ends first,
    /// the next prune does the rest.
    fn empty_trash(&self) -> io::Result<()> {
        let trash = self.0.join("trash");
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
        for dir in ["users", "recent"].map(|name| self.0.join(name)) {
            for name in names_in(&dir)? {
                let keys = read_keys(&dir.join(name))?;
                used.extend(keys.lines().map(str::to_owned));
            }
        }
        Ok(used)
    }

    #[expect(clippy::disallowed_methods, reason = "callers run this on a blocking thread")]
    fn lock(&self, key: &str, deadline: Instant) -> io::Result<File> {
        let path = self.0.join(format!("{key}.lock"));
        loop {
            match lock_file::try_lock(&path)? {
                Some(lock) => return Ok(lock),
                None if Instant::now() >= deadline => {
                    let text = "another command is still setting up the same code";
                    return Err(io::Error::new(io::ErrorKind::TimedOut, text));
                }
                None => std::thread::sleep(LOCK_RETRY),
            }
        }
    }

    fn seal(&self, key: &str) -> PathBuf {
        self.0.join(format!("{key}.digest"))
    }

    fn user(&self, attempt: Uuid) -> PathBuf {
        self.0.join("users").join(attempt.to_string())
    }
}

/// Reads a list of keys. It is not synced, so after a power loss it may hold anything.
fn read_keys(path: &Path) -> io::Result<String> {
    let bytes = if_found(fs::read(path))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Changes when a file below `dir` is added, written or removed.
fn signature(dir: &Path) -> io::Result<String> {
    let (mut open, mut files) = (vec![dir.to_owned()], Vec::new());
    while let Some(next) = open.pop() {
        for entry in fs::read_dir(next)? {
            let entry = entry?;
            let found = entry.metadata()?;
            if !found.is_dir() {
                files.push((entry.path(), found.len(), found.mtime(), found.mtime_nsec()));
            } else if entry.file_name() != "__pycache__" {
                open.push(entry.path());
            }
        }
    }
    files.sort();
    let mut text = String::new();
    for (path, size, seconds, nanos) in files {
        let path = path.strip_prefix(dir).unwrap_or(&path).display();
        writeln!(text, "{path} {size} {seconds} {nanos}").map_err(io::Error::other)?;
    }
    Ok(format!("times {}", short_hash(text)))
}
