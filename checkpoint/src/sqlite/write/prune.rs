//! Bounds the history by count and by age (C15); the bounds stand in `retention`.
//!
//! Rows of open operations and steps whose outcome is not known are never touched, and the newest row of each table
//! stays, so that no number is ever given twice.

use reconciler_core::time::{Millis, Timestamp};
use rusqlite::{Connection, OptionalExtension, params};

use crate::{
    model::retention::{Bound, History},
    sqlite::codec::time,
};

/// Rows written between two turns, or one for every two records if that is more: often enough to keep the file
/// small, too rare to be felt.
const PRUNE_ROWS: u64 = 48;

/// How often a kind is asked for its age, which reads all of its rows; ages are counted in days.
const AGE_PERIOD: Millis = Millis::from_secs(3_600);

/// Prunes beside the commits, one kind of history at a time, so that no commit waits for all of them.
#[derive(Debug)]
pub(crate) struct Pruner {
    /// Rows that may still be written before the next kind has its turn.
    left: u64,
    /// The next one first.
    turns: [Turn; 6],
}

/// A kind of history, and what has happened since its last turn.
#[derive(Debug)]
struct Turn {
    kind: History,
    /// When it was last asked for its age.
    aged: Option<Timestamp>,
    /// True if an operation has ended: only that makes history of it and of its steps.
    ended: bool,
}

impl Turn {
    /// The bound to hold it to at `now`; none where nothing can be beyond it.
    fn take(&mut self, now: Timestamp) -> Option<Bound> {
        let ended = std::mem::take(&mut self.ended);
        if self.aged.is_none_or(|at| now < at || now.since(at) >= AGE_PERIOD) {
            self.aged = Some(now);
            return Some(self.kind.bound());
        }
        let has_grown = ended || !matches!(self.kind, History::Operations | History::Steps);
        has_grown.then(|| Bound { age: None, ..self.kind.bound() })
    }
}

impl Pruner {
    /// Nothing was written yet.
    pub(crate) fn new() -> Self {
        let turns = History::ALL.map(|kind| Turn { kind, aged: None, ended: false });
        Self { left: PRUNE_ROWS, turns }
    }

    /// Notes that an operation has ended.
    pub(crate) fn note_end(&mut self) {
        self.turns.iter_mut().for_each(|turn| turn.ended = true);
    }

    /// Notes that `rows` were written, and prunes the kinds whose turn that brings; true if events went.
    pub(crate) fn after(
        &mut self,
        conn: &Connection,
        rows: u64,
        now: Timestamp,
    ) -> rusqlite::Result<bool> {
        let Some(over) = rows.checked_sub(self.left) else {
            self.left = self.left.saturating_sub(rows);
            return Ok(false);
        };
        let (nodes, mut events_went) = (nodes(conn)?, false);
        self.left = (nodes / 2).max(PRUNE_ROWS);
        for _ in (0..=over.checked_div(self.left).unwrap_or(0)).take(History::ALL.len()) {
            let [turn, ..] = &mut self.turns;
            if let Some(bound) = turn.take(now) {
                let gone = prune_kind(conn, turn.kind, bound, nodes, now)?;
                events_went |= turn.kind == History::Events && gone > 0;
            }
            self.turns.rotate_left(1);
        }
        Ok(events_went)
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
    let too_many = cut(conn, kind, bound.most(nodes))?;
    let too_old = if bound.age.is_some() { cut(conn, kind, bound.always())? } else { None };
    let Some(last) = too_many.max(too_old) else { return Ok(0) };
    let before = bound.age.map_or(0, |age| now.as_millis().saturating_sub(age.get()));
    delete(conn, kind, (too_many.unwrap_or(i64::MIN), last, time(Timestamp::from_millis(before))))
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
             WHERE seq <= ?2 AND (seq <= ?1 OR at < ?3)"),
        History::Passes => run("DELETE FROM pass \
             WHERE number <= ?2 AND (number <= ?1 OR at < ?3)"),
        History::Shapes => run("DELETE FROM shape \
             WHERE generation <= ?2 AND (generation <= ?1 OR at < ?3)"),
        History::UsedPlans => run("DELETE FROM used_plan \
             WHERE serial <= ?2 AND (serial <= ?1 OR at < ?3)"),
        History::Operations => {
            let sql = format!(
                "DELETE FROM step WHERE operation IN (SELECT id FROM operation WHERE {CLOSED})"
            );
            run(&sql)?;
            run(&format!("DELETE FROM operation WHERE {CLOSED}"))
        }
        History::Steps => run("DELETE FROM step \
             WHERE (id <= ?2 AND (id <= ?1 OR started_at < ?3)) AND finished_at IS NOT NULL \
             AND operation NOT IN (SELECT id FROM operation WHERE status = 'active')"),
    }
}

/// Closed operations beyond the bounds that no doubt hangs on and that do not hold the newest number of a step.
const CLOSED: &str = "status <> 'active' AND (id <= ?2 AND (id <= ?1 OR closed_at < ?3)) \
    AND id < (SELECT max(id) FROM operation) \
    AND id <> coalesce((SELECT operation FROM step ORDER BY id DESC LIMIT 1), 0) \
    AND id NOT IN (SELECT operation FROM step WHERE finished_at IS NULL)";
