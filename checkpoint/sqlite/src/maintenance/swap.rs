//! Swaps in a replacement journal, and can resume after an interruption at any point.
//!
//! The replacement is built under a temporary name and renamed to `journal.db.next`, which makes it
//! the journal. The next holder of the run lock finishes the swap: it moves the old journal and its
//! log to the quarantine, then renames the new one to `journal.db`. In that order, the old log can
//! never be applied to the new journal.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

use checkpoint_journal::store::OpenError;
use rusqlite::Connection;

use super::temp_file::sync_dir_of;
use crate::{
    local::{
        paths::{SHM, StatePaths, WAL, with_suffix},
        permissions::check_own,
    },
    open_error::sql_error,
};

/// Finishes a pending swap, and returns where the old journal went. The caller must hold the run
/// lock.
#[doc(hidden)]
pub fn finish(paths: &StatePaths) -> Result<Option<PathBuf>, OpenError> {
    finish_with_progress(paths, &mut |_step| {})
}

/// Like [`finish`], and calls `progress` before each step.
pub(crate) fn finish_with_progress(
    paths: &StatePaths,
    progress: &mut dyn FnMut(&str),
) -> Result<Option<PathBuf>, OpenError> {
    let next = paths.next_journal();
    check_own(&next, false)?;
    let found = match fs::symlink_metadata(&next) {
        Ok(found) => found,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(OpenError::io(&next, error)),
    };
    // The name derives from the new file, so a resumed swap uses the same directory.
    let stamp = stamp(found.mtime()).map_err(|error| sql_error(&next, error))?;
    let aside = paths.quarantine().join(format!("{stamp}-{}", found.ino()));
    let journal = paths.journal();
    let old = [WAL, SHM, ""].map(|end| with_suffix(&journal, end));
    let exists = |path: &&PathBuf| fs::symlink_metadata(path).is_ok();
    if old.iter().any(|path| exists(&path)) {
        progress("creating the quarantine directory");
        make_dir(&paths.quarantine()).and_then(|()| make_dir(&aside)).map_err(failed(&aside))?;
    }
    for path in old.iter().filter(exists) {
        let name = path.file_name().unwrap_or_default();
        progress(&format!("moving {} to the quarantine", name.display()));
        fs::rename(path, aside.join(name)).map_err(failed(path))?;
    }
    let moved = aside.exists().then_some(aside);
    if let Some(aside) = &moved {
        progress("syncing the quarantine");
        for made in [&aside.join("journal.db"), aside, &paths.quarantine()] {
            sync_dir_of(made).map_err(failed(made))?;
        }
    }
    progress("renaming the new journal");
    fs::rename(&next, &journal).map_err(failed(&next))?;
    progress("syncing the state directory");
    sync_dir_of(&journal).map_err(failed(&journal))?;
    Ok(moved)
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> OpenError {
    |error| OpenError::io(path, error)
}

fn make_dir(path: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        made => made,
    }
}

/// Formats a Unix time as in `20261129T223904Z`.
pub(crate) fn stamp(seconds: i64) -> rusqlite::Result<String> {
    let conn = Connection::open_in_memory()?;
    conn.query_row("SELECT strftime('%Y%m%dT%H%M%SZ', ?1, 'unixepoch')", [seconds], |row| {
        row.get(0)
    })
}
