//! Bounds the history by count and by age (C15); the bounds stand in `retention`.
//!
//! Rows of open operations and steps whose outcome is not known are never touched, and the newest row of each table
//! stays, so that no number is ever given twice.

use std::{array, iter::Cycle};

use reconciler_core::time::Timestamp;
use rusqlite::{Connection, OptionalExtension, params};

use crate::{
    codec::time,
    retention::{Bound, History},
};

/// Rows written between two turns, or one for every two records if that is more: often enough to keep the file
/// small, too rare to be felt.
const PRUNE_ROWS: u64 = 48;

/// Prunes beside the commits, one kind of history at a time, so that no commit waits for all of them.
#[derive(Debug)]
pub(super) struct Pruner {
    /// Rows that may still be written before the next kind has its turn.
    left: u64,
    kinds: Cycle<array::IntoIter<History, 6>>,
}

impl Pruner {
    /// Nothing was written yet.
    pub(super) fn new() -> Self {
        Self { left: PRUNE_ROWS, kinds: History::ALL.into_iter().cycle() }
    }

    /// Notes that `rows` were written, and prunes the kinds whose turn that brings; true if there was one.
    pub(super) fn after(
        &mut self,
        conn: &Connection,
        rows: u64,
        now: Timestamp,
    ) -> rusqlite::Result<bool> {
        let Some(over) = rows.checked_sub(self.left) else {
            self.left = self.left.saturating_sub(rows);
            return Ok(false);
        };
        let nodes = nodes(conn)?;
        self.left = (nodes / 2).max(PRUNE_ROWS);
        let turns = (0..=over.checked_div(self.left).unwrap_or(0)).take(History::ALL.len());
        for (_, kind) in turns.zip(&mut self.kinds) {
            prune_kind(conn, kind, kind.bound(), nodes, now)?;
        }
        Ok(true)
    }
}

/// How many records there are.
pub(crate) fn nodes(conn: &Connection) -> rusqlite::Result<u64> {
    let count: i64 =
        conn.prepare_cached("SELECT count(*) FROM record")?.query_row([], |row| row.get(0))?;
    Ok(count.cast_unsigned())
}

/// Deletes what is beyond the bounds, inside the caller's transaction; says how many rows of each kind.
pub(crate) fn prune(
    conn: &Connection,
    now: Timestamp,
    bound: impl Fn(History) -> Bound,
) -> rusqlite::Result<[u64; 6]> {
    let nodes = nodes(conn)?;
    let mut gone = [0; 6];
    for (kind, gone) in History::ALL.into_iter().zip(&mut gone) {
        *gone = prune_kind(conn, kind, bound(kind), nodes, now)?;
    }
    Ok(gone)
}

fn prune_kind(
    conn: &Connection,
    kind: History,
    bound: Bound,
    nodes: u64,
    now: Timestamp,
) -> rusqlite::Result<u64> {
    let Some(too_old) = cut(conn, kind, bound.always())? else { return Ok(0) };
    let too_many = cut(conn, kind, bound.most(nodes))?.unwrap_or(i64::MIN);
    let before = bound.age.map_or(0, |age| now.as_millis().saturating_sub(age.get()));
    delete(conn, kind, (too_many, too_old, time(Timestamp::from_millis(before))))
}

/// The number of the newest row that is not among the `kept` newest of its kind.
fn cut(conn: &Connection, kind: History, kept: u64) -> rusqlite::Result<Option<i64>> {
    let sql = match kind {
        History::Events => "SELECT seq FROM event ORDER BY seq DESC LIMIT 1 OFFSET ?1",
        History::Passes => "SELECT number FROM pass ORDER BY number DESC LIMIT 1 OFFSET ?1",
        History::Shapes => {
            "SELECT generation FROM shape ORDER BY generation DESC LIMIT 1 OFFSET ?1"
        }
        History::UsedPlans => "SELECT serial FROM used_plan ORDER BY serial DESC LIMIT 1 OFFSET ?1",
        History::Operations => {
            "SELECT id FROM operation WHERE status <> 'active' ORDER BY id DESC LIMIT 1 OFFSET ?1"
        }
        History::Steps => "SELECT id FROM step ORDER BY id DESC LIMIT 1 OFFSET ?1",
    };
    let kept = i64::try_from(kept).unwrap_or(i64::MAX);
    conn.prepare_cached(sql)?.query_row([kept], |row| row.get(0)).optional()
}

/// Deletes rows up to the first number, and those up to the second that are older than `before`.
fn delete(conn: &Connection, kind: History, cuts: (i64, i64, i64)) -> rusqlite::Result<u64> {
    let (too_many, too_old, before) = cuts;
    let run = |sql: &str| -> rusqlite::Result<u64> {
        let deleted = conn.prepare_cached(sql)?.execute(params![too_many, too_old, before])?;
        Ok(deleted as u64)
    };
    match kind {
        History::Events => run("DELETE FROM event \
             WHERE seq <= ?1 OR (seq <= ?2 AND at < ?3)"),
        History::Passes => run("DELETE FROM pass \
             WHERE number <= ?1 OR (number <= ?2 AND at < ?3)"),
        History::Shapes => run("DELETE FROM shape \
             WHERE generation <= ?1 OR (generation <= ?2 AND at < ?3)"),
        History::UsedPlans => run("DELETE FROM used_plan \
             WHERE serial <= ?1 OR (serial <= ?2 AND at < ?3)"),
        History::Operations => {
            let sql = format!(
                "DELETE FROM step WHERE operation IN (SELECT id FROM operation WHERE {CLOSED})"
            );
            run(&sql)?;
            run(&format!("DELETE FROM operation WHERE {CLOSED}"))
        }
        History::Steps => run("DELETE FROM step \
             WHERE (id <= ?1 OR (id <= ?2 AND started_at < ?3)) AND finished_at IS NOT NULL \
             AND operation NOT IN (SELECT id FROM operation WHERE status = 'active')"),
    }
}

/// Closed operations beyond the bounds that no doubt hangs on and that do not hold the newest number of a step.
const CLOSED: &str = "status <> 'active' AND (id <= ?1 OR (id <= ?2 AND closed_at < ?3)) \
    AND id < (SELECT max(id) FROM operation) \
    AND id <> coalesce((SELECT operation FROM step ORDER BY id DESC LIMIT 1), 0) \
    AND id NOT IN (SELECT operation FROM step WHERE finished_at IS NULL)";
