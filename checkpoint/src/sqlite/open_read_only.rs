//! Opening a journal to read it: beside a live driver, without one, and where nothing can be written beside it.
//!
//! `SQLite` shares the index of a log through a file of its own, which even a reader makes. Where it cannot, as on a
//! full disk, a journal that no driver has is read without: as a file that does not change if its log holds nothing,
//! and otherwise under `SQLite`'s own lock, with which the index stands in memory.

use std::{
    fs,
    path::{Path, PathBuf},
};

use rusqlite::{Connection, ErrorCode, OpenFlags, config::DbConfig};

use super::{
    empty_journal::Void,
    open::{BUSY, Beside},
};
use crate::{
    local::{
        file_names::{WAL, beside},
        paths::StatePaths,
        permissions::{check_files, check_own},
        run_lock::RunLock,
    },
    store::OpenError,
};

/// The length of a log's head: one that is no longer holds no commit.
const LOG_HEAD: u64 = 32;
/// How a file is opened that is only read.
const READ: OpenFlags = OpenFlags::SQLITE_OPEN_READ_ONLY.union(OpenFlags::SQLITE_OPEN_NO_MUTEX);

/// Opens the database for reading, beside a live driver or without one.
pub(crate) fn open_reading(paths: &StatePaths) -> Result<Connection, OpenError> {
    check_own(paths.dir(), true)?;
    check_files(paths)?;
    let Some(path) = paths.present_journal() else { return Err(Void::Gone.named(paths)) };
    let before = Beside::note(&path);
    let failed = match shared(&path) {
        Err(error) if cannot_write(&error) && !is_driven(paths)? => error,
        opened => return opened.map_err(|error| OpenError::sql(&path, error)),
    };
    before.forget_undriven(paths);
    let opened = if log_is_empty(&path) { unchanging(&path) } else { alone(&path) };
    // The first failure says what is in the way; the second one only that there was no other way.
    opened.map_err(|_no_other_way| OpenError::sql(&path, failed))
}

/// Opens one database file that nobody writes for reading.
pub(crate) fn open_file(path: &Path) -> Result<Connection, OpenError> {
    match shared(path) {
        Err(error) if cannot_write(&error) && log_is_empty(path) => unchanging(path),
        opened => opened,
    }
    .map_err(|error| OpenError::sql(path, error))
}

fn is_driven(paths: &StatePaths) -> Result<bool, OpenError> {
    RunLock::is_held(&paths.lock()).map_err(|error| OpenError::io(&paths.lock(), error))
}

/// As one of several who look, with a driver that writes among them.
fn shared(path: &Path) -> rusqlite::Result<Connection> {
    tuned(Connection::open_with_flags(path, READ)?)
}

/// As a file that does not change, whose log holds nothing.
fn unchanging(path: &Path) -> rusqlite::Result<Connection> {
    tuned(Connection::open_with_flags(immutable(path), READ | OpenFlags::SQLITE_OPEN_URI)?)
}

/// As the only one who has it, for as long as this lives. The lock needs a file that may be written; nothing is.
fn alone(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let conn = Connection::open_with_flags(path, flags)?;
    conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    conn.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
    tuned(conn)
}

/// A connection that was read from once, so that what is in the way shows here.
fn tuned(conn: Connection) -> rusqlite::Result<Connection> {
    conn.busy_timeout(BUSY)?;
    conn.pragma_update(None, "query_only", true)?;
    // What is sorted would otherwise need room on some disk.
    conn.pragma_update(None, "temp_store", "MEMORY")?;
    conn.query_row("SELECT count(*) FROM sqlite_schema", [], |_row| Ok(()))?;
    Ok(conn)
}

fn cannot_write(error: &rusqlite::Error) -> bool {
    matches!(
        error.sqlite_error_code(),
        Some(
            ErrorCode::CannotOpen
                | ErrorCode::DiskFull
                | ErrorCode::ReadOnly
                | ErrorCode::SystemIoFailure
        )
    )
}

fn log_is_empty(path: &Path) -> bool {
    fs::symlink_metadata(beside(path, WAL)).map_or(0, |found| found.len()) <= LOG_HEAD
}

/// The path as a URI that says that the file never changes.
fn immutable(path: &Path) -> PathBuf {
    let escaped =
        path.to_string_lossy().replace('%', "%25").replace('?', "%3f").replace('#', "%23");
    format!("file:{escaped}?immutable=1").into()
}
