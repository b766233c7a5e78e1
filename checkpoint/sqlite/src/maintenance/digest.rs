//! A digest of a journal's rows that does not depend on the file's physical layout.

use rusqlite::{Connection, types::ValueRef};
use sha2::{Digest as _, Sha256};

/// The tables of a journal and the order of their rows.
pub(crate) const TABLES: [(&str, &str); 15] = [
    ("migration", "version"),
    ("owner", "only_row"),
    ("shape", "generation"),
    ("used_plan", "hash"),
    ("operation", "id"),
    ("step", "id"),
    ("operation_lease", "operation"),
    ("record", "slot"),
    ("ownership", "slot, ordinal"),
    ("group_hold", "node_group"),
    ("rollout", "node_group"),
    ("resource", "id"),
    ("ledger", "id"),
    ("event", "seq"),
    ("pass", "number"),
];

/// A table and its number of rows.
pub(crate) type Count = (&'static str, u64);

/// The digest of all rows, and the row count of each table. The caller must hold a transaction.
pub(crate) fn digest(conn: &Connection) -> rusqlite::Result<(String, Vec<Count>)> {
    let mut hash = Sha256::new();
    let mut counts = Vec::new();
    for (table, order) in TABLES {
        // A backup from an older version has fewer tables.
        if !conn.table_exists(None, table)? {
            continue;
        }
        let mut statement = conn.prepare(&format!("SELECT * FROM {table} ORDER BY {order}"))?;
        let columns = statement.column_count();
        let mut rows = statement.query([])?;
        let mut count = 0_u64;
        while let Some(row) = rows.next()? {
            count = count.saturating_add(1);
            for column in 0..columns {
                add(&mut hash, row.get_ref(column)?);
            }
        }
        // The count separates the tables, as the length prefix separates the values.
        hash.update([b'#']);
        hash.update(count.to_le_bytes());
        counts.push((table, count));
    }
    Ok((hex::encode(hash.finalize()), counts))
}

fn add(hash: &mut Sha256, value: ValueRef<'_>) {
    let mut bytes = |mark: u8, bytes: &[u8]| {
        hash.update([mark]);
        hash.update((bytes.len() as u64).to_le_bytes());
        hash.update(bytes);
    };
    match value {
        ValueRef::Null => bytes(b'n', &[]),
        ValueRef::Integer(number) => bytes(b'i', &number.to_le_bytes()),
        ValueRef::Real(number) => bytes(b'r', &number.to_bits().to_le_bytes()),
        ValueRef::Text(text) => bytes(b't', text),
        ValueRef::Blob(blob) => bytes(b'b', blob),
    }
}
