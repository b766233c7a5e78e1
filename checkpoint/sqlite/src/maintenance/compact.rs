//! Shrinks a journal by deleting old history and reclaiming its space.
//!
//! Data that recovery needs is never deleted, and a verified backup must exist first.

use std::{
    fs,
    path::{Path, PathBuf},
};

use checkpoint_journal::{
    model::{
        event::Subject,
        retention::{Bound, History},
    },
    store::OpenError,
};
use reconciler_model::{
    id::PlanHash,
    time::{Millis, Timestamp},
};
use rusqlite::{Connection, TransactionBehavior, config::DbConfig};
use serde::Serialize;

use super::{
    backup::{self, BackupError},
    digest,
    finding::Integrity,
    manifest_check,
    swap::stamp,
    verify::{self, Report},
};
use crate::{
    journal::lock,
    local::{
        check_modes, make_dir,
        paths::{StatePaths, WAL, with_suffix},
        run_lock::RunLock,
    },
    open::open_existing,
    open_error::{schema_error, sql_error},
    rows::event,
    schema,
    write::prune::prune,
};

/// Why a compaction or a repair failed.
#[derive(Debug, thiserror::Error)]
pub enum CompactError {
    /// The journal cannot be used, or a driver is running.
    #[error(transparent)]
    Journal(#[from] OpenError),
    /// The backup could not be made, or failed verification.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The backup does not match the current journal.
    #[error("{} is not a backup of the current journal", .0.display())]
    OtherContent(PathBuf),
    /// The journal is damaged.
    #[error("{} is {}", .0.file.display(), .0.integrity.as_str())]
    Unsound(Box<Report>),
    /// The confirmed hash no longer matches the preview.
    #[error(
        "hash {confirmed} does not match the current preview {now}",
        now = .now.short(), confirmed = .confirmed.short()
    )]
    Stale {
        /// The hash that was confirmed.
        confirmed: PlanHash,
        /// The current hash.
        now: PlanHash,
    },
}

/// A request to compact a journal.
#[derive(Clone, Debug)]
pub struct Compaction<'a> {
    /// The state directory.
    pub dir: &'a Path,
    /// Older rows are deleted.
    pub older_than: Millis,
    /// Maximum rows to keep of each kind.
    pub keep: u64,
    /// An existing backup of the current journal. If `None`, one is made.
    pub backup: Option<PathBuf>,
    /// The current time.
    pub now: Timestamp,
}

/// The effect of a compaction, shown for confirmation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Preview {
    /// The hash that confirms this preview.
    pub hash: PlanHash,
    /// The number of rows to delete, by kind.
    pub drops: Vec<(&'static str, u64)>,
    /// The journal's size in bytes.
    pub bytes: u64,
}

/// The result of a compaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Compacted {
    /// The confirmed preview.
    pub preview: Preview,
    /// The backup that contains the deleted rows.
    pub backup: PathBuf,
    /// The journal's new size in bytes.
    pub bytes: u64,
    /// The journal's integrity afterwards.
    pub integrity: Integrity,
}

/// A journal that is locked for compaction.
struct Locked {
    conn: Connection,
    /// The digest of its rows.
    sha256: String,
    preview: Preview,
    /// Declared last, so that it is released last.
    _lock: RunLock,
}

impl Compaction<'_> {
    /// Reports which rows would be deleted.
    ///
    /// # Errors
    ///
    /// Fails if a driver is running, the journal is damaged, or the given backup does not match it.
    pub fn preview(&self) -> Result<Preview, CompactError> {
        let locked = self.prepare()?;
        if self.backup.is_some() {
            backed_up(self.dir, self.backup.clone(), &locked.sha256, self.now)?;
        }
        Ok(locked.preview)
    }

    /// Backs up the journal if necessary, then performs the compaction whose preview has the hash
    /// `confirmed`.
    ///
    /// # Errors
    ///
    /// The same as [`preview`](Self::preview). Also fails if the preview has changed.
    pub fn confirm(&self, confirmed: PlanHash) -> Result<Compacted, CompactError> {
        let mut locked = self.prepare()?;
        if locked.preview.hash != confirmed {
            return Err(CompactError::Stale { confirmed, now: locked.preview.hash });
        }
        let backup = backed_up(self.dir, self.backup.clone(), &locked.sha256, self.now)?;
        let path = StatePaths::new(self.dir).journal();
        let shrink = |conn: &mut Connection| {
            let tx = conn.transaction_with_behavior(TransactionBehavior::Immediate)?;
            prune(&tx, self.now, |_kind| self.bound().into())?;
            self.log_event(&tx, &backup)?;
            tx.commit()?;
            conn.execute_batch("VACUUM")?;
            conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, false)?;
            conn.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |_row| Ok(()))
        };
        shrink(&mut locked.conn).map_err(|error| sql_error(&path, error))?;
        let report = verify::check(&mut locked.conn, &path, |_checked| Ok(()))?;
        let preview = locked.preview;
        locked.conn.close().map_err(|(_conn, error)| sql_error(&path, error))?;
        if report.integrity == Integrity::Unrecoverable {
            return Err(CompactError::Unsound(Box::new(report)));
        }
        Ok(Compacted { preview, backup, bytes: bytes(&path), integrity: report.integrity })
    }

    /// Locks the run, verifies the journal, and counts the rows to delete in a transaction that is
    /// rolled back.
    fn prepare(&self) -> Result<Locked, CompactError> {
        let (mut conn, lock) = open_locked(self.dir)?;
        let path = StatePaths::new(self.dir).journal();
        let mut count = || {
            let tx = conn.transaction_with_behavior(TransactionBehavior::Immediate)?;
            let (sha256, _counts) = digest::digest(&tx)?;
            let deleted = prune(&tx, self.now, |_kind| self.bound().into())?;
            tx.rollback()?;
            Ok((sha256, deleted))
        };
        let (sha256, deleted) = count().map_err(|error| sql_error(&path, error))?;
        let drops: Vec<_> = History::ALL.map(History::as_str).into_iter().zip(deleted).collect();
        let shown = format!("{sha256} {drops:?}");
        let hash = PlanHash::of(shown.as_bytes());
        let preview = Preview { hash, drops, bytes: bytes(&path) };
        Ok(Locked { conn, sha256, preview, _lock: lock })
    }

    /// The limits, which are the same for every kind of row.
    const fn bound(&self) -> Bound {
        Bound { least: self.keep, per_hundred: 0, age: Some(self.older_than) }
    }

    fn log_event(&self, conn: &Connection, backup: &Path) -> rusqlite::Result<()> {
        let text = format!(
            "the journal was compacted; the deleted history is in the backup {}",
            backup.display()
        );
        event::append(conn, &Subject::Run, "compacted", &text, self.now)
    }
}

/// Locks the run in `dir` and opens its journal, unless that is unrecoverable.
pub(super) fn open_locked(dir: &Path) -> Result<(Connection, RunLock), CompactError> {
    let paths = StatePaths::new(dir);
    check_modes(&paths)?;
    let report = verify::journal(dir)?;
    if report.integrity == Integrity::Unrecoverable {
        return Err(CompactError::Unsound(Box::new(report)));
    }
    let lock = lock(&paths)?;
    super::swap::finish(&paths)?;
    let path = paths.journal();
    let conn = open_existing(&paths)?;
    schema::check(&conn).map_err(|error| schema_error(&path, error))?;
    Ok((conn, lock))
}

/// Returns a verified backup of the journal in `dir`, whose digest is `sha256`: the given one, or a
/// new one.
pub(super) fn backed_up(
    dir: &Path,
    given: Option<PathBuf>,
    sha256: &str,
    now: Timestamp,
) -> Result<PathBuf, CompactError> {
    let path = given.map_or_else(|| back_up(dir, sha256, now), Ok)?;
    let report = verify::backup(&path)?;
    if report.integrity == Integrity::Unrecoverable {
        return Err(BackupError::Unsound(Box::new(report)).into());
    }
    let (_conn, manifest) = manifest_check::open(&path)?;
    if manifest.sha256 == sha256 { Ok(path) } else { Err(CompactError::OtherContent(path)) }
}

fn back_up(dir: &Path, sha256: &str, now: Timestamp) -> Result<PathBuf, CompactError> {
    let backups = StatePaths::new(dir).backups();
    make_dir(&backups)?;
    let seconds = (now.as_millis() / 1_000).cast_signed();
    let stamp = stamp(seconds).map_err(|error| sql_error(&backups, error))?;
    let path = backups.join(format!("{stamp}-{}.db", sha256.get(..12).unwrap_or(sha256)));
    // A backup with the same time and content can be reused.
    if !path.exists() {
        backup::make(dir, &path, now)?;
    }
    Ok(path)
}

/// The size of the journal with its log, in bytes.
fn bytes(path: &Path) -> u64 {
    let size = |path: &Path| fs::metadata(path).map_or(0, |found| found.len());
    size(path).saturating_add(size(&with_suffix(path, WAL)))
}
