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
    pub(crate) fn of([subject, kind, text]: [&[u8]; 3]) -> Self {
        Self { subject: sum(&[subject]), content: sum(&[kind, text]) }
    }
}

/// By subject: the content checksum and sequence number of its latest event.
#[derive(Debug, Default)]
pub(crate) struct EventDedup(BTreeMap<i64, (i64, i64)>);

impl EventDedup {
    /// Loads the latest events from the journal.
    pub(crate) fn read(conn: &Connection) -> rusqlite::Result<Self> {
        let read = |row: &Row<'_>| {
            let bytes = |column| row.get_ref(column).map(|is| is.as_bytes().unwrap_or_default());
            Ok((EventKey::of([bytes(0)?, bytes(1)?, bytes(2)?]), row.get(3)?))
        };
        let mut event_dedup = Self::default();
        let sql = "SELECT subject, kind, text, seq FROM event ORDER BY seq";
        for row in conn.prepare_cached(sql)?.query_map([], read)? {
            let (key, seq) = row?;
            event_dedup.note(key, seq);
        }
        Ok(event_dedup)
    }

    /// The sequence number of the event that `key` probably repeats.
    pub(crate) fn of(&self, key: EventKey) -> Option<i64> {
        self.0.get(&key.subject).filter(|(content, _)| *content == key.content).map(|(_, seq)| *seq)
    }

    /// Notes a new event.
    pub(crate) fn note(&mut self, key: EventKey, seq: i64) {
        self.0.insert(key.subject, (key.content, seq));
    }

    /// Forgets the subjects whose events have all been pruned.
    pub(crate) fn forget_pruned(&mut self, conn: &Connection) -> rusqlite::Result<()> {
        let mut first = conn.prepare_cached("SELECT coalesce(min(seq), 0) FROM event")?;
        let first: i64 = first.query_row([], |row| row.get(0))?;
        self.0.retain(|_, (_, seq)| *seq >= first);
        Ok(())
    }
}
