//! Reads a table past its unreadable rows, and reports them.

use checkpoint_journal::model::unreadable::{RowKind, Unreadable};
use reconciler_model::{id::OperationId, redact::Redacted};
use rusqlite::{Connection, Row};

use crate::codec::{is_row_error, number, why};

/// Describes a row that failed with `error`. `key` is the column that identifies it.
pub(crate) fn describe(
    row: &Row<'_>,
    (kind, key): (RowKind, &str),
    error: &rusqlite::Error,
) -> rusqlite::Result<Unreadable> {
    let operation = match kind {
        RowKind::Operation => Some("id"),
        RowKind::Step | RowKind::Lease => Some("operation"),
        RowKind::Record
        | RowKind::GroupHold
        | RowKind::Rollout
        | RowKind::Ownership
        | RowKind::Event => None,
    };
    let operation = operation.map(|column| number(row, column)).transpose()?;
    let (key, why) = (self::key(row, key)?, Redacted::new(&why(error)));
    Ok(Unreadable { kind, key, operation: operation.map(OperationId::new), why })
}

/// Reads all rows of `sql`, and adds those that fail to `unreadable`, identified by the column
/// `key`.
pub(crate) fn read_all<T>(
    conn: &Connection,
    sql: &str,
    (kind, key): (RowKind, &str),
    unreadable: &mut Vec<Unreadable>,
    mut read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
) -> rusqlite::Result<Vec<T>> {
    let mut statement = conn.prepare(sql)?;
    let mut rows = statement.query([])?;
    let mut all = Vec::new();
    while let Some(row) = rows.next()? {
        match read(row) {
            Ok(value) => all.push(value),
            Err(error) if is_row_error(&error) => {
                unreadable.push(describe(row, (kind, key), &error)?);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(all)
}

/// The raw value of a key column, as text.
pub(crate) fn key(row: &Row<'_>, column: &str) -> rusqlite::Result<String> {
    let key = row.get_ref(column)?;
    Ok(match key.as_i64() {
        Ok(number) => number.to_string(),
        Err(_text) => String::from_utf8_lossy(key.as_bytes()?).into_owned(),
    })
}
