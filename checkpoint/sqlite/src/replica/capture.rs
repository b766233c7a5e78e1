//! Finds the rows that a transaction changed, and appends them to the log.
//!
//! Temporary triggers note the key of each changed row, so no write path can forget to.

use std::sync::{Arc, atomic::AtomicBool};

use reconciler_model::id::Fence;
use rusqlite::{Connection, params_from_iter, types::ToSqlOutput};

use super::rows::{Changes, by_key, tables};
use crate::{position, position::Position};

/// The log that decides whether a transaction of the leader's copy has happened.
#[doc(hidden)]
pub trait Log: Send {
    /// Makes `rows` the entry after `last`, and returns its position. It retries for as long as
    /// that can succeed and `closing` is false. `None` means that the entry may or may not be
    /// stored, and that nothing more can be.
    fn append(&mut self, rows: &[u8], last: &Position, closing: &AtomicBool) -> Option<Position>;
}

/// The leader's link from its copy to the log.
#[doc(hidden)]
pub struct Replication {
    pub log: Box<dyn Log>,
    /// True until this process may have lost the leadership.
    pub is_leader: Arc<dyn Fn() -> bool + Send + Sync>,
    /// The lowest fence that the new owner may take.
    pub lowest_fence: Fence,
}

/// Starts noting the changes that `conn` makes.
pub(crate) fn begin(conn: &Connection) -> rusqlite::Result<()> {
    conn.set_prepared_statement_cache_capacity(96);
    conn.execute_batch("CREATE TEMP TABLE changed (name, first, second)")?;
    for (table, key) in tables() {
        for (event, rows) in [("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")] {
            let (first, second) = key.split_once(", ").unwrap_or((key, key));
            conn.execute_batch(&format!(
                "CREATE TEMP TRIGGER {table}_{event} AFTER {event} ON main.{table} BEGIN \
                 INSERT INTO changed VALUES ('{table}', {rows}.{first}, {rows}.{second}); END"
            ))?;
        }
    }
    Ok(())
}

/// Appends the changes of the open transaction to `log`. Returns false if that failed, and the
/// transaction must then be rolled back. Sets `is_sent` as soon as the log may have them.
pub(crate) fn ship(
    conn: &Connection,
    log: &mut dyn Log,
    closing: &AtomicBool,
    is_sent: &mut bool,
) -> rusqlite::Result<bool> {
    let changes = collect(conn)?;
    if conn.prepare_cached("DELETE FROM changed")?.execute([])? == 0 {
        return Ok(true);
    }
    let last = position::read(conn)?;
    *is_sent = true;
    let Some(stored) = log.append(&changes, &last, closing) else { return Ok(false) };
    position::advance(conn, &stored).map(|()| true)
}

fn collect(conn: &Connection) -> rusqlite::Result<Vec<u8>> {
    let mut changes = Changes::new();
    let mut statement = conn.prepare_cached("SELECT DISTINCT * FROM changed")?;
    let mut keys = statement.query([])?;
    while let Some(noted) = keys.next()? {
        let name = noted.get_ref(0)?.as_str()?;
        let Some((table, columns)) = tables().find(|(table, _)| *table == name) else { continue };
        let mut key = vec![noted.get_ref(1)?, noted.get_ref(2)?];
        key.truncate(columns.split(',').count());
        let sql = format!("SELECT * FROM {table} WHERE {}", by_key(columns));
        let mut select = conn.prepare_cached(&sql)?;
        match select
            .query(params_from_iter(key.iter().copied().map(ToSqlOutput::Borrowed)))?
            .next()?
        {
            Some(row) => changes.put(table, row)?,
            None => changes.delete(table, &key),
        }
    }
    Ok(changes.into_bytes())
}
