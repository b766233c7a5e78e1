//! Replaces files so that a reader, or a crash, finds either the old content or the new.
//!
//! The content is written to a hidden file in the same directory, whose name ends in `.next`, and
//! renamed into place. A symbolic link at the path is replaced, not followed.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, Read},
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _},
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
};

/// The mode of a file that only its owner can read.
pub const PRIVATE: u32 = 0o600;

/// Creates or replaces `path` with a file of exactly `mode`, and syncs it and its directory.
pub fn replace(path: &Path, mut content: impl Read, mode: u32) -> io::Result<()> {
    through_temporary(path, |file| {
        io::copy(&mut content, file)?;
        file.set_permissions(fs::Permissions::from_mode(mode))?;
        file.sync_all()
    })?;
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    File::open(dir.unwrap_or(Path::new(".")))?.sync_all()
}

/// Creates or replaces a private file, with its directory.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if let Some(dir) = path.parent() {
        DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    }
    replace(path, bytes, PRIVATE)
}

/// Creates or replaces a private file without syncing it. This is only for the state of running
/// processes, which a power loss ends too. Its readers must expect it empty or torn after a boot.
pub fn replace_unsynced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    through_temporary(path, |file| io::Write::write_all(file, bytes))
}

/// `None` if the file does not exist.
pub fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

fn through_temporary(
    path: &Path,
    write: impl FnOnce(&mut File) -> io::Result<()>,
) -> io::Result<()> {
    static WRITES: AtomicU64 = AtomicU64::new(0);
    let (temporary, mut file) = loop {
        let serial = WRITES.fetch_add(1, Ordering::Relaxed);
        let temporary = path.with_file_name(format!(".{}-{serial}.next", std::process::id()));
        match File::options().write(true).create_new(true).mode(PRIVATE).open(&temporary) {
            // An earlier process with this id was killed while it wrote.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            opened => break (temporary, opened?),
        }
    };
    write(&mut file).and_then(|()| fs::rename(&temporary, path)).inspect_err(|_| {
        drop(fs::remove_file(&temporary));
    })
}

#[cfg(test)]
mod tests {
    use std::{os::unix::fs::symlink, thread};

    use super::*;

    struct Failing;

    impl Read for Failing {
        fn read(&mut self, _buffer: &mut [u8]) -> io::Result<usize> {
            Err(io::ErrorKind::StorageFull.into())
        }
    }

    #[test]
    fn failed_write_keeps_the_old_content_and_leaves_no_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a");
        replace(&path, &b"old"[..], 0o664).unwrap();
        assert!(replace(&path, b"new".chain(Failing), PRIVATE).is_err());
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o664);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn link_is_replaced_and_its_target_is_untouched() {
        let dir = tempfile::tempdir().unwrap();
        let (path, target) = (dir.path().join("a"), dir.path().join("b"));
        fs::write(&target, "theirs").unwrap();
        symlink(&target, &path).unwrap();
        write_private(&path, b"ours").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"ours");
        assert_eq!(fs::read(&target).unwrap(), b"theirs");
    }

    #[test]
    fn concurrent_writers_never_mix_their_content() {
        let dir = tempfile::tempdir().unwrap();
        let path = &dir.path().join("a");
        thread::scope(|scope| {
            for writer in 1..=4 {
                scope.spawn(move || {
                    for _ in 0..50 {
                        replace_unsynced(path, &vec![writer; usize::from(writer)]).unwrap();
                        let read = fs::read(path).unwrap();
                        assert_eq!(read, vec![read[0]; usize::from(read[0])]);
                    }
                });
            }
        });
    }
}
