//! Verifies a journal's pages, schema, rows and cross-references. Writes nothing.

use std::path::{Path, PathBuf};

use checkpoint_journal::store::OpenError;
use reconciler_model::redact::Redacted;
use rusqlite::Connection;
use serde::Serialize;

use super::{
    finding::{Finding, Integrity},
    manifest::Manifest,
    manifest_check, verify_references, verify_rows,
};
use crate::{
    local::paths::StatePaths,
    open::Sidecars,
    open_error::{schema_error, sql_error},
    open_read_only::open_reading,
    schema,
};

/// Maximum page errors to report.
const PAGE_FAULTS: u32 = 20;

/// The result of a verification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The worst severity among the findings.
    pub integrity: Integrity,
    /// The file that was read.
    pub file: PathBuf,
    /// A description of the journal, if it is readable.
    pub manifest: Option<Manifest>,
    /// The problems, in the order of the checks.
    pub findings: Vec<Finding>,
}

impl Report {
    fn new(file: &Path, manifest: Option<Manifest>, findings: Vec<Finding>) -> Self {
        let worst = findings.iter().map(|finding| finding.integrity).max();
        let integrity = worst.unwrap_or(Integrity::Healthy);
        Self { integrity, file: file.to_owned(), manifest, findings }
    }
}

/// Verifies the journal in `dir`, whether or not a driver is running.
///
/// # Errors
///
/// Fails if the journal is missing or unreadable, or has a different schema version. Damage is
/// reported in the result instead.
pub fn journal(dir: &Path) -> Result<Report, OpenError> {
    let paths = StatePaths::new(dir);
    let (report, sidecars) = open_and_check(&paths)?;
    if report.integrity == Integrity::Unrecoverable {
        sidecars.remove_new_if_no_driver(&paths);
    }
    Ok(report)
}

/// Like [`journal`], for a caller that holds the run lock.
pub(crate) fn held(paths: &StatePaths) -> Result<Report, OpenError> {
    let (report, sidecars) = open_and_check(paths)?;
    if report.integrity == Integrity::Unrecoverable {
        sidecars.remove_new();
    }
    Ok(report)
}

fn open_and_check(paths: &StatePaths) -> Result<(Report, Sidecars), OpenError> {
    let file = paths.current_journal().unwrap_or_else(|| paths.journal());
    let sidecars = Sidecars::note(&file);
    let report = match open_reading(paths) {
        Ok(mut conn) => check(&mut conn, &file, |conn| {
            schema::check(conn).map_err(|error| schema_error(&file, error))
        }),
        Err(error) => damaged(&file, error),
    }?;
    Ok((report, sidecars))
}

/// Verifies the backup at `file`, including its digest.
///
/// # Errors
///
/// Fails if the backup is missing or unreadable, or has a newer schema.
pub fn backup(file: &Path) -> Result<Report, OpenError> {
    match manifest_check::open(file) {
        Ok((mut conn, _manifest)) => check(&mut conn, file, |_checked| Ok(())),
        Err(error) => damaged(file, error),
    }
}

/// Verifies the database behind `conn`, in one transaction.
pub(crate) fn check(
    conn: &mut Connection,
    file: &Path,
    is_ours: impl FnOnce(&Connection) -> Result<(), OpenError>,
) -> Result<Report, OpenError> {
    let sql = |error| sql_error(file, error);
    let mut findings = Vec::new();
    let all = || -> Result<Option<Manifest>, OpenError> {
        let tx = conn.transaction().map_err(sql)?;
        is_ours(&tx)?;
        pages(&tx, &mut findings).map_err(sql)?;
        objects(&tx, &mut findings).map_err(|error| schema_error(file, error))?;
        verify_rows::check(&tx, &mut findings).map_err(sql)?;
        verify_references::check(&tx, &mut findings).map_err(sql)?;
        Manifest::of(&tx, reconciler_model::time::Timestamp::default()).map_err(sql)
    };
    match all() {
        Ok(manifest) => Ok(Report::new(file, manifest, findings)),
        Err(error) => {
            let more = damaged(file, error)?;
            findings.extend(more.findings);
            Ok(Report::new(file, None, findings))
        }
    }
}

/// Turns damage into a report, and returns any other error.
fn damaged(file: &Path, error: OpenError) -> Result<Report, OpenError> {
    let OpenError::Damaged { what, .. } = error else { return Err(error) };
    let finding = Finding {
        integrity: Integrity::Unrecoverable,
        place: "pages",
        key: String::new(),
        what: Redacted::new(&what),
    };
    Ok(Report::new(file, None, vec![finding]))
}

fn pages(conn: &Connection, findings: &mut Vec<Finding>) -> rusqlite::Result<()> {
    let mut statement = conn.prepare(&format!("PRAGMA integrity_check({PAGE_FAULTS})"))?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        let what: String = row.get(0)?;
        if what != "ok" {
            findings.push(Finding {
                integrity: Integrity::Unrecoverable,
                place: "pages",
                key: String::new(),
                what: Redacted::new(&what),
            });
        }
    }
    Ok(())
}

/// Compares every table and index with the expected schema. A backup also has the `manifest` table,
/// and a copy of a journal in etcd the `replica` table.
fn objects(conn: &Connection, findings: &mut Vec<Finding>) -> Result<(), schema::SchemaError> {
    let expected = schema::objects_expected(conn)?;
    let found = schema::objects(conn)?;
    let is_known = |name: &str| {
        name == "manifest"
            || name == crate::position::TABLE
            || expected.iter().any(|(known, _)| known == name)
    };
    let missing = expected
        .iter()
        .filter(|object| !found.contains(object))
        .map(|(name, _)| (name, "it is missing or differs from the expected schema"));
    let unexpected = found.iter().filter(|(name, _)| !is_known(name));
    let unexpected = unexpected.map(|(name, _)| (name, "it is not part of the expected schema"));
    findings.extend(missing.chain(unexpected).map(|(name, what)| Finding {
        integrity: Integrity::Unrecoverable,
        place: "schema",
        key: name.clone(),
        what: Redacted::new(what),
    }));
    Ok(())
}
