//! The trait for types that are read from a fixed list of columns.

use rusqlite::Row;

pub(crate) trait FromRow: Sized {
    /// The columns that [`Self::read`] needs, for a `SELECT`.
    const COLUMNS: &str;

    fn read(row: &Row<'_>) -> rusqlite::Result<Self>;
}
