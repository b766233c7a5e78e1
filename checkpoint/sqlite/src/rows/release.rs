//! The releases of a run and their shapes, in rows of the `ledger` table.
//!
//! They have no table of their own for the same reason as [the data of events](super::event_data). The
//! released traits of a store pass them with the live shape. Its row is rewritten at every change, and
//! these rows only when a release is added or dropped.

use std::collections::BTreeSet;

use reconciler_model::{desired::ClusterShape, release::Row as HistoryRow};
use rusqlite::{Connection, Row};

use super::{ledger::put_row, recovered::checked};
use crate::{
    codec::{is_row_error, why},
    env_values::EnvValues,
};

pub(crate) const PREFIX: &str = "~releases/";

const SELECT: &str =
    "SELECT id, record, sum FROM ledger WHERE id > ?1 AND id < ?1 || '~' ORDER BY id";

/// Stores the history of `shape` in place of any other, and returns the shape without it.
pub(crate) fn store(
    conn: &Connection,
    shape: &ClusterShape,
    values: &EnvValues,
) -> rusqlite::Result<ClusterShape> {
    let (plain, rows) = shape.split_history();

    let mut select = conn.prepare_cached(SELECT)?;
    let stored = select.query_map([PREFIX], |row| row.get("id"))?;
    let mut dropped: BTreeSet<String> = stored.collect::<Result<_, _>>()?;

    for row in rows {
        let key = format!("{PREFIX}{}", row.key());
        put_row(conn, &key, &row, values)?;
        dropped.remove(&key);
    }
    for key in dropped {
        conn.prepare_cached("DELETE FROM ledger WHERE id = ?1")?.execute([key])?;
    }
    Ok(plain)
}

/// The stored shape `plain` with its history. A damaged row costs only the rollbacks that need it.
pub(crate) fn join(
    conn: &Connection,
    plain: &ClusterShape,
    values: &EnvValues,
) -> rusqlite::Result<ClusterShape> {
    // Release 0.1 has no such table, and no releases.
    if !conn.table_exists(None, "ledger")? {
        return Ok(plain.clone());
    }

    let mut rows = Vec::new();
    for row in conn.prepare_cached(SELECT)?.query_map([PREFIX], |row| read(row, values))? {
        match row {
            Err(error) if is_row_error(&error) => {
                tracing::error!(why = why(&error), "cannot read a release");
            }
            row => rows.push(row?),
        }
    }
    Ok(plain.join_history(rows))
}

pub(super) fn read(row: &Row<'_>, values: &EnvValues) -> rusqlite::Result<HistoryRow> {
    values.parse(checked(row, "id", "record")?)
}
