//! The file in which a provider keeps the highest fence that it has seen.
//!
//! The file holds one decimal number. It can be updated in two ways. A provider must keep to the
//! way that it used in release 0.1, because drivers of both versions may share its directory:
//!
//! - [`FenceFile::admit`] keeps the file open and overwrites twenty digits under `flock`, so a check
//!   costs one read. The process provider does this.
//! - [`FenceFile::replace`] renames a new file into place, and leaves any locking to the caller.
//!   The `exec` and Docker providers do this.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::{FileExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::Mutex,
};

use executor_plugin::FENCE_FILE;
use executor_util::{atomic_file::write_private, mutex::locked};
use reconciler_model::id::Fence;

/// The width of any `u64`, so that one write replaces the whole number.
const DIGITS: usize = 20;

/// A newer driver has taken over the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a newer driver has taken over (this is driver {given}, the newest is {seen})")]
pub struct StaleFence {
    given: Fence,
    seen: Fence,
}

/// Rejects `given` if it is older than `seen`.
pub fn check_fence(given: Fence, seen: Fence) -> Result<(), StaleFence> {
    if given < seen { Err(StaleFence { given, seen }) } else { Ok(()) }
}

/// The reason why a fence was not accepted.
#[derive(Debug, thiserror::Error)]
pub enum FenceError {
    #[error(transparent)]
    Stale(#[from] StaleFence),
    #[error("{0} is corrupt: it does not contain a fence number")]
    Corrupt(PathBuf),
    #[error("cannot {action} {path}: {source}")]
    Io { action: &'static str, path: PathBuf, source: io::Error },
}

/// The fence file of one provider.
#[derive(Debug)]
pub struct FenceFile {
    dir: PathBuf,
    /// The descriptor that [`Self::admit`] uses.
    file: Mutex<Option<File>>,
}

impl FenceFile {
    pub fn new(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), file: Mutex::default() }
    }

    /// Like [`Self::new`], but opens the file if it exists. [`Self::admit`] reports any error.
    pub fn open(dir: &Path) -> Self {
        let this = Self::new(dir);
        *locked(&this.file) = this.open_file(false).ok().flatten();
        this
    }

    /// Reads the fence. A missing file counts as zero.
    pub fn read(&self) -> Result<Fence, FenceError> {
        match fs::read(self.path()) {
            Ok(bytes) => self.parse(&bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Fence::default()),
            Err(error) => Err(self.io_error("read", error)),
        }
    }

    /// Replaces the file, and syncs it to disk.
    pub fn replace(&self, fence: Fence) -> Result<(), FenceError> {
        write_private(&self.dir.join(FENCE_FILE), format!("{fence}\n").as_bytes())
            .map_err(|error| self.io_error("write", error))
    }

    /// Accepts and records `given`, unless a higher fence was seen.
    ///
    /// Reads the file on every call, because a newer driver may be another process. A missing file
    /// accepts every fence, and is created only if `create` is true.
    pub fn admit(&self, given: Fence, create: bool) -> Result<(), FenceError> {
        let mut file = locked(&self.file);
        if file.is_none() {
            *file = self.open_file(create)?;
        }
        let Some(file) = file.as_ref() else { return Ok(()) };
        let mut seen = self.read_open(file)?;
        if given > seen {
            // If two drivers raise the fence at once, the lock makes the higher one win.
            file.lock().map_err(|error| self.io_error("lock", error))?;
            let previous = self.raise(file, given);
            file.unlock().map_err(|error| self.io_error("unlock", error))?;
            seen = previous?;
        }
        Ok(check_fence(given, seen)?)
    }

    /// True if this process has opened the file, which shows that the directory was in use.
    pub fn is_open(&self) -> bool {
        locked(&self.file).is_some()
    }

    /// The fence in the open file, if it can be read.
    pub fn current(&self) -> Option<Fence> {
        self.read_open(locked(&self.file).as_ref()?).ok()
    }

    /// Overwrites the fence if `given` is higher. Returns the previous one.
    fn raise(&self, file: &File, given: Fence) -> Result<Fence, FenceError> {
        let seen = self.read_open(file)?;
        if given > seen {
            file.write_all_at(format!("{:0DIGITS$}", given.get()).as_bytes(), 0)
                .and_then(|()| file.sync_data())
                .map_err(|error| self.io_error("write", error))?;
        }
        Ok(seen)
    }

    fn open_file(&self, create: bool) -> Result<Option<File>, FenceError> {
        let mut options = File::options();
        options.read(true).write(true).create(create).truncate(false);
        match options.mode(0o600).custom_flags(libc::O_NOFOLLOW).open(self.path()) {
            Ok(file) => Ok(Some(file)),
            Err(error) if error.kind() == io::ErrorKind::NotFound && !create => Ok(None),
            Err(error) => Err(self.io_error("open", error)),
        }
    }

    fn read_open(&self, file: &File) -> Result<Fence, FenceError> {
        let mut digits = [0; DIGITS];
        match file.read_at(&mut digits, 0).map_err(|error| self.io_error("read", error))? {
            // The first write is missing or was torn by a power loss, so no effect has followed it.
            _ if digits.iter().all(|digit| matches!(digit, 0 | b'0')) => Ok(Fence::default()),
            DIGITS => self.parse(&digits),
            _ => Err(FenceError::Corrupt(self.path())),
        }
    }

    fn parse(&self, bytes: &[u8]) -> Result<Fence, FenceError> {
        let number = std::str::from_utf8(bytes).ok().and_then(|text| text.trim().parse().ok());
        number.map(Fence::new).ok_or_else(|| FenceError::Corrupt(self.path()))
    }

    fn path(&self) -> PathBuf {
        self.dir.join(FENCE_FILE)
    }

    fn io_error(&self, action: &'static str, source: io::Error) -> FenceError {
        FenceError::Io { action, path: self.path(), source }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_formats_are_those_of_the_first_release() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(FENCE_FILE);
        let (old, new) = (FenceFile::open(dir.path()), FenceFile::open(dir.path()));
        old.admit(Fence::new(6), true).unwrap();
        new.admit(Fence::new(7), false).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "00000000000000000007");
        assert!(matches!(old.admit(Fence::new(6), false), Err(FenceError::Stale(_))));

        let file = FenceFile::new(dir.path());
        file.replace(Fence::new(8)).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "8\n");
        fs::write(&path, "9").unwrap();
        assert_eq!(file.read().unwrap(), Fence::new(9));
        fs::write(&path, "nine").unwrap();
        assert!(matches!(file.read(), Err(FenceError::Corrupt(_))));
    }
}
