//! Files and directories that only their owner can lock.
//!
//! `flock` needs no more than a descriptor for reading. Any user who can read a lock file, or list a
//! directory that serves as a lock, can therefore hold it for ever.

use std::{
    fs::{self, File, Permissions, TryLockError},
    io,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _},
    path::Path,
};

use crate::atomic_file::{PRIVATE, if_found, replace_unsynced};

/// The permissions with which other users can open a file or a directory.
const OPEN_TO_OTHERS: u32 = 0o066;
/// Keeps two processes from replacing the same lock file of a directory.
const REPLACING: &str = ".replacing";

/// Opens or creates a lock file. Use [`try_lock`] for one that an earlier release may have left
/// within the reach of other users.
pub fn open(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(false).mode(PRIVATE).open(path)
}

/// Opens a directory to lock it. Other users can then no longer open it, but may still pass through.
pub fn open_dir(path: &Path) -> io::Result<File> {
    let dir = File::open(path)?;
    revoke(&dir, path, OPEN_TO_OTHERS)?;
    Ok(dir)
}

/// Puts a directory of lock files out of the reach of other users.
pub fn close_dir(path: &Path) -> io::Result<()> {
    revoke(&File::open(path)?, path, 0o077)
}

fn revoke(dir: &File, path: &Path, bits: u32) -> io::Result<()> {
    let mode = dir.metadata()?.mode();
    // Some file systems have no modes, and that must not stop the run.
    if mode & bits != 0
        && let Err(error) = dir.set_permissions(Permissions::from_mode(mode & !bits))
    {
        tracing::warn!(%error, "cannot close {} to other users", path.display());
    }
    Ok(())
}

/// Takes the lock at `path`. Returns `None` if a process of this user has it.
///
/// Releases up to 0.1.2 made lock files that everyone can read. A new mode would not shut out a user
/// who already has such a file open, so it is replaced by a private copy. That waits for as long as a
/// process of the earlier release holds it.
pub fn try_lock(path: &Path) -> io::Result<Option<File>> {
    if !is_open_to_others(path)? {
        return try_take(path);
    }
    let replacing = open(&path.with_file_name(REPLACING))?;
    replacing.lock()?;
    if is_open_to_others(path)? {
        let old = try_take(path)?;
        if old.is_none() && executor_os::table::is_open_by_this_user(path)? {
            tracing::debug!("a process of an earlier release holds {}", path.display());
            return Ok(None);
        }
        replace_unsynced(path, &fs::read(path)?)?;
    }
    try_take(path)
}

fn try_take(path: &Path) -> io::Result<Option<File>> {
    let file = open(path)?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn is_open_to_others(path: &Path) -> io::Result<bool> {
    Ok(if_found(fs::metadata(path))?.is_some_and(|file| file.mode() & OPEN_TO_OTHERS != 0))
}

#[cfg(test)]
mod tests {
    use std::{
        path::PathBuf,
        time::{Duration, Instant},
    };

    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o777
    }

    fn released_lock(dir: &Path) -> PathBuf {
        let path = dir.join("lock");
        fs::write(&path, "note").unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        path
    }

    #[test]
    fn new_lock_is_private_and_exclusive() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let _held = try_lock(&path).unwrap().unwrap();
        assert_eq!(mode(&path), 0o600);
        assert!(try_lock(&path).unwrap().is_none());
    }

    #[test]
    fn released_lock_is_awaited_and_then_useless_to_those_who_opened_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = released_lock(dir.path());
        let earlier = File::open(&path).unwrap();
        earlier.lock().unwrap();
        assert!(try_lock(&path).unwrap().is_none());
        earlier.unlock().unwrap();
        try_lock(&path).unwrap().unwrap().unlock().unwrap();
        earlier.lock().unwrap();
        let held = try_lock(&path).unwrap().unwrap();
        assert_eq!(io::read_to_string(held).unwrap(), "note");
        assert_eq!(mode(&path), 0o600);
    }

    /// A descriptor that waits in a socket holds its lock, and like one of another user it is in no
    /// process of ours.
    #[test]
    fn released_lock_is_taken_from_a_holder_outside_our_processes() {
        use std::{
            mem::MaybeUninit,
            os::{fd::AsFd as _, unix::net::UnixStream},
        };

        use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};

        let dir = tempfile::tempdir().unwrap();
        let path = released_lock(dir.path());
        let (sender, _receiver) = UnixStream::pair().unwrap();
        {
            let foreign = File::open(&path).unwrap();
            foreign.lock().unwrap();
            let descriptors = [foreign.as_fd()];
            let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
            let mut control = SendAncillaryBuffer::new(&mut space);
            assert!(control.push(SendAncillaryMessage::ScmRights(&descriptors)));
            sendmsg(&sender, &[io::IoSlice::new(b"x")], &mut control, SendFlags::empty()).unwrap();
        }
        assert!(try_take(&path).unwrap().is_none());
        // A child that another test is spawning has a copy of the descriptor for a moment.
        let deadline = Instant::now() + Duration::from_secs(30);
        while try_lock(&path).unwrap().is_none() {
            assert!(Instant::now() < deadline, "the lock was not replaced");
        }
        assert_eq!(mode(&path), 0o600);
    }

    #[test]
    fn directory_keeps_only_the_access_that_others_need() {
        let dir = tempfile::tempdir().unwrap();
        fs::set_permissions(dir.path(), Permissions::from_mode(0o775)).unwrap();
        open_dir(dir.path()).unwrap();
        assert_eq!(mode(dir.path()), 0o711);
        close_dir(dir.path()).unwrap();
        assert_eq!(mode(dir.path()), 0o700);
    }
}
