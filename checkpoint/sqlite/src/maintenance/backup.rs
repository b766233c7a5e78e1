//! Copies a journal to a single file, whether or not a driver is running.

use std::path::{Path, PathBuf};

use checkpoint_journal::{model::document::DocumentWrite, store::OpenError};
use reconciler_model::{id::Uuid, time::Timestamp};
use rusqlite::{Connection, OpenFlags, backup::Backup, ffi};

use super::{
    finding::Integrity,
    manifest::Manifest,
    temp_file::{PartError, TempFile},
    verify,
    verify::Report,
};
use crate::{
    local::paths::StatePaths,
    open_error::{schema_error, sql_error},
    open_read_only::open_reading,
    position,
    rows::document,
    schema,
};

/// Why a backup could not be made or used.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The journal or the backup cannot be read.
    #[error(transparent)]
    Journal(#[from] OpenError),
    /// The file cannot be created.
    #[error(transparent)]
    File(#[from] PartError),
    /// Writing the copy failed partway.
    #[error("cannot write {}", path.display())]
    Unwritten {
        /// The backup.
        path: PathBuf,
        /// The cause.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The journal or the backup failed verification.
    #[error("{} is {}", .0.file.display(), .0.integrity.as_str())]
    Unsound(Box<Report>),
    /// The backup belongs to another run.
    #[error("{} belongs to run {found}, not {expected}", path.display())]
    OtherRun {
        /// The backup.
        path: PathBuf,
        /// The requested run.
        expected: Uuid,
        /// The run in the backup.
        found: Uuid,
    },
}

/// Copies the journal in `dir` to the new file `target`, and returns the backup's manifest.
///
/// The copy is a consistent snapshot that only its owner can read. It appears at `target` only
/// after it is verified and synced.
///
/// # Errors
///
/// Refuses an unrecoverable journal and an existing `target`. Fails on I/O errors.
pub fn make(dir: &Path, target: &Path, now: Timestamp) -> Result<Manifest, BackupError> {
    make_with(dir, target, now, &[])
}

/// Like [`make`], and writes `documents` to the copy, unless it has the schema of release 0.1.
///
/// # Errors
///
/// The same as [`make`].
#[doc(hidden)]
pub fn make_with(
    dir: &Path,
    target: &Path,
    now: Timestamp,
    documents: &[DocumentWrite],
) -> Result<Manifest, BackupError> {
    let paths = StatePaths::new(dir);
    let source = open_reading(&paths)?;
    let journal = paths.current_journal().unwrap_or_else(|| paths.journal());
    schema::check(&source).map_err(|error| schema_error(&journal, error))?;
    let temp = TempFile::create(target)?;
    let manifest = match fill(&source, &journal, &temp, now, documents) {
        Err(OpenError::Io { path, source }) if path == temp.path() => {
            return Err(BackupError::Unwritten { path: target.to_owned(), source });
        }
        filled => filled?,
    };
    let report = verify::backup(temp.path())?;
    if report.integrity == Integrity::Unrecoverable {
        return Err(BackupError::Unsound(Box::new(report)));
    }
    temp.persist(target)?;
    Ok(manifest)
}

/// Backs up the journal of `conn` if it has the schema of an earlier release, which cannot open it once it
/// is migrated. A failure does not stop the driver: a migration loses nothing, and the run may need a repair.
pub(crate) fn before_migration(conn: &Connection, paths: &StatePaths, now: Timestamp) {
    let Ok(found) = schema::stored_version(conn) else { return };
    if found == schema::known() || schema::check(conn).is_err() {
        return;
    }

    let name = format!("schema-{found}-{}.db", now.as_millis() / 1_000);
    let made = crate::local::make_dir(&paths.backups()).map_err(BackupError::from);
    if let Err(error) = made.and_then(|()| make(paths.dir(), &paths.backups().join(name), now)) {
        tracing::warn!(%error, "cannot back up the journal before its migration");
    }
}

fn fill(
    source: &Connection,
    journal: &Path,
    temp: &TempFile,
    now: Timestamp,
    documents: &[DocumentWrite],
) -> Result<Manifest, OpenError> {
    let temp_error = |error| sql_error(temp.path(), error);
    let mut copy = open_temp(temp.path()).map_err(temp_error)?;
    copy_all(source, &mut copy).map_err(|error| {
        sql_error(if is_write_error(&error) { temp.path() } else { journal }, error)
    })?;
    let mut made = || {
        let tx = copy.transaction()?;
        // A backup can be restored to either store.
        position::unmark(&tx)?;
        if tx.table_exists(None, "ledger")? {
            document::write(&tx, documents)?;
        }
        let manifest = Manifest::of(&tx, now)?;
        if let Some(manifest) = &manifest {
            manifest.write(&tx)?;
        }
        tx.commit()?;
        Ok(manifest)
    };
    made().map_err(temp_error)?.ok_or_else(|| OpenError::Damaged {
        path: journal.to_owned(),
        what: "it has no owner".to_owned(),
    })
}

/// True for errors that can only come from the destination of a copy.
fn is_write_error(error: &rusqlite::Error) -> bool {
    let codes = [ffi::SQLITE_FULL, ffi::SQLITE_IOERR_WRITE, ffi::SQLITE_IOERR_TRUNCATE];
    error.sqlite_error().is_some_and(|error| codes.contains(&error.extended_code))
}

/// Opens a private temporary database without a rollback file or syncs. The caller syncs it before
/// renaming it.
pub(crate) fn open_temp(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let conn = Connection::open_with_flags(path, flags)?;
    conn.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
    conn.pragma_update(None, "synchronous", "OFF")?;
    conn.pragma_update(None, "journal_mode", "MEMORY")?;
    Ok(conn)
}

/// Copies a snapshot of every page, and makes the copy a standalone file without a log.
pub(crate) fn copy_all(source: &Connection, copy: &mut Connection) -> rusqlite::Result<()> {
    // Copy in one step, because a write between two steps would restart the copy.
    Backup::new(source, copy)?.step(-1)?;
    // The copied header still says WAL mode.
    copy.pragma_update(None, "journal_mode", "DELETE")?;
    // Releasing the lock once deletes the rollback file that the mode change left.
    copy.pragma_update(None, "locking_mode", "NORMAL")?;
    copy.query_row("SELECT count(*) FROM sqlite_schema", [], |_row| Ok(()))?;
    copy.pragma_update(None, "journal_mode", "MEMORY")
}
