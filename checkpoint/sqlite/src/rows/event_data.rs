//! The data of events, in rows of the `ledger` table.
//!
//! A column of the `event` table would need a new schema, and a client of an earlier release could
//! then no longer read the journal of a newer driver. The `ledger` table holds checksummed JSON by
//! key, and is replicated, backed up and verified by those releases too. They read its first row as
//! the spend and ignore unknown fields, so these keys sort after `spend`.
//!
//! One row has the data of one commit. Its key ends with the number of its last event.

use checkpoint_journal::model::event::{EventData, EventDetails};
use reconciler_model::time::Timestamp;
use rusqlite::{Connection, Row};
use serde::{Deserialize, Serialize};

use super::recovered::checked_json;
use crate::codec::is_row_error;

pub(crate) const PREFIX: &str = "~events/";

/// The content of a row: the sequence number, time and data of each event.
#[derive(Serialize, Deserialize)]
pub(crate) struct Record<D> {
    pub(crate) events: Vec<(u64, Timestamp, D)>,
}

/// The key of the row whose last event is `seq`. Keys sort as their numbers do.
pub(crate) fn key(seq: u64) -> String {
    format!("{PREFIX}{seq:020}")
}

/// The data of the events after `after`. An unreadable row is skipped.
pub(crate) fn find(conn: &Connection, after: u64) -> rusqlite::Result<EventDetails> {
    let mut details = EventDetails::default();
    if !conn.table_exists(None, "ledger")? {
        return Ok(details);
    }
    let sql = "SELECT id, record, sum FROM ledger WHERE id > ?1 AND id <= ?2";
    for record in conn.prepare(sql)?.query_map([key(after), key(u64::MAX)], read)? {
        let events = match record {
            Err(error) if is_row_error(&error) => continue,
            record => record?.events,
        };
        details.0.extend(events.into_iter().map(|(seq, at, data)| ((seq, at), data)));
    }
    Ok(details)
}

fn read(row: &Row<'_>) -> rusqlite::Result<Record<EventData>> {
    checked_json(row, "id", "record")
}

/// Deletes the rows whose events have all been pruned.
pub(crate) fn prune(conn: &Connection) -> rusqlite::Result<()> {
    // Maintenance prunes a journal of release 0.1 without migrating it.
    if !conn.table_exists(None, "ledger")? {
        return Ok(());
    }
    let mut first = conn.prepare_cached("SELECT min(seq) FROM event")?;
    let first: Option<i64> = first.query_row([], |row| row.get(0))?;
    let end = key(first.map_or(u64::MAX, i64::cast_unsigned));
    let sql = "DELETE FROM ledger WHERE id > ?1 AND id < ?2";
    conn.prepare_cached(sql)?.execute([PREFIX, &end]).map(drop)
}
