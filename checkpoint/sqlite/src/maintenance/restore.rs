//! Replaces the journal with a backup or an empty journal. The old one is quarantined, never
//! deleted.
//!
//! The new journal's fence is higher than every known fence, so a driver that is still running
//! stays fenced. The next driver reports the provider resources that the new journal lacks as
//! orphans, and does not destroy them.

use std::path::{Path, PathBuf};

use checkpoint_journal::{
    model::{event::Subject, owner::OwnerRecord},
    store::OpenError,
};
use reconciler_model::{
    id::{Fence, IdError, PlanHash, RunName, Uuid},
    time::Timestamp,
};
use rusqlite::{Connection, types::Type};
use serde::Serialize;

use super::{
    backup,
    backup::BackupError,
    carry_over,
    finding::Integrity,
    manifest::Manifest,
    manifest_check, swap,
    temp_file::{PartError, TempFile},
    verify,
};
use crate::{
    codec::decode_error,
    journal::lock,
    local::{make_dir, paths::StatePaths, run_lock::RunLock},
    open::Sidecars,
    open_error::{schema_error, sql_error},
    open_read_only::{open_file, open_reading},
    rows::{event, ledger, owner, resource},
    schema,
    schema::SchemaError,
};

/// Why the journal was not replaced.
#[derive(Debug, thiserror::Error)]
pub enum ReplaceError {
    /// The journal cannot be used, or a driver is running.
    #[error(transparent)]
    Journal(#[from] OpenError),
    /// The backup cannot be used.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The new journal cannot be written.
    #[error(transparent)]
    File(#[from] PartError),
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
    /// The run cannot be determined from the journal, the lock file or the request.
    #[error("cannot determine which run {} belongs to", .0.display())]
    UnknownRun(PathBuf),
}

/// The contents of the new journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Source {
    /// The backup in this file.
    Backup(PathBuf),
    /// An empty journal that has only an owner and a fence.
    Nothing,
}

/// A request to replace a journal.
#[derive(Clone, Debug)]
pub struct Replacement<'a> {
    /// The state directory.
    pub dir: &'a Path,
    /// The contents of the new journal.
    pub source: Source,
    /// The expected run, if known.
    pub run: Option<Uuid>,
    /// The highest fence that the providers have seen.
    pub seen: Fence,
    /// The current time.
    pub now: Timestamp,
}

/// The effect of a replacement, shown for confirmation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Preview {
    /// The hash that confirms this preview.
    pub hash: PlanHash,
    /// The run.
    pub run: Uuid,
    /// The integrity of the current journal. `None` if there is none.
    pub present: Option<Integrity>,
    /// A description of the current journal, if it is readable.
    pub present_is: Option<Manifest>,
    /// The backup's manifest.
    pub backup: Option<Manifest>,
    /// The fence of the new journal.
    pub fence: Fence,
}

/// The result of a replacement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Replaced {
    /// The confirmed preview.
    pub preview: Preview,
    /// The old journal's directory in the quarantine. `None` if there was no journal.
    pub aside: Option<PathBuf>,
}

impl Replacement<'_> {
    /// Reports what the replacement would do.
    ///
    /// # Errors
    ///
    /// Fails if a driver is running, or if the backup belongs to another run, has a newer schema or
    /// fails verification.
    pub fn preview(&self) -> Result<Preview, ReplaceError> {
        // There is no lock file if no driver ever ran here.
        let paths = StatePaths::new(self.dir);
        let _lock = paths.lock().exists().then(|| lock(&paths)).transpose()?;
        self.compute_preview()
    }

    /// Performs the replacement whose preview has the hash `confirmed`, and calls `progress` before
    /// each step.
    ///
    /// An interrupted replacement leaves either the old journal or the new one.
    ///
    /// # Errors
    ///
    /// The same as [`preview`](Self::preview). Also fails, without changing anything, if the
    /// preview has changed.
    pub fn confirm(
        &self,
        confirmed: PlanHash,
        progress: &mut dyn FnMut(&str),
    ) -> Result<Replaced, ReplaceError> {
        make_dir(self.dir)?;
        let lock = lock(&StatePaths::new(self.dir))?;
        let preview = self.compute_preview()?;
        if preview.hash != confirmed {
            return Err(ReplaceError::Stale { confirmed, now: preview.hash });
        }
        let paths = StatePaths::new(self.dir);
        // Finish an interrupted replacement first. Its journal is the current one.
        swap::finish(&paths)?;
        progress("creating a new journal");
        let temp = TempFile::create(&paths.next_journal())?;
        self.fill(&temp, &preview, progress)?;
        progress("activating the new journal");
        temp.persist(&paths.next_journal())?;
        let aside = swap::finish_with_progress(&paths, progress)?;
        progress("recording the run in the lock file");
        let io = |error| OpenError::io(&paths.lock(), error);
        if !RunLock::was_used(&paths.lock()).map_err(io)? {
            lock.mark_used(preview.run).map_err(io)?;
        }
        Ok(Replaced { preview, aside })
    }

    fn compute_preview(&self) -> Result<Preview, ReplaceError> {
        let paths = StatePaths::new(self.dir);
        let io = |error| OpenError::io(&paths.lock(), error);
        let (present, owner) = present(&paths)?;
        let marked = RunLock::run(&paths.lock()).map_err(io)?;
        let kept = owner.as_ref().map(|owner| owner.run);
        if let (Some(expected), Some(found)) = (self.run, kept)
            && expected != found
        {
            let dir = self.dir.to_owned();
            return Err(OpenError::OtherRun { dir, expected, found }.into());
        }
        let expected = kept.or(self.run).or(marked);
        let backup = match &self.source {
            Source::Backup(file) => Some(verified_manifest(file)?),
            Source::Nothing => None,
        };
        if let (Source::Backup(path), Some(manifest), Some(expected)) =
            (&self.source, &backup, expected)
            && manifest.run != expected
        {
            let (path, found) = (path.clone(), manifest.run);
            return Err(BackupError::OtherRun { path, expected, found }.into());
        }
        let run = expected.or(backup.as_ref().map(|manifest| manifest.run));
        let run = run.ok_or_else(|| ReplaceError::UnknownRun(self.dir.to_owned()))?;
        let known = [
            Some(self.seen),
            owner.as_ref().map(|owner| owner.fence),
            backup.as_ref().map(|manifest| manifest.fence),
        ];
        let fence = known.into_iter().flatten().max().unwrap_or_default().next();
        let (present, present_is) =
            present.map_or((None, None), |report| (Some(report.integrity), report.manifest));
        let mut preview =
            Preview { hash: PlanHash::of(&[]), run, present, present_is, backup, fence };
        preview.hash = self.hash(&preview);
        Ok(preview)
    }

    /// A hash of everything in the preview.
    fn hash(&self, preview: &Preview) -> PlanHash {
        let digest = |manifest: &Option<Manifest>| {
            manifest.as_ref().map_or_else(String::new, |manifest| manifest.sha256.clone())
        };
        let present = preview.present.map_or("none", Integrity::as_str);
        let parts = [
            format!("{:?}", self.source),
            preview.run.to_string(),
            present.to_owned(),
            digest(&preview.present_is),
            digest(&preview.backup),
            preview.fence.to_string(),
        ];
        PlanHash::of(parts.join("\n").as_bytes())
    }

    fn fill(
        &self,
        temp: &TempFile,
        preview: &Preview,
        progress: &mut dyn FnMut(&str),
    ) -> Result<(), ReplaceError> {
        let sql = |error| sql_error(temp.path(), error);
        let mut conn = backup::open_temp(temp.path()).map_err(sql)?;
        if let Source::Backup(file) = &self.source {
            progress("copying the backup");
            let (source, _manifest) = manifest_check::open(file)?;
            backup::copy_all(&source, &mut conn).map_err(sql)?;
        }
        progress("initialising the new journal");
        let tx = conn.transaction().map_err(sql)?;
        if matches!(self.source, Source::Backup(_)) {
            Manifest::remove(&tx).map_err(sql)?;
        }
        schema::migrate(&tx).map_err(|error| schema_error(temp.path(), error))?;
        carry_over::write(&StatePaths::new(self.dir), &tx).map_err(sql)?;
        ledger::distrust(&tx).map_err(sql)?;
        resource::withdraw_deletions(&tx, self.now).map_err(sql)?;
        self.claim(&tx, preview).map_err(sql)?;
        tx.commit().map_err(sql)?;
        conn.close().map_err(|(_conn, error)| sql(error))?;
        progress("verifying the new journal");
        let mut conn = open_file(temp.path())?;
        let report = verify::check(&mut conn, temp.path(), |conn| {
            schema::check(conn).map_err(|error: SchemaError| schema_error(temp.path(), error))
        })?;
        match report.integrity {
            Integrity::Healthy | Integrity::Degraded => Ok(()),
            Integrity::Unrecoverable => Err(BackupError::Unsound(Box::new(report)).into()),
        }
    }

    /// Writes the new fence, and an event that records the replacement.
    fn claim(&self, conn: &Connection, preview: &Preview) -> rusqlite::Result<()> {
        let before = owner::find(conn)?;
        let owner = match before {
            Some(owner) => OwnerRecord { fence: preview.fence, ..owner },
            None => OwnerRecord {
                run: preview.run,
                name: name(preview)?,
                pid: 0,
                started: self.now,
                host: String::new(),
                fence: preview.fence,
            },
        };
        owner::write(conn, &owner)?;
        // Every earlier controller is now fenced, so its leases can expire at once.
        conn.execute("UPDATE operation_lease SET until = 0", [])?;
        let (kind, text) = match (&self.source, &preview.backup) {
            (Source::Backup(file), Some(manifest)) => (
                "restored",
                format!(
                    "the journal was restored to generation {} and fence {} from {}; later \
                     changes are not recorded",
                    manifest.generation,
                    manifest.fence,
                    file.display()
                ),
            ),
            (Source::Backup(_) | Source::Nothing, _) => (
                "set-aside",
                "the journal was replaced with an empty one; existing nodes are not recorded"
                    .to_owned(),
            ),
        };
        event::append(conn, &Subject::Run, kind, &text, self.now)
    }
}

/// The run's name, or a placeholder that the next driver overwrites.
fn name(preview: &Preview) -> rusqlite::Result<RunName> {
    match &preview.present_is {
        Some(present) => Ok(present.name.clone()),
        None => "unknown".parse().map_err(|error: IdError| decode_error(Type::Text, error)),
    }
}

/// Verifies the current journal, and reads its owner if possible.
fn present(paths: &StatePaths) -> Result<(Option<verify::Report>, Option<OwnerRecord>), OpenError> {
    let report = match verify::held(paths) {
        Ok(report) => report,
        Err(OpenError::Missing { .. }) => return Ok((None, None)),
        Err(error) => return Err(error),
    };
    // The owner row may be readable even if the rest is damaged.
    let file = paths.current_journal().unwrap_or_else(|| paths.journal());
    let sidecars = Sidecars::note(&file);
    let owner = open_reading(paths).ok().and_then(|conn| owner::find(&conn).ok()).flatten();
    if report.integrity == Integrity::Unrecoverable {
        sidecars.remove_new();
    }
    Ok((Some(report), owner))
}

/// The manifest of a backup, unless the backup is unrecoverable.
fn verified_manifest(file: &Path) -> Result<Manifest, BackupError> {
    let report = verify::backup(file)?;
    match (report.integrity, &report.manifest) {
        (Integrity::Healthy | Integrity::Degraded, Some(_)) => Ok(manifest_check::open(file)?.1),
        _unsound => Err(BackupError::Unsound(Box::new(report))),
    }
}
