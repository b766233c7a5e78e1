//! Opening a journal to write it, and leaving nothing behind where it is refused. How one is read stands in `reading`,
//! and what a failure is called in `error`.

use std::{
    fs,
    fs::{File, OpenOptions},
    io,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use rusqlite::{Connection, OpenFlags, config::DbConfig};
use rustix::fs::OFlags;

use super::empty_journal::Void;
use crate::{
    local::{
        file_names::{SHM, WAL, beside},
        paths::StatePaths,
        permissions::check_files,
        run_lock::RunLock,
    },
    store::OpenError,
};

/// How long a reader waits for the lock of another one's recovery.
pub(crate) const BUSY: Duration = Duration::from_secs(5);
/// Page cache in KiB: a pass touches few pages, and the records live in the driver.
const CACHE_KIB: i64 = 2_048;

/// Opens the database for writing; `SQLite` gives the files beside it the mode of this one.
///
/// The log is not moved when it is closed again, until somebody says that it may.
pub(crate) fn open_writing(paths: &StatePaths) -> Result<Connection, OpenError> {
    check_files(paths)?;
    let path = paths.journal();
    let fail = |error| OpenError::io(&path, error);
    // Asked before SQLite writes the head of a database into it.
    match fs::symlink_metadata(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Void::Gone.is_new(paths)?,
        Err(error) => return Err(fail(error)),
        Ok(found) if found.len() == 0 => Void::Empty.is_new(paths)?,
        Ok(_holds_something) => {}
    }
    // Made before SQLite sees it, so that it never stands there with a wider mode.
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
        // Without this guarantee SQLite compiles some statements anew whenever their parameters change.
        conn.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
        conn.pragma_update(None, "journal_mode", "WAL")?;
        conn.pragma_update(None, "synchronous", "FULL")?;
        // What a savepoint keeps for its undoing would otherwise be a file made and removed with each large commit.
        conn.pragma_update(None, "temp_store", "MEMORY")?;
        conn.pragma_update(None, "cache_size", CACHE_KIB.saturating_neg())?;
        Ok(conn)
    };
    tune().map_err(|error| OpenError::sql(&path, error))
}

/// Opens the database of a journal that is there, for writing; makes none.
pub(crate) fn open_kept(paths: &StatePaths) -> Result<Connection, OpenError> {
    if paths.journal().exists() { open_writing(paths) } else { Err(Void::Gone.named(paths)) }
}

/// What stood beside a journal before it was opened, so that one that is refused leaves nothing new behind.
#[derive(Clone, Debug)]
pub(crate) struct Beside {
    path: PathBuf,
    new: Vec<PathBuf>,
}

impl Beside {
    /// Notes which of the files of `SQLite` beside `path` are not there yet.
    pub(crate) fn note(path: &Path) -> Self {
        let ends = [WAL, SHM].map(|end| beside(path, end));
        Self { path: path.to_owned(), new: ends.into_iter().filter(|end| !end.exists()).collect() }
    }

    /// Takes away what opening made, if the journal is refused because it is damaged; gives the error on.
    ///
    /// Nothing is lost with it: a log that was not there before holds nothing, and shared memory never does.
    pub(crate) fn after(&self, error: OpenError) -> OpenError {
        if matches!(error, OpenError::Damaged { .. }) {
            self.forget();
        }
        error
    }

    /// As [`after`](Self::after), for who only looks: beside a driver everything is the driver's.
    pub(crate) fn after_look(&self, paths: &StatePaths, error: OpenError) -> OpenError {
        if matches!(error, OpenError::Damaged { .. }) {
            self.forget_undriven(paths);
        }
        error
    }

    /// Takes away what opening made, unless a driver has the run.
    pub(crate) fn forget_undriven(&self, paths: &StatePaths) {
        let lock = paths.lock();
        if lock.exists()
            && let Ok(Some(_held)) = RunLock::take(&lock)
        {
            self.forget();
        }
    }

    /// Takes away what opening made; the caller holds the run.
    pub(crate) fn forget(&self) {
        let is_scratch = |path: &&PathBuf| {
            let len = fs::symlink_metadata(path).map_or(0, |found| found.len());
            **path == beside(&self.path, SHM) || len == 0
        };
        for path in self.new.iter().filter(is_scratch) {
            // What cannot be taken away is as harmless as it was.
            fs::remove_file(path).unwrap_or_default();
        }
    }
}
