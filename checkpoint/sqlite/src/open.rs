//! Opens a journal for writing, and cleans up after an attempt to open a damaged one.

use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use checkpoint_journal::store::OpenError;
use rusqlite::{Connection, OpenFlags, config::DbConfig};
use rustix::fs::OFlags;

use super::{empty_journal::NoJournal, open_error::sql_error};
use crate::local::{
    paths::{SHM, StatePaths, WAL, with_suffix},
    permissions::check_files,
    run_lock::RunLock,
};

/// How long to wait for another connection's database lock.
pub(crate) const BUSY: Duration = Duration::from_secs(5);
/// The page cache size in KiB. A pass touches few pages, and the driver holds the records in
/// memory.
const CACHE_KIB: i64 = 2_048;

/// Opens the database for writing. `SQLite` gives the sidecar files the same mode.
///
/// Checkpointing on close is disabled until the caller has accepted the file.
pub(crate) fn open_writing(paths: &StatePaths) -> Result<Connection, OpenError> {
    check_files(paths)?;
    let path = paths.journal();
    // Check this before SQLite writes a database header to the file.
    match fs::symlink_metadata(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => NoJournal::Gone.is_new(paths)?,
        Err(error) => return Err(OpenError::io(&path, error)),
        Ok(found) if found.len() == 0 => NoJournal::Empty.is_new(paths)?,
        Ok(_holds_something) => {}
    }
    connect(paths)
}

/// Opens the copy of a journal that is kept in etcd. It can be downloaded again, so it may be
/// missing, and its commits need no sync.
pub(crate) fn open_replica(paths: &StatePaths) -> Result<Connection, OpenError> {
    check_files(paths)?;
    let conn = connect(paths)?;
    let relaxed = conn.pragma_update(None, "synchronous", "NORMAL");
    relaxed.map(|()| conn).map_err(|error| sql_error(&paths.journal(), error))
}

fn connect(paths: &StatePaths) -> Result<Connection, OpenError> {
    let path = paths.journal();
    let fail = |error| OpenError::io(&path, error);
    // Create the file here, so that it never exists with a wider mode.
    let made = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .custom_flags(OFlags::NOFOLLOW.bits().cast_signed())
        .open(&path);
    match made {
        Ok(_closed) => File::open(paths.dir()).and_then(|dir| dir.sync_all()).map_err(fail)?,
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(fail(error)),
    }
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let tune = || {
        let conn = Connection::open_with_flags(&path, flags)?;
        conn.busy_timeout(BUSY)?;
        conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
        conn.set_prepared_statement_cache_capacity(64);
        // Otherwise SQLite recompiles some statements whenever their parameters change.
        conn.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
        conn.pragma_update(None, "journal_mode", "WAL")?;
        sync_each_commit(&conn)?;
        // Otherwise each large commit would create and delete a temporary file for its undo data.
        conn.pragma_update(None, "temp_store", "MEMORY")?;
        conn.pragma_update(None, "cache_size", CACHE_KIB.saturating_neg())?;
        Ok(conn)
    };
    tune().map_err(|error| sql_error(&path, error))
}

/// Makes each commit survive a power loss.
pub(super) fn sync_each_commit(conn: &Connection) -> rusqlite::Result<()> {
    conn.pragma_update(None, "synchronous", "FULL")?;
    // On macOS a plain `fsync` leaves the data in the disk's own cache. Other systems ignore this.
    conn.pragma_update(None, "fullfsync", true)
}

/// Opens an existing journal for writing.
pub(crate) fn open_existing(paths: &StatePaths) -> Result<Connection, OpenError> {
    if paths.journal().exists() {
        open_writing(paths)
    } else {
        Err(NoJournal::Gone.to_error(paths))
    }
}

/// Tracks the sidecar files that opening a journal creates, so that they can be removed if it is
/// damaged.
#[derive(Clone, Debug)]
pub(crate) struct Sidecars {
    path: PathBuf,
    new: Vec<PathBuf>,
}

impl Sidecars {
    /// Notes which sidecar files of `path` do not exist yet.
    pub(crate) fn note(path: &Path) -> Self {
        let ends = [WAL, SHM].map(|end| with_suffix(path, end));
        Self { path: path.to_owned(), new: ends.into_iter().filter(|end| !end.exists()).collect() }
    }

    /// Removes the new files if `error` reports damage, and returns `error`.
    ///
    /// No data is lost: only an empty log and the shared-memory index are removed.
    pub(crate) fn clean_up(&self, error: OpenError) -> OpenError {
        if matches!(error, OpenError::Damaged { .. }) {
            self.remove_new();
        }
        error
    }

    /// Like [`clean_up`](Self::clean_up), for a reader. Leaves the files alone if a driver is
    /// running.
    pub(crate) fn clean_up_as_reader(&self, paths: &StatePaths, error: OpenError) -> OpenError {
        if matches!(error, OpenError::Damaged { .. }) {
            self.remove_new_if_no_driver(paths);
        }
        error
    }

    /// Removes the new files, unless a driver holds the run.
    pub(crate) fn remove_new_if_no_driver(&self, paths: &StatePaths) {
        let lock = paths.lock();
        if lock.exists()
            && let Ok(Some(_held)) = RunLock::take(&lock)
        {
            self.remove_new();
        }
    }

    /// Removes the new files. The caller must hold the run lock.
    pub(crate) fn remove_new(&self) {
        let is_scratch = |path: &&PathBuf| {
            let len = fs::symlink_metadata(path).map_or(0, |found| found.len());
            **path == with_suffix(&self.path, SHM) || len == 0
        };
        for path in self.new.iter().filter(is_scratch) {
            // A leftover file is harmless.
            fs::remove_file(path).unwrap_or_default();
        }
    }
}
