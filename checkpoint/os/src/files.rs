//! Files without a name, and renames that do more than POSIX offers.

use std::{fs::File, io, path::Path};

use rustix::{
    fs::{CWD, RenameFlags, renameat_with},
    io::Errno,
};

use crate::backend::is_posix;

/// Creates a private file in `dir` that has no name, and so leaves nothing behind after a kill.
/// `None` if the system or the file system has no such files.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux has them"))]
pub fn unnamed_in(dir: &Path) -> io::Result<Option<File>> {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        use rustix::fs::{Mode, OFlags};
        let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
        return match rustix::fs::open(dir, flags, Mode::RUSR | Mode::WUSR) {
            Err(Errno::OPNOTSUPP | Errno::ISDIR | Errno::INVAL) => Ok(None),
            opened => Ok(Some(opened?.into())),
        };
    }
    Ok(None)
}

/// True if this user can take `bytes` from the blocks that the file system reserves, as root can.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux can try it"))]
pub fn may_use_reserve(dir: &Path, bytes: u64) -> bool {
    #[cfg(target_os = "linux")]
    if !is_posix() {
        let allocate = || -> io::Result<()> {
            let Some(file) = unnamed_in(dir)? else { return Ok(()) };
            Ok(rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, bytes)?)
        };
        let full = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded];
        return !allocate().is_err_and(|error| full.contains(&error.kind()));
    }
    rustix::process::geteuid().is_root()
}

/// Renames a file, and fails with `AlreadyExists` if `to` exists.
pub fn rename_new(from: &Path, to: &Path) -> io::Result<()> {
    if !rename_with(from, to, RenameFlags::NOREPLACE)? {
        // NFS has no such rename either. A hard link also fails if its name is taken.
        std::fs::hard_link(from, to)?;
        std::fs::remove_file(from)?;
    }
    Ok(())
}

/// Swaps two entries in one step. Returns false, and changes nothing, where that is not possible.
pub fn exchange(first: &Path, second: &Path) -> io::Result<bool> {
    rename_with(first, second, RenameFlags::EXCHANGE)
}

/// Returns false if the flags are not supported. macOS has the same two as Linux.
fn rename_with(from: &Path, to: &Path, flags: RenameFlags) -> io::Result<bool> {
    if is_posix() && !cfg!(target_os = "macos") {
        return Ok(false);
    }
    match renameat_with(CWD, from, CWD, to, flags) {
        Ok(()) => Ok(true),
        Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn rename_keeps_a_file_that_has_the_name() {
        let dir = tempfile::tempdir().unwrap();
        let [new, taken, free] = ["new", "taken", "free"].map(|name| dir.path().join(name));
        fs::write(&new, "new").unwrap();
        fs::write(&taken, "old").unwrap();
        assert_eq!(rename_new(&new, &taken).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read(&taken).unwrap(), b"old");
        rename_new(&new, &free).unwrap();
        assert_eq!(fs::read(&free).unwrap(), b"new");
        assert!(!new.exists());
    }
}
