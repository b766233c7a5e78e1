//! The `replica` table, whose one row marks a journal as a copy and says how current it is.

use rusqlite::{Connection, params};
use serde::{Deserialize, Serialize};

use crate::codec::{num, number};

/// The name of the table. Only copies have it.
pub(crate) const TABLE: &str = "replica";

/// A point in the history of a replicated journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Position {
    /// Identifies the journal. It is set once, when the journal is first stored.
    pub lineage: u64,
    /// Increases whenever the content is replaced as a whole.
    pub epoch: u64,
    /// The number of log entries in this epoch.
    pub seq: u64,
    /// A digest of all those entries.
    pub digest: String,
}

/// The prefix and position of a copy. `None` for a journal that is no copy.
pub(crate) fn find(conn: &Connection) -> rusqlite::Result<Option<(String, Position)>> {
    if !conn.table_exists(None, TABLE)? {
        return Ok(None);
    }
    let prefix = conn.query_row("SELECT prefix FROM replica", [], |row| row.get(0))?;
    Ok(Some((prefix, read(conn)?)))
}

pub(crate) fn read(conn: &Connection) -> rusqlite::Result<Position> {
    conn.prepare_cached("SELECT * FROM replica")?.query_row([], |row| {
        Ok(Position {
            lineage: number(row, "lineage")?,
            epoch: number(row, "epoch")?,
            seq: number(row, "seq")?,
            digest: row.get("digest")?,
        })
    })
}

pub(crate) fn advance(conn: &Connection, to: &Position) -> rusqlite::Result<()> {
    let sql = "UPDATE replica SET lineage = ?1, epoch = ?2, seq = ?3, digest = ?4";
    let values = params![num(to.lineage), num(to.epoch), num(to.seq), to.digest];
    conn.prepare_cached(sql)?.execute(values).map(drop)
}

/// Marks the journal as a copy of the one under `prefix`.
pub(crate) fn mark(conn: &Connection, prefix: &str, at: &Position) -> rusqlite::Result<()> {
    unmark(conn)?;
    conn.execute_batch(
        "CREATE TABLE replica (prefix TEXT NOT NULL, lineage INTEGER, epoch INTEGER, \
         seq INTEGER, digest TEXT) STRICT",
    )?;
    conn.execute("INSERT INTO replica (prefix) VALUES (?1)", [prefix])?;
    advance(conn, at)
}

/// Makes the journal an ordinary one.
pub(crate) fn unmark(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute_batch("DROP TABLE IF EXISTS replica")
}
