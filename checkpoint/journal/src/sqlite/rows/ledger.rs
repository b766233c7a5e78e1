//! Reads the spend of the run.

use reconciler_core::cost::Ledger;
use rusqlite::{Connection, OptionalExtension as _, Row};

use super::recovered::checked_json;
use crate::sqlite::codec::{is_row_error, why};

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
