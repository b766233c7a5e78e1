//! The row that has the spend and the record of the run.

use std::sync::Arc;

use reconciler_model::{cost::Ledger, run_record::RunRecord};
use rusqlite::{Connection, OptionalExtension as _, Row};

use super::recovered::checked_json;
use crate::{
    checksum::sum,
    codec::{is_row_error, why},
};

/// The key of the row. The others have [the data of events](super::event_data) and
/// [documents](super::document).
pub(crate) const ID: &str = "spend";

/// The ledger. It is empty if the row is missing, as in release 0.1, or unreadable.
pub(crate) fn find(conn: &Connection) -> rusqlite::Result<Ledger> {
    if !conn.table_exists(None, "ledger")? {
        return Ok(Ledger::default());
    }
    match conn.query_row("SELECT id, record, sum FROM ledger WHERE id = ?1", [ID], read).optional()
    {
        Err(error) if is_row_error(&error) => {
            tracing::error!(why = why(&error), "cannot read the spend; counting from zero");
            Ok(Ledger::default())
        }
        found => found.map(Option::unwrap_or_default),
    }
}

pub(crate) fn read(row: &Row<'_>) -> rusqlite::Result<Ledger> {
    checked_json(row, "id", "record")
}

/// Keeps a journal that was restored from a backup from repeating the data tasks that were open in it.
pub(crate) fn distrust(conn: &Connection) -> rusqlite::Result<()> {
    edit_record(conn, RunRecord::distrust)
}

pub(crate) fn edit_record(
    conn: &Connection,
    edit: impl FnOnce(&mut RunRecord),
) -> rusqlite::Result<()> {
    let mut ledger = find(conn)?;
    let Some(record) = &mut ledger.run_record else { return Ok(()) };
    edit(Arc::make_mut(record));
    let json = serde_json::to_vec(&ledger)
        .map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
    let values = rusqlite::params![ID, json, sum(&[ID.as_bytes(), &json])];
    conn.execute("UPDATE ledger SET record = ?2, sum = ?3 WHERE id = ?1", values).map(drop)
}
