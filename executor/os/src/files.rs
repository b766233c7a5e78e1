//! Files that appear only when they are complete, scratch files, reflinks and syncs.

use std::{
    fs::{self, File, Permissions},
    hash::{BuildHasher as _, RandomState},
    io,
    os::{
        fd::AsRawFd as _,
        unix::fs::{OpenOptionsExt as _, PermissionsExt as _},
    },
    path::{Path, PathBuf},
};

pub use checkpoint_os::files::exchange;
use checkpoint_os::files::{rename_new, unnamed_in};
use rustix::fs::{AtFlags, CWD, linkat};

#[cfg(target_os = "linux")]
use crate::backend::is_posix;

const PRIVATE: u32 = 0o600;
/// An unnamed file is reached through its entry here.
const DESCRIPTORS: &str = "/proc/self/fd";

/// A private file that gets its name only once it is complete. Dropping it discards the data.
///
/// Until then it has no name, so the kernel removes it if the process dies. Where that is not possible,
/// as on NFS, it is a hidden `.levelhead-*.partial` file, which only a killed process leaves.
pub struct NewFile {
    pub file: File,
    hidden: Option<PathBuf>,
}

impl NewFile {
    /// Creates a file in the directory of `target`.
    pub fn beside(target: &Path) -> io::Result<Self> {
        let dir = parent(target);
        let new = match unnamed_in(dir)? {
            Some(file) if Path::new(DESCRIPTORS).is_dir() => Self { file, hidden: None },
            Some(_) | None => Self::hidden_in(dir)?,
        };
        // The umask may have removed the owner's bits.
        if new.file.metadata()?.permissions().mode() & PRIVATE != PRIVATE {
            new.file.set_permissions(Permissions::from_mode(PRIVATE))?;
        }
        Ok(new)
    }

    fn hidden_in(dir: &Path) -> io::Result<Self> {
        let hidden = dir.join(format!(".{}.partial", random_name()));
        Ok(Self { file: create_private(&hidden)?, hidden: Some(hidden) })
    }

    /// A path at which this process can open the content, for as long as this lives.
    pub fn temporary_path(&self) -> PathBuf {
        let unnamed = || format!("{DESCRIPTORS}/{}", self.file.as_raw_fd()).into();
        self.hidden.clone().unwrap_or_else(unnamed)
    }

    /// Gives the file the name `target`, and fails if that is taken.
    pub fn publish(self, target: &Path) -> io::Result<()> {
        match &self.hidden {
            Some(hidden) => rename_new(hidden, target)?,
            None => linkat(CWD, self.temporary_path(), CWD, target, AtFlags::SYMLINK_FOLLOW)?,
        }
        File::open(parent(target))?.sync_all()
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        // After a rename there is nothing to remove.
        drop(self.hidden.as_ref().map(fs::remove_file));
    }
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn create_private(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create_new(true).mode(PRIVATE).open(path)
}

pub(crate) fn random_name() -> String {
    format!("levelhead-{:016x}", RandomState::new().hash_one(std::process::id()))
}

/// An empty file that no path leads to. On Linux it is in memory.
pub fn scratch() -> io::Result<File> {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        return Ok(rustix::fs::memfd_create("stream", rustix::fs::MemfdFlags::CLOEXEC)?.into());
    }
    let path = std::env::temp_dir().join(random_name());
    let file = create_private(&path)?;
    fs::remove_file(path).map(|()| file)
}

/// Writes everything on the file system of `file` to disk.
#[cfg(target_os = "linux")]
pub fn sync_file_system(file: &File) -> io::Result<()> {
    if !is_posix() {
        return Ok(rustix::fs::syncfs(file)?);
    }
    rustix::fs::sync();
    file.sync_all()
}

/// Writes everything on the file system of `file` to disk.
#[cfg(target_os = "macos")]
pub fn sync_file_system(file: &File) -> io::Result<()> {
    crate::sys::macos::sync_volume(std::os::fd::AsFd::as_fd(file))
}

/// Asks the kernel to write `file` from `offset` on, and to drop what is written from its cache.
pub fn release_cache(file: &File, offset: u64) {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        rustix::fs::fadvise(file, offset, None, rustix::fs::Advice::DontNeed).unwrap_or_default();
    }
}

/// Gives the empty file `to` the content of `from` by sharing its blocks. False if that is not possible.
pub fn reflink(from: &File, to: &File) -> bool {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        return rustix::fs::ioctl_ficlone(to, from).is_ok();
    }
    false
}

/// Ensures that every later write to `file` sets its change time. False if that is not possible.
///
/// A write through a memory map sets the time only if its page is clean, so this writes the dirty pages to
/// disk. On other file systems than those below, such as tmpfs, even that may not help.
pub fn track_writes(file: &File) -> bool {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        const EXT4: i128 = 0xEF53;
        const XFS: i128 = 0x5846_5342;
        const BTRFS: i128 = 0x9123_683E;
        let kind = rustix::fs::fstatfs(file).map(|system| i128::from(system.f_type));
        if !matches!(kind, Ok(EXT4 | XFS | BTRFS)) {
            return false;
        }

        // A write in progress has set the time already. This takes the file's lock, and so waits for it.
        rustix::fs::seek(file, rustix::fs::SeekFrom::Data(0)).unwrap_or_default();
        return crate::sys::linux::write_back(file);
    }
    false
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn hidden_file_is_published_once_and_leaves_nothing_behind() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("out");
        let [mut first, second] = [(); 2].map(|()| NewFile::hidden_in(dir.path()).unwrap());
        first.file.write_all(b"data").unwrap();
        assert_eq!(fs::read(first.temporary_path()).unwrap(), b"data");
        first.publish(&target).unwrap();
        assert_eq!(second.publish(&target).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read(&target).unwrap(), b"data");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
