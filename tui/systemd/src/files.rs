//! Replaces files atomically and durably.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, Read},
    path::{Path, PathBuf},
};

use executor_util::atomic_file;
use tui_session::output::exit::{DISK_HINT, Exit, Failure};

/// Reports an error in changing `path`.
pub(super) fn unwritable(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| {
        let failure =
            Failure::new(Exit::Journal, format!("cannot write {}: {error}", path.display()));
        if error.kind() == io::ErrorKind::StorageFull {
            return failure.hint(DISK_HINT);
        }
        failure.hint("make that path writable, then repeat the command")
    }
}

/// Replaces `path` with a file that has `content` and `mode`.
pub(crate) fn write(path: &Path, content: impl Read, mode: u32) -> Result<(), Failure> {
    atomic_file::replace(path, content, mode).map_err(unwritable(path))
}

/// Replaces `path` with a hard link to `source`.
pub(super) fn link(source: &Path, path: &Path) -> Result<(), Failure> {
    let mut temp = path.as_os_str().to_owned();
    temp.push(".part");
    let temp = PathBuf::from(temp);
    remove(&temp)?;
    let replaced = fs::hard_link(source, &temp).and_then(|()| fs::rename(&temp, path));
    // It also remains after a rename between two links to the same file.
    remove(&temp)?;
    replaced.and_then(|()| sync_parent(path)).map_err(unwritable(path))
}

/// Removes `path` if it exists.
pub(super) fn remove(path: &Path) -> Result<(), Failure> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| sync_parent(path)).map_err(unwritable(path)),
    }
}

fn sync_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |dir| File::open(dir)?.sync_all())
}

/// True if both files can be read and have the same content.
pub(super) fn are_equal(one: &Path, other: &Path) -> bool {
    let compare = || -> io::Result<bool> {
        let (one, mut other) = (File::open(one)?, File::open(other)?);
        if one.metadata()?.len() != other.metadata()?.len() {
            return Ok(false);
        }
        let (mut one, mut expected) = (BufReader::with_capacity(1 << 16, one), Vec::new());
        loop {
            let chunk = one.fill_buf()?;
            expected.resize(chunk.len(), 0);
            other.read_exact(&mut expected)?;
            if chunk.is_empty() || chunk != expected {
                return Ok(chunk.is_empty());
            }
            one.consume(expected.len());
        }
    };
    compare().unwrap_or(false)
}
