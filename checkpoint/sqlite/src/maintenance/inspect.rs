//! Exports journal rows as JSON, with anything that looks like a secret redacted.

use std::{
    io::{BufWriter, Write as _},
    path::Path,
};

use checkpoint_journal::{
    model::document::{Document, ORIGIN},
    store::OpenError,
};
use reconciler_model::{
    id::Uuid,
    redact::{MARK, Redacted, arguments, is_secret_key},
};
use rusqlite::{Connection, Row, types::ValueRef};
use serde_json::{Map, Value, json};

use super::{
    backup::BackupError,
    digest::TABLES,
    temp_file::{PartError, TempFile},
};
use crate::{
    documents::has_documents,
    local::paths::StatePaths,
    open_error::{schema_error, sql_error},
    open_read_only::open_reading,
    rows::document,
    schema,
};

/// A kind of row to inspect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Operations.
    Operations,
    /// Steps.
    Steps,
    /// Events.
    Events,
    /// Passes.
    Passes,
    /// The records of slots, then those of volumes, networks and services.
    Records,
}

impl Kind {
    const fn table(self) -> (&'static str, &'static str) {
        match self {
            Self::Operations => ("operation", "id DESC"),
            Self::Steps => ("step", "id DESC"),
            Self::Events => ("event", "seq DESC"),
            Self::Passes => ("pass", "number DESC"),
            Self::Records => ("record", "slot"),
        }
    }
}

/// A selection of rows, with a limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Which {
    /// The latest rows of one kind, newest first. Records are ordered by slot.
    Newest(Kind, u32),
    /// One slot's record, latest steps and latest events.
    Slot(String, u32),
}

/// The selected rows of the journal in `dir`, as objects with a `table` field.
///
/// # Errors
///
/// Fails if there is no journal or it cannot be read.
pub fn rows(dir: &Path, which: &Which) -> Result<Vec<Value>, OpenError> {
    let mut all = Vec::new();
    let mut keep = |value| {
        all.push(value);
        true
    };
    with_snapshot(dir, |conn| match which {
        Which::Newest(kind, limit) => {
            let (table, order) = kind.table();
            each(conn, table, &format!("ORDER BY {order} LIMIT {limit}"), &[], &mut keep)?;
            if *kind == Kind::Records {
                each(conn, "resource", &format!("ORDER BY id LIMIT {limit}"), &[], &mut keep)?;
            }
            Ok(())
        }
        Which::Slot(slot, limit) => {
            let of_slot = format!("WHERE slot = ?1 ORDER BY rowid DESC LIMIT {limit}");
            let about = format!("WHERE subject = ?1 ORDER BY seq DESC LIMIT {limit}");
            each(conn, "record", &of_slot, &[slot], &mut keep)?;
            each(conn, "step", &of_slot, &[slot], &mut keep)?;
            each(conn, "event", &about, &[slot], &mut keep).map(drop)
        }
    })?;
    Ok(all)
}

/// The names, sizes and times of the first `limit` documents, as objects like those of [`rows`].
///
/// # Errors
///
/// Fails if there is no journal or it cannot be read.
#[doc(hidden)]
pub fn document_rows(dir: &Path, limit: u32) -> Result<Vec<Value>, OpenError> {
    let mut all = Vec::new();
    with_snapshot(dir, |conn| {
        if has_documents(conn)? {
            all = document::scan(conn, "")?.0;
        }
        Ok(())
    })?;
    let row = |Document { name, content, modified }| json!({"table": "document", "name": name, "bytes": content.len(), "modified": modified});
    Ok(all.into_iter().filter(|it| it.name != ORIGIN).take(limit as usize).map(row).collect())
}

/// Passes every row of a snapshot of the journal in `dir` to `take`, until that returns false.
///
/// # Errors
///
/// Fails if there is no journal or it cannot be read.
pub fn export(dir: &Path, mut take: impl FnMut(Value) -> bool) -> Result<(), OpenError> {
    with_snapshot(dir, |conn| {
        for (table, order) in TABLES {
            if !each(conn, table, &format!("ORDER BY {order}"), &[], &mut take)? {
                break;
            }
        }
        Ok(())
    })
}

/// Writes every row of the journal in `dir` to the new file `target` as JSON lines. Returns the
/// number of rows.
///
/// # Errors
///
/// Fails if there is no journal or it cannot be read, or if `target` exists or cannot be written.
pub fn export_to(dir: &Path, target: &Path) -> Result<u64, BackupError> {
    let mut temp = TempFile::create(target)?;
    let (mut count, mut failed) = (0_u64, None);
    let mut out = BufWriter::new(temp.file());
    export(dir, |row| {
        count = count.saturating_add(1);
        failed = writeln!(out, "{row}").err();
        failed.is_none()
    })?;
    let written = failed.map_or_else(|| out.flush(), Err);
    drop(out);
    written.map_err(PartError::io(target))?;
    temp.persist(target)?;
    Ok(count)
}

/// Passes every JSON document in the journal in `dir` to `take`, with the table and key of its row.
/// Unlike the other functions here, it redacts nothing.
///
/// # Errors
///
/// Fails if there is no journal or it cannot be read.
pub fn documents(dir: &Path, mut take: impl FnMut(&str, &Value)) -> Result<(), OpenError> {
    with_snapshot(dir, |conn| {
        for (table, key) in TABLES {
            let sql = format!("SELECT concat_ws(' ', '{table}', {key}), * FROM {table}");
            let mut statement = conn.prepare(&sql)?;
            let (columns, mut rows) = (statement.column_count(), statement.query([])?);
            while let Some(row) = rows.next()? {
                let bytes = (1..columns).filter_map(|n| row.get_ref(n).ok()?.as_bytes().ok());
                for document in bytes.filter_map(|it| serde_json::from_slice(it).ok()) {
                    take(row.get_ref(0)?.as_str()?, &document);
                }
            }
        }
        Ok(())
    })
}

fn with_snapshot(
    dir: &Path,
    read: impl FnOnce(&Connection) -> rusqlite::Result<()>,
) -> Result<(), OpenError> {
    let paths = StatePaths::new(dir);
    let mut conn = open_reading(&paths)?;
    let path = paths.journal();
    let sql = |error| sql_error(&path, error);
    let tx = conn.transaction().map_err(sql)?;
    schema::check(&tx).map_err(|error| schema_error(&path, error))?;
    read(&tx).map_err(sql)
}

fn each(
    conn: &Connection,
    table: &str,
    rest: &str,
    values: &[&String],
    take: &mut impl FnMut(Value) -> bool,
) -> rusqlite::Result<bool> {
    // Release 0.1 has no such table.
    if matches!(table, "resource" | "ledger") && !conn.table_exists(None, table)? {
        return Ok(true);
    }
    let mut statement = conn.prepare(&format!("SELECT * FROM {table} {rest}"))?;
    let names: Vec<String> = statement.column_names().map(str::to_owned).collect();
    let mut rows = statement.query(rusqlite::params_from_iter(values))?;
    while let Some(row) = rows.next()? {
        if !take(object(table, &names, row)?) {
            return Ok(false);
        }
    }
    Ok(true)
}

fn object(table: &str, names: &[String], row: &Row<'_>) -> rusqlite::Result<Value> {
    let mut object = Map::new();
    object.insert("table".to_owned(), table.into());
    // Checksums are internal.
    for (column, name) in names.iter().enumerate().filter(|(_, name)| *name != "sum") {
        object.insert(name.clone(), value(row.get_ref(column)?));
    }
    Ok(Value::Object(object))
}

fn value(raw: ValueRef<'_>) -> Value {
    match raw {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => number.cast_unsigned().into(),
        ValueRef::Real(number) => number.into(),
        ValueRef::Text(text) => Redacted::new(&String::from_utf8_lossy(text)).as_str().into(),
        ValueRef::Blob(blob) => match serde_json::from_slice(blob) {
            Ok(json) => clean("", json),
            Err(_binary) => match blob.try_into() {
                Ok(uuid) => Uuid::from_bytes(uuid).to_string().into(),
                Err(_other) => hex::encode(blob).into(),
            },
        },
    }
}

/// Redacts the free text in `json`, which is the value of the field `field`. Identifiers and keys
/// are never rewritten.
fn clean(field: &str, json: Value) -> Value {
    match json {
        Value::Null | Value::Bool(_) | Value::Number(_) => json,
        // A lease or workload handle from a provider.
        Value::Object(ref fields)
            if fields.contains_key("handle") && fields.contains_key("fence") =>
        {
            json
        }
        Value::Object(ref fields)
            if field == "workload" && fields.values().all(Value::is_string) =>
        {
            json
        }
        Value::String(ref text) if field == "image" && !text.contains("://") => json,
        Value::String(text) => Redacted::new(&text).as_str().into(),
        Value::Array(items) if items.iter().all(Value::is_string) => {
            arguments(items.iter().filter_map(Value::as_str)).collect()
        }
        Value::Array(items) => items.into_iter().map(|item| clean(field, item)).collect(),
        Value::Object(fields) => {
            // Elsewhere, keys are our own field names, or the names of groups and ports.
            let has_user_values = matches!(field, "env" | "labels" | "secret_env");
            let member = |(name, value): (String, Value)| {
                let hidden = has_user_values && value.is_string() && is_secret_key(&name);
                let value = if hidden { MARK.into() } else { clean(&name, value) };
                (name, value)
            };
            Value::Object(fields.into_iter().map(member).collect())
        }
    }
}
