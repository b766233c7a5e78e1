//! The encoding of changed rows, which log entries and snapshots share.
//!
//! The bytes are a sequence of tagged values. The first is the schema version. Each change is then
//! the table's name, a count, and that many values: a whole row to store, or, if the count is
//! negative, the key of a row to delete.

use checkpoint_journal::model::document::DocumentWrite;
use rusqlite::{
    Connection, Row, params_from_iter,
    types::{ToSqlOutput, Type, ValueRef},
};

use crate::{codec::decode_error, maintenance::digest::TABLES, rows::document, schema};

/// The replicated tables with their key columns. Each copy applies the migrations itself.
pub(super) fn tables() -> impl Iterator<Item = (&'static str, &'static str)> {
    TABLES.into_iter().filter(|(table, _)| *table != "migration")
}

/// The condition that selects a row by `key`.
pub(super) fn by_key(key: &str) -> String {
    key.split(", ").map(|column| format!("{column} = ?")).collect::<Vec<_>>().join(" AND ")
}

/// Changes that are being encoded.
pub(super) struct Changes(Vec<u8>);

impl Changes {
    pub(super) fn new() -> Self {
        let mut changes = Self(Vec::new());
        changes.push(ValueRef::Integer(schema::known().into()));
        changes
    }

    pub(super) fn put(&mut self, table: &str, row: &Row<'_>) -> rusqlite::Result<()> {
        let columns = row.as_ref().column_count();
        self.push(table.into());
        self.push(ValueRef::Integer(i64::try_from(columns).unwrap_or(i64::MAX)));
        (0..columns).try_for_each(|column| row.get_ref(column).map(|value| self.push(value)))
    }

    pub(super) fn delete(&mut self, table: &str, key: &[ValueRef<'_>]) {
        self.push(table.into());
        self.push(ValueRef::Integer(i64::try_from(key.len()).map_or(i64::MIN, i64::wrapping_neg)));
        for value in key {
            self.push(*value);
        }
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    fn push(&mut self, value: ValueRef<'_>) {
        let (tag, number, bytes): (u8, u64, &[u8]) = match value {
            ValueRef::Null => (b'n', 0, &[]),
            ValueRef::Integer(number) => (b'i', number.cast_unsigned(), &[]),
            ValueRef::Real(number) => (b'r', number.to_bits(), &[]),
            ValueRef::Text(text) => (b't', text.len() as u64, text),
            ValueRef::Blob(blob) => (b'b', blob.len() as u64, blob),
        };
        self.0.push(tag);
        self.0.extend(number.to_le_bytes());
        self.0.extend(bytes);
    }
}

/// Encodes every row. The caller must hold a transaction.
pub(crate) fn all(conn: &Connection) -> rusqlite::Result<Vec<u8>> {
    let mut changes = Changes::new();
    for (table, _) in tables() {
        let mut statement = conn.prepare(&format!("SELECT * FROM {table}"))?;
        let mut rows = statement.query([])?;
        while let Some(row) = rows.next()? {
            changes.put(table, row)?;
        }
    }
    Ok(changes.into_bytes())
}

/// Encodes the rows that `writes` change.
#[doc(hidden)]
pub fn of_documents(writes: &[DocumentWrite]) -> Vec<u8> {
    let mut changes = Changes::new();
    for write in writes {
        let key = document::key(&write.name);
        let Some((json, sum)) = document::encode(write) else {
            changes.delete("ledger", &[key.as_str().into()]);
            continue;
        };
        let row = [key.as_str().into(), ValueRef::Blob(&json), ValueRef::Integer(sum)];
        for value in ["ledger".into(), ValueRef::Integer(3)].into_iter().chain(row) {
            changes.push(value);
        }
    }
    changes.into_bytes()
}

/// Deletes every row.
pub(super) fn clear(conn: &Connection) -> rusqlite::Result<()> {
    tables().try_for_each(|(table, _)| conn.execute_batch(&format!("DELETE FROM {table}")))
}

/// The schema version under which `bytes` were encoded.
#[doc(hidden)]
pub fn schema_of(mut bytes: &[u8]) -> Option<u32> {
    u32::try_from(next(&mut bytes).ok()?.as_i64().ok()?).ok()
}

/// Applies encoded changes in the caller's transaction.
pub(super) fn apply(conn: &Connection, mut bytes: &[u8]) -> rusqlite::Result<()> {
    next(&mut bytes)?;
    while !bytes.is_empty() {
        let name = next(&mut bytes)?.as_str()?;
        let (table, key) = tables().find(|(table, _)| *table == name).ok_or_else(malformed)?;
        let count = next(&mut bytes)?.as_i64()?;
        let values = (0..count.unsigned_abs()).map(|_| next(&mut bytes).map(ToSqlOutput::Borrowed));
        let values = values.collect::<Result<Vec<_>, _>>()?;
        let sql = if count < 0 {
            format!("DELETE FROM {table} WHERE {}", by_key(key))
        } else {
            format!("INSERT OR REPLACE INTO {table} VALUES ({})", vec!["?"; values.len()].join(","))
        };
        conn.prepare_cached(&sql)?.execute(params_from_iter(values))?;
    }
    Ok(())
}

fn next<'a>(bytes: &mut &'a [u8]) -> rusqlite::Result<ValueRef<'a>> {
    let (&[tag, ref number @ ..], rest) = bytes.split_first_chunk::<9>().ok_or_else(malformed)?;
    let number = u64::from_le_bytes(*number);
    *bytes = rest;
    let mut content =
        || usize::try_from(number).ok().and_then(|n| bytes.split_off(..n)).ok_or_else(malformed);
    match tag {
        b'n' => Ok(ValueRef::Null),
        b'i' => Ok(ValueRef::Integer(number.cast_signed())),
        b'r' => Ok(ValueRef::Real(f64::from_bits(number))),
        b't' => content().map(ValueRef::Text),
        b'b' => content().map(ValueRef::Blob),
        _ => Err(malformed()),
    }
}

fn malformed() -> rusqlite::Error {
    decode_error(Type::Blob, "a replicated change is malformed")
}
