//! Rows of the `event` and `pass` tables.

use checkpoint_journal::model::event::{EventRow, PassRow, Subject};
use reconciler_model::{id::PassNumber, redact::Redacted, time::Timestamp};
use rusqlite::{Connection, Row, params};

use super::from_row::FromRow;
use crate::codec::{number, time};

impl FromRow for EventRow {
    const COLUMNS: &str = "seq, first_at, at, pass, subject, kind, text, count";

    fn read(row: &Row<'_>) -> rusqlite::Result<Self> {
        Ok(Self {
            seq: number(row, "seq")?,
            first_at: Timestamp::from_millis(number(row, "first_at")?),
            at: Timestamp::from_millis(number(row, "at")?),
            pass: PassNumber::new(number(row, "pass")?),
            subject: row.get("subject")?,
            kind: row.get("kind")?,
            text: Redacted::from(row.get::<_, String>("text")?),
            count: number(row, "count")?,
        })
    }
}

/// Adds an event outside a commit, under the number of the latest pass.
pub(crate) fn append(
    conn: &Connection,
    subject: &Subject,
    kind: &str,
    text: &str,
    at: Timestamp,
) -> rusqlite::Result<()> {
    conn.execute(
        "INSERT INTO event (first_at, at, pass, subject, kind, text, count) \
         VALUES (?1, ?1, (SELECT coalesce(max(number), 0) FROM pass), ?2, ?3, ?4, 1)",
        params![time(at), subject.to_string(), kind, Redacted::new(text).as_str()],
    )
    .map(drop)
}

impl FromRow for PassRow {
    const COLUMNS: &str = "number, at, cause, facts, transitions, effects, failures, micros";

    fn read(row: &Row<'_>) -> rusqlite::Result<Self> {
        Ok(Self {
            pass: PassNumber::new(number(row, "number")?),
            at: Timestamp::from_millis(number(row, "at")?),
            trigger: Redacted::from(row.get::<_, String>("cause")?),
            facts: row.get("facts")?,
            transitions: row.get("transitions")?,
            effects: row.get("effects")?,
            failures: row.get("failures")?,
            micros: number(row, "micros")?,
        })
    }
}
