//! The row of the spend, and that of the run's record.
//!
//! Both are in the `ledger` table, as [the data of events](super::event_data) and
//! [documents](super::document) are. The released traits of a store pass them as one [`Ledger`].
//!
//! Release 0.1.4 reads the record only from the row of the spend, so that row keeps a copy. A failed
//! upgrade or an older standby can bring that release to any journal. Without the record, it would run
//! finished jobs again and admit expelled hosts.

use std::sync::Arc;

use reconciler_model::{cost::Ledger, run_record::RunRecord};
use rusqlite::{Connection, OptionalExtension as _, Row, params};
use serde::{Serialize, de::DeserializeOwned};

use super::{recovered::checked_json, release};
use crate::{
    checksum::sum,
    codec::{is_row_error, why},
    env_values::EnvValues,
};

const SPEND: &str = "spend";
const RECORD: &str = "~run";

/// The spend with the record. Each is empty if its row is missing, as in release 0.1, or unreadable.
pub(crate) fn find(conn: &Connection) -> rusqlite::Result<Ledger> {
    if !conn.table_exists(None, "ledger")? {
        return Ok(Ledger::default());
    }

    let mut ledger: Ledger = find_row(conn, SPEND)?.unwrap_or_default();

    // A copy is never the older of the two, since a driver of release 0.1.4 updates only the copy.
    if ledger.run_record.is_none() {
        ledger.run_record = find_row(conn, RECORD)?;
    }
    Ok(ledger)
}

/// Writes the spend and the record, each only if it has changed.
pub(crate) fn store(conn: &Connection, ledger: &Ledger) -> rusqlite::Result<()> {
    let no_values = &EnvValues::default();
    put_row(conn, SPEND, ledger, no_values)?;

    match &ledger.run_record {
        Some(record) => put_row(conn, RECORD, record, no_values),
        None => {
            conn.prepare_cached("DELETE FROM ledger WHERE id = ?1")?.execute([RECORD]).map(drop)
        }
    }
}

/// Fails if a row of the table is damaged.
pub(crate) fn check(row: &Row<'_>) -> rusqlite::Result<()> {
    let id = row.get_ref("id")?.as_bytes()?;
    if id == RECORD.as_bytes() {
        read::<RunRecord>(row).map(drop)
    } else if id.starts_with(release::PREFIX.as_bytes()) {
        release::read(row, &EnvValues::default()).map(drop)
    } else {
        read::<Ledger>(row).map(drop)
    }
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
    store(conn, &ledger)
}

fn find_row<T: DeserializeOwned>(conn: &Connection, id: &str) -> rusqlite::Result<Option<T>> {
    let mut select = conn.prepare_cached("SELECT id, record, sum FROM ledger WHERE id = ?1")?;

    match select.query_row([id], read).optional() {
        Err(error) if is_row_error(&error) => {
            tracing::error!(row = id, why = why(&error), "cannot read a row of the ledger table");
            Ok(None)
        }
        found => found,
    }
}

fn read<T: DeserializeOwned>(row: &Row<'_>) -> rusqlite::Result<T> {
    checked_json(row, "id", "record")
}

/// A row that stays the same is not written, and so not replicated either.
pub(super) fn put_row(
    conn: &Connection,
    id: &str,
    value: &impl Serialize,
    env_values: &EnvValues,
) -> rusqlite::Result<()> {
    let json = serde_json::to_vec(value)
        .and_then(|json| env_values.conceal(json))
        .map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;

    let sql = "INSERT INTO ledger VALUES (?1, ?2, ?3) \
        ON CONFLICT DO UPDATE SET record = ?2, sum = ?3 WHERE record != ?2 OR sum != ?3";
    conn.prepare_cached(sql)?.execute(params![id, json, sum(&[id.as_bytes(), &json])]).map(drop)
}
