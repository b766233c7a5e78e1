//! The file lock that allows one driver per run on a machine. The kernel releases it when the
//! process exits.
//!
//! The lock file also records that a journal was created here, so that a lost journal is detected.

use std::{
    fs,
    fs::{File, OpenOptions},
    io,
    io::{Read as _, Write as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::Path,
    thread,
    time::{Duration, UNIX_EPOCH},
};

use reconciler_model::id::Uuid;
use rustix::{
    fs::{FlockOperation, OFlags, flock},
    io::Errno,
};

/// Attempts to take the lock. More than one is needed, because a status check holds it briefly.
const LOCK_TRIES: u32 = 6;
/// The delay between attempts.
const LOCK_PAUSE: Duration = Duration::from_millis(15);

/// The id of this machine, which on Linux is in `/etc/machine-id`.
///
/// Falls back to the kernel's boot id, as in most containers. Empty if neither can be read.
pub fn this_machine() -> String {
    checkpoint_os::machine_id().or_else(|| checkpoint_os::boot_id().ok()).unwrap_or_default()
}

/// The ids by which a lease recognises `machine` again, separated by a space.
///
/// A boot id does not outlast a reboot, so the state directory `dir` is identified beside it.
pub(crate) fn lasting_ids(machine: &str, dir: &Path) -> String {
    let is_boot_id = checkpoint_os::boot_id().is_ok_and(|id| id == machine);
    match directory_id(dir) {
        Some(id) if is_boot_id => format!("{machine} {id}"),
        Some(_) | None => machine.to_owned(),
    }
}

/// Differs for each copy of `dir`. `None` if its file system records no time of creation.
pub(crate) fn directory_id(dir: &Path) -> Option<String> {
    let metadata = dir.metadata().ok()?;
    let created = metadata.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some(format!("{}-{}", metadata.ino(), created.as_nanos()))
}

/// The lock of a run, released on drop.
#[derive(Debug)]
#[doc(hidden)]
pub struct RunLock {
    file: File,
}

impl RunLock {
    /// Takes the lock. Returns `None` if another process holds it.
    pub(crate) fn take(path: &Path) -> io::Result<Option<Self>> {
        let file = OpenOptions::new()
            .read(true)
            .append(true)
            .create(true)
            .mode(0o600)
            .custom_flags(OFlags::NOFOLLOW.bits().cast_signed())
            .open(path)?;
        for left in (0..LOCK_TRIES).rev() {
            match flock(&file, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => return Ok(Some(Self { file })),
                Err(Errno::WOULDBLOCK) if left > 0 => thread::sleep(LOCK_PAUSE),
                Err(Errno::WOULDBLOCK) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(None)
    }

    /// True if a journal was ever created under the lock at `path`.
    ///
    /// If so, an empty or missing database was lost and must not be treated as new.
    pub(crate) fn was_used(path: &Path) -> io::Result<bool> {
        let flags = OFlags::NOFOLLOW.bits().cast_signed();
        let mut first = [0];
        match OpenOptions::new().read(true).custom_flags(flags).open(path) {
            Ok(mut file) => file.read(&mut first).map(|n| n > 0),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The run recorded in the lock file at `path`, if any.
    pub(crate) fn run(path: &Path) -> io::Result<Option<Uuid>> {
        // tidy: reads the format of the lock file
        let text = match fs::read_to_string(path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let first = text.lines().next().and_then(|line| line.strip_prefix("levelhead "));
        Ok(first.and_then(|run| run.parse().ok()))
    }

    /// Records in the lock file that a journal exists for `run`.
    pub(crate) fn mark_used(&self, run: Uuid) -> io::Result<()> {
        (&self.file).write_all(format!("levelhead {run}\n").as_bytes())?;
        self.file.sync_all()
    }

    /// True if process `pid` holds the lock at `path`. If the kernel does not name the holder, true
    /// if that process exists.
    pub(crate) fn is_of(path: &Path, pid: u32) -> bool {
        let Ok(inode) = fs::metadata(path).map(|found| found.ino()) else { return false };
        match checkpoint_os::lock_holders(inode).as_slice() {
            [] => checkpoint_os::process_exists(pid),
            known => known.contains(&pid),
        }
    }

    /// True if a driver holds the lock now.
    pub(crate) fn is_held(path: &Path) -> io::Result<bool> {
        let flags = OFlags::NOFOLLOW.bits().cast_signed();
        let file = match OpenOptions::new().read(true).custom_flags(flags).open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            Err(error) => return Err(error),
        };
        match flock(&file, FlockOperation::NonBlockingLockShared) {
            Ok(()) => Ok(false),
            Err(Errno::WOULDBLOCK) => Ok(true),
            Err(error) => Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::RunLock;

    /// A new holder that has not recorded itself yet must not be reported as the previous owner.
    #[test]
    fn a_lock_is_attributed_only_to_its_holder() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let _held = RunLock::take(&path).unwrap().unwrap();
        assert!(RunLock::is_of(&path, std::process::id()));
        assert!(!RunLock::is_of(&path, u32::MAX));
    }
}
