//! Opens a journal for reading, even on a full or read-only disk.
//!
//! `SQLite` normally creates a shared-memory file, even for a reader. If that fails and no driver
//! is running, the journal is opened as immutable if its log is empty. Otherwise it is opened with
//! an exclusive lock, which keeps the log's index in memory.

use std::{
    fs,
    path::{Path, PathBuf},
};

use checkpoint_journal::store::OpenError;
use rusqlite::{Connection, ErrorCode, OpenFlags, config::DbConfig};

use super::{
    empty_journal::NoJournal,
    open::{BUSY, Sidecars},
    open_error::sql_error,
};
use crate::local::{
    paths::{StatePaths, WAL, with_suffix},
    permissions::{check_files, check_own},
    run_lock::RunLock,
};

/// The size of the log's header. A log that is no larger contains no commits.
const LOG_HEAD: u64 = 32;
const READ: OpenFlags = OpenFlags::SQLITE_OPEN_READ_ONLY.union(OpenFlags::SQLITE_OPEN_NO_MUTEX);

/// Opens the journal for reading, whether or not a driver is running.
pub(crate) fn open_reading(paths: &StatePaths) -> Result<Connection, OpenError> {
    check_own(paths.dir(), true)?;
    check_files(paths)?;
    let Some(path) = paths.current_journal() else { return Err(NoJournal::Gone.to_error(paths)) };
    let before = Sidecars::note(&path);
    let failed = match open_shared(&path) {
        Err(error) if cannot_write(&error) && !has_driver(paths)? => error,
        opened => return opened.map_err(|error| sql_error(&path, error)),
    };
    before.remove_new_if_no_driver(paths);
    let opened = if log_is_empty(&path) { open_immutable(&path) } else { open_exclusive(&path) };
    // Report the first error, which names the real problem.
    opened.map_err(|_fallback| sql_error(&path, failed))
}

/// Opens a database file that has no writer, such as a backup.
pub(crate) fn open_file(path: &Path) -> Result<Connection, OpenError> {
    match open_shared(path) {
        Err(error) if cannot_write(&error) && log_is_empty(path) => open_immutable(path),
        opened => opened,
    }
    .map_err(|error| sql_error(path, error))
}

fn has_driver(paths: &StatePaths) -> Result<bool, OpenError> {
    RunLock::is_held(&paths.lock()).map_err(|error| OpenError::io(&paths.lock(), error))
}

/// Opens the file normally, allowing other readers and a writer.
fn open_shared(path: &Path) -> rusqlite::Result<Connection> {
    configured(Connection::open_with_flags(path, READ)?)
}

/// Opens the file as immutable. Its log must be empty.
fn open_immutable(path: &Path) -> rusqlite::Result<Connection> {
    configured(Connection::open_with_flags(immutable_uri(path), READ | OpenFlags::SQLITE_OPEN_URI)?)
}

/// Opens the file with an exclusive lock. The lock needs write access, but nothing is written.
fn open_exclusive(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let conn = Connection::open_with_flags(path, flags)?;
    conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    conn.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
    configured(conn)
}

/// Configures the connection and reads once, so that any error shows up here.
fn configured(conn: Connection) -> rusqlite::Result<Connection> {
    conn.busy_timeout(BUSY)?;
    conn.pragma_update(None, "query_only", true)?;
    // Otherwise sorting would need disk space.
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
    fs::symlink_metadata(with_suffix(path, WAL)).map_or(0, |found| found.len()) <= LOG_HEAD
}

/// The path as a URI that says that the file never changes.
fn immutable_uri(path: &Path) -> PathBuf {
    let escaped =
        path.to_string_lossy().replace('%', "%25").replace('?', "%3f").replace('#', "%23");
    format!("file:{escaped}?immutable=1").into()
}
