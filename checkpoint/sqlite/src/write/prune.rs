//! Prunes history by count and age, within the limits of [`checkpoint_journal::model::retention`].
//!
//! Open operations and steps with an unknown outcome are never pruned. Neither is the newest row of
//! a table, so that no id is reused.

use checkpoint_journal::model::retention::{History, Limit};
use reconciler_model::{
    desired::Retention,
    time::{Millis, Timestamp},
};
use rusqlite::{Connection, OptionalExtension, params};

use crate::{codec::time, rows::event_data};

/// Rows written between pruning turns, or half the number of records if that is more. This keeps
/// the file small without slowing commits.
const PRUNE_ROWS: u64 = 48;

/// How often to prune by age, which scans the whole table, unless the age limit is shorter.
const AGE_PERIOD: Millis = Millis::from_secs(3_600);

/// Prunes during commits, one kind of history at a time, so that no commit pays for all of them.
#[derive(Debug)]
pub(crate) struct Pruner {
    /// Rows left until the next turn.
    left: u64,
    /// The kinds, with the next one first.
    turns: [Turn; 6],
    retention: Retention,
    /// True if the limits have changed since the last commit.
    is_behind: bool,
}

/// The pruning state of one kind of history.
#[derive(Debug)]
struct Turn {
    kind: History,
    /// When it was last pruned by age.
    aged: Option<Timestamp>,
    /// True if an operation has closed since the last turn. Only then can operations or steps be
    /// pruned.
    ended: bool,
}

impl Turn {
    /// The limits to apply at `now`. `None` if there can be nothing to prune.
    fn take(&mut self, retention: &Retention, now: Timestamp) -> Option<Limit> {
        let mut limit = Limit::of(self.kind, retention);
        let period = limit.bound.age.map_or(AGE_PERIOD, |age| age.min(AGE_PERIOD));
        let ended = std::mem::take(&mut self.ended);
        if self.aged.is_none_or(|at| now < at || now.since(at) >= period) {
            self.aged = Some(now);
            return Some(limit);
        }
        let has_grown = ended || !matches!(self.kind, History::Operations | History::Steps);
        limit.bound.age = None;
        has_grown.then_some(limit)
    }
}

impl Pruner {
    pub(crate) fn new() -> Self {
        let turns = History::ALL.map(|kind| Turn { kind, aged: None, ended: false });
        Self { left: PRUNE_ROWS, turns, retention: Retention::default(), is_behind: false }
    }

    /// Takes the limits of a new shape. If they differ, the next commit prunes every kind.
    pub(crate) fn follow(&mut self, retention: &Retention) {
        if self.retention != *retention {
            *self = Self { retention: *retention, is_behind: true, ..Self::new() };
        }
    }

    /// Prunes every kind.
    pub(crate) fn all(&self, conn: &Connection, now: Timestamp) -> rusqlite::Result<()> {
        prune(conn, now, |kind| Limit::of(kind, &self.retention)).map(drop)
    }

    /// Notes that an operation has ended.
    pub(crate) fn note_end(&mut self) {
        self.turns.iter_mut().for_each(|turn| turn.ended = true);
    }

    /// Counts `rows` as written, and prunes the kinds that are due. Returns true if events may have
    /// been deleted.
    pub(crate) fn after(
        &mut self,
        conn: &Connection,
        rows: u64,
        now: Timestamp,
    ) -> rusqlite::Result<bool> {
        if std::mem::take(&mut self.is_behind) {
            return self.all(conn, now).map(|()| true);
        }
        let Some(over) = rows.checked_sub(self.left) else {
            self.left = self.left.saturating_sub(rows);
            return Ok(false);
        };
        let (nodes, mut events_deleted) = (nodes(conn)?, false);
        self.left = (nodes / 2).max(PRUNE_ROWS);
        for _ in (0..=over.checked_div(self.left).unwrap_or(0)).take(History::ALL.len()) {
            let [turn, ..] = &mut self.turns;
            if let Some(limit) = turn.take(&self.retention, now) {
                let deleted = prune_kind(conn, turn.kind, limit, nodes, now)?;
                events_deleted |= turn.kind == History::Events && deleted > 0;
            }
            self.turns.rotate_left(1);
        }
        Ok(events_deleted)
    }
}

/// The number of records.
pub(crate) fn nodes(conn: &Connection) -> rusqlite::Result<u64> {
    let count: i64 =
        conn.prepare_cached("SELECT count(*) FROM record")?.query_row([], |row| row.get(0))?;
    Ok(count.cast_unsigned())
}

/// Prunes every kind in the caller's transaction. Returns the number of deleted rows per kind.
pub(crate) fn prune(
    conn: &Connection,
    now: Timestamp,
    limit: impl Fn(History) -> Limit,
) -> rusqlite::Result<[u64; 6]> {
    let nodes = nodes(conn)?;
    let mut deleted = [0; 6];
    for (kind, deleted) in History::ALL.into_iter().zip(&mut deleted) {
        *deleted = prune_kind(conn, kind, limit(kind), nodes, now)?;
    }
    Ok(deleted)
}

fn prune_kind(
    conn: &Connection,
    kind: History,
    Limit { bound, always }: Limit,
    nodes: u64,
    now: Timestamp,
) -> rusqlite::Result<u64> {
    let too_many = cut(conn, kind, bound.most(nodes))?;
    let too_old = if bound.age.is_some() { cut(conn, kind, always)? } else { None };
    let Some(last) = too_many.max(too_old) else { return Ok(0) };
    let before = bound.age.map_or(0, |age| now.as_millis().saturating_sub(age.get()));
    delete(conn, kind, (too_many.unwrap_or(i64::MIN), last, time(Timestamp::from_millis(before))))
}

/// The id of the newest row that is not among the `kept` newest of its kind.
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

/// Deletes the rows up to the id `too_many`, and those up to `too_old` that are older than
/// `before`.
fn delete(conn: &Connection, kind: History, cuts: (i64, i64, i64)) -> rusqlite::Result<u64> {
    let (too_many, too_old, before) = cuts;
    let run = |sql: &str| -> rusqlite::Result<u64> {
        let deleted = conn.prepare_cached(sql)?.execute(params![too_many, too_old, before])?;
        Ok(deleted as u64)
    };
    match kind {
        History::Events => {
            let deleted = run("DELETE FROM event WHERE seq <= ?2 AND (seq <= ?1 OR at < ?3)")?;
            event_data::prune(conn).map(|()| deleted)
        }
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

/// Selects the closed operations beyond the limits, except the newest, the one with the newest
/// step, and any with an unfinished step.
const CLOSED: &str = "status <> 'active' AND (id <= ?2 AND (id <= ?1 OR closed_at < ?3)) \
    AND id < (SELECT max(id) FROM operation) \
    AND id <> coalesce((SELECT operation FROM step ORDER BY id DESC LIMIT 1), 0) \
    AND id NOT IN (SELECT operation FROM step WHERE finished_at IS NULL)";
