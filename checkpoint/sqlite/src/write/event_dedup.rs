//! Remembers the latest event of each subject, so that a repeat can be counted in the existing row.
//!
//! Only checksums are kept, so the caller must confirm a match against the row.

use std::collections::BTreeMap;

use rusqlite::{Connection, Row};

use crate::checksum::sum;

/// The checksums of an event's subject and content.
#[derive(Clone, Copy)]
pub(crate) struct EventKey {
    subject: i64,
    content: i64,
}

impl EventKey {
    pub(crate) fn new(subject: &[u8], kind: &[u8], text: &[u8]) -> Self {
        Self { subject: sum(&[subject]), content: sum(&[kind, text]) }
    }
}

#[derive(Debug)]
struct LatestEvent {
    /// The checksum of its kind and text.
    content: i64,
    seq: i64,
}

/// The latest events, by the checksum of their subject.
#[derive(Debug, Default)]
pub(crate) struct EventDedup(BTreeMap<i64, LatestEvent>);

impl EventDedup {
    /// Loads the latest events from the journal.
    pub(crate) fn read(conn: &Connection) -> rusqlite::Result<Self> {
        let mut statement =
            conn.prepare_cached("SELECT subject, kind, text, seq FROM event ORDER BY seq")?;
        let mut rows = statement.query([])?;

        let mut dedup = Self::default();
        while let Some(row) = rows.next()? {
            let key = EventKey::new(bytes(row, 0)?, bytes(row, 1)?, bytes(row, 2)?);
            dedup.note(key, row.get(3)?);
        }
        Ok(dedup)
    }

    /// The sequence number of the event that `key` probably repeats.
    pub(crate) fn repeated(&self, key: EventKey) -> Option<i64> {
        let latest = self.0.get(&key.subject)?;
        (latest.content == key.content).then_some(latest.seq)
    }

    /// Notes a new event.
    pub(crate) fn note(&mut self, key: EventKey, seq: i64) {
        self.0.insert(key.subject, LatestEvent { content: key.content, seq });
    }

    /// Forgets the subjects whose events have all been pruned.
    pub(crate) fn forget_pruned(&mut self, conn: &Connection) -> rusqlite::Result<()> {
        let mut statement = conn.prepare_cached("SELECT coalesce(min(seq), 0) FROM event")?;
        let oldest: i64 = statement.query_row([], |row| row.get(0))?;

        self.0.retain(|_subject, latest| latest.seq >= oldest);
        Ok(())
    }
}

/// The raw text of a column. A damaged value counts as empty, so that the journal still opens.
fn bytes<'a>(row: &'a Row<'_>, column: usize) -> rusqlite::Result<&'a [u8]> {
    Ok(row.get_ref(column)?.as_bytes().unwrap_or_default())
}
