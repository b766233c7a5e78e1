//! Keeps the documents and the firings of a journal that is being replaced.
//!
//! They describe the world as it is now: a revoked token stays revoked, and a slot keeps the data
//! that it has been writing. A backup's documents count only where the journal's are lost.

use checkpoint_journal::model::document::{Document, DocumentWrite, ORIGIN};
use reconciler_model::{cost::Ledger, desired::Firings, run_record::RunRecord};
use rusqlite::Connection;

use crate::{
    documents::has_documents,
    local::paths::StatePaths,
    open::Sidecars,
    open_read_only::open_reading,
    rows::{document, ledger},
};

/// Writes those that are readable in the journal in `paths` to `new`. The caller holds the run lock.
pub(super) fn write(paths: &StatePaths, new: &Connection) -> rusqlite::Result<()> {
    let sidecars = Sidecars::note(&paths.current_journal().unwrap_or_else(|| paths.journal()));
    let read = |conn: Connection| {
        has_documents(&conn).ok().filter(|has| *has)?;
        Some((document::scan(&conn, "").ok()?, ledger::find(&conn)))
    };
    let found = open_reading(paths).ok().and_then(read);
    sidecars.remove_new();
    let Some(((current, damaged), current_ledger)) = found else { return Ok(()) };
    let (earlier, _) = document::scan(new, "")?;
    let origin = |all: &[Document]| all.iter().find(|it| it.name == ORIGIN).cloned();
    let mut writes = Vec::new();
    // A journal that began empty has not removed the documents that it lacks.
    if origin(&current) == origin(&earlier) {
        let removed = earlier.into_iter().filter(|it| !damaged.contains(&it.name));
        writes.extend(removed.map(|it| DocumentWrite { content: None, ..it.into() }));
        if let Ok(Ledger { run_record: Some(later), .. }) = current_ledger {
            ledger::edit_record(new, |record| keep_later_firings(record, &later))?;
        }
    }
    writes.extend(current.into_iter().map(DocumentWrite::from));
    document::write(new, &writes)
}

/// Otherwise a job would run twice for one time, and `--latest` would take an old backup.
fn keep_later_firings(restored: &mut RunRecord, later: &RunRecord) {
    for of in later.timetable.subjects() {
        let firings = later.timetable.get(&of);
        if firings.map(Firings::latest) >= restored.timetable.get(&of).map(Firings::latest) {
            restored.timetable.set(&of, firings.cloned());
        }
    }
}
