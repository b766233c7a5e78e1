//! Documents, in rows of the `ledger` table.
//!
//! They have no table of their own for the same reason as [the data of events](super::event_data).

use std::io;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use checkpoint_journal::model::document::{Document, DocumentWrite};
use reconciler_model::time::Timestamp;
use rusqlite::{Connection, OptionalExtension as _, Row, params, types::Type};
use serde::{Deserialize, Serialize};

use super::recovered::checked_json;
use crate::{
    checksum::sum,
    codec::{decode_error, is_row_error},
};

pub(crate) const PREFIX: &str = "~documents/";

#[derive(Serialize, Deserialize)]
struct Record {
    modified: Timestamp,
    content: Content,
}

/// Text stays readable, so that an export can redact it.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Content {
    Text(String),
    Base64(String),
}

pub(crate) fn key(name: &str) -> String {
    format!("{PREFIX}{name}")
}

/// The `record` and `sum` of the row for `write`. `None` if it removes the document.
pub(crate) fn encode(write: &DocumentWrite) -> Option<(Vec<u8>, i64)> {
    let bytes = write.content.as_deref()?;
    let content = match str::from_utf8(bytes) {
        Ok(text) => Content::Text(text.to_owned()),
        Err(_binary) => Content::Base64(STANDARD.encode(bytes)),
    };
    // A number and a string always serialise.
    let json = serde_json::to_vec(&Record { modified: write.at, content }).unwrap_or_default();
    let sum = sum(&[key(&write.name).as_bytes(), &json]);
    Some((json, sum))
}

pub(crate) fn write(conn: &Connection, writes: &[DocumentWrite]) -> rusqlite::Result<()> {
    for write in writes {
        let key = key(&write.name);
        match encode(write) {
            Some((json, sum)) => conn
                .prepare_cached("INSERT OR REPLACE INTO ledger VALUES (?1, ?2, ?3)")?
                .execute(params![key, json, sum])?,
            None => conn.prepare_cached("DELETE FROM ledger WHERE id = ?1")?.execute([key])?,
        };
    }
    Ok(())
}

pub(crate) fn find(conn: &Connection, name: &str) -> rusqlite::Result<Option<Document>> {
    let mut select = conn.prepare_cached("SELECT id, record, sum FROM ledger WHERE id = ?1")?;
    select.query_row([key(name)], read).optional()
}

/// The documents whose names begin with `start`, in order, and the names of the unreadable ones.
pub(crate) fn scan(
    conn: &Connection,
    start: &str,
) -> rusqlite::Result<(Vec<Document>, Vec<String>)> {
    let sql = "SELECT id, record, sum FROM ledger WHERE id >= ?1 AND id < ?2 ORDER BY id";
    let mut select = conn.prepare_cached(sql)?;
    let mut rows = select.query([key(start), format!("{}{}", key(start), char::MAX)])?;
    let (mut documents, mut unreadable) = (Vec::new(), Vec::new());
    while let Some(row) = rows.next()? {
        match read(row) {
            Err(error) if is_row_error(&error) => unreadable.push(name(row)?),
            document => documents.push(document?),
        }
    }
    Ok((documents, unreadable))
}

pub(crate) fn read(row: &Row<'_>) -> rusqlite::Result<Document> {
    let Record { modified, content } = checked_json(row, "id", "record")?;
    let content = match content {
        Content::Text(text) => text.into_bytes(),
        Content::Base64(text) => {
            STANDARD.decode(text).map_err(|error| decode_error(Type::Blob, error))?
        }
    };
    Ok(Document { name: name(row)?, content, modified })
}

fn name(row: &Row<'_>) -> rusqlite::Result<String> {
    let key = String::from_utf8_lossy(row.get_ref("id")?.as_bytes()?);
    Ok(key.strip_prefix(PREFIX).unwrap_or(&key).to_owned())
}

/// The error for a caller that reads or writes a document.
pub(crate) fn failure(error: rusqlite::Error) -> io::Error {
    if is_row_error(&error) {
        let text = "its row is damaged; `levelhead journal verify` says how to recover";
        return io::Error::new(io::ErrorKind::InvalidData, text);
    }
    io::Error::other(error)
}
