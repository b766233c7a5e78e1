//! The newest event of each subject, so that a repeat is counted where it stands (R202).
//!
//! Subjects and texts are known by their sums alone: whoever is told of a repeat compares it with the row.

use std::collections::BTreeMap;

use rusqlite::{Connection, Row};

use crate::sqlite::checksum::sum;

/// What is told, and of whom.
#[derive(Clone, Copy)]
pub(crate) struct Gist {
    subject: i64,
    told: i64,
}

impl Gist {
    /// That of subject, kind and text.
    pub(crate) fn of([subject, kind, text]: [&[u8]; 3]) -> Self {
        Self { subject: sum(&[subject]), told: sum(&[kind, text]) }
    }
}

/// By subject: what was told last, and under which number.
#[derive(Debug, Default)]
pub(crate) struct Repeats(BTreeMap<i64, (i64, i64)>);

impl Repeats {
    /// Reads them from the journal.
    pub(crate) fn read(conn: &Connection) -> rusqlite::Result<Self> {
        let read = |row: &Row<'_>| {
            let bytes = |column| row.get_ref(column).map(|is| is.as_bytes().unwrap_or_default());
            Ok((Gist::of([bytes(0)?, bytes(1)?, bytes(2)?]), row.get(3)?))
        };
        let mut repeats = Self::default();
        let sql = "SELECT subject, kind, text, seq FROM event ORDER BY seq";
        for row in conn.prepare_cached(sql)?.query_map([], read)? {
            let (gist, seq) = row?;
            repeats.note(gist, seq);
        }
        Ok(repeats)
    }

    /// The number of the event that `gist` seems to repeat.
    pub(crate) fn of(&self, gist: Gist) -> Option<i64> {
        self.0.get(&gist.subject).filter(|(told, _)| *told == gist.told).map(|(_, seq)| *seq)
    }

    /// Notes a new event.
    pub(crate) fn note(&mut self, gist: Gist, seq: i64) {
        self.0.insert(gist.subject, (gist.told, seq));
    }

    /// Forgets the subjects of which the journal has nothing any more.
    pub(crate) fn forget_pruned(&mut self, conn: &Connection) -> rusqlite::Result<()> {
        let mut first = conn.prepare_cached("SELECT coalesce(min(seq), 0) FROM event")?;
        let first: i64 = first.query_row([], |row| row.get(0))?;
        self.0.retain(|_, (_, seq)| *seq >= first);
        Ok(())
    }
}
