//! The manifest that describes a backup.
//!
//! It is an extra table in the backup, so the two cannot be separated and one rename publishes
//! both. Its digest covers the rows, because a file cannot contain its own digest.

use std::collections::BTreeMap;

use reconciler_model::{
    id::{Fence, Generation, RunName, Uuid},
    time::Timestamp,
};
use rusqlite::{Connection, params, types::Type};
use serde::{Deserialize, Serialize};

use super::digest;
use crate::{codec::decode_error, rows::owner, schema, schema::BACKUP_ID};

/// A description of a backup, with the digest that verifies it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The run.
    pub run: Uuid,
    /// The run's name.
    pub name: RunName,
    /// The schema version.
    pub schema: u32,
    /// The fence of the latest owner.
    pub fence: Fence,
    /// The generation of the latest shape, or zero if there is none.
    pub generation: Generation,
    /// When the backup was made.
    pub made_at: Timestamp,
    /// The number of rows in each table.
    pub rows: BTreeMap<String, u64>,
    /// The SHA-256 digest of all rows, in hex.
    pub sha256: String,
}

impl Manifest {
    /// Describes the journal behind `conn`. `None` if it never had an owner. The caller must hold a
    /// transaction.
    pub(crate) fn of(conn: &Connection, made_at: Timestamp) -> rusqlite::Result<Option<Self>> {
        let Some(owner) = owner::find(conn)? else { return Ok(None) };
        let (sha256, counts) = digest::digest(conn)?;
        let generation: i64 =
            conn.query_row("SELECT coalesce(max(generation), 0) FROM shape", [], |row| row.get(0))?;
        Ok(Some(Self {
            run: owner.run,
            name: owner.name,
            schema: schema::stored_version(conn)?,
            fence: owner.fence,
            generation: Generation::new(generation.cast_unsigned()),
            made_at,
            rows: counts.into_iter().map(|(table, n)| (table.to_owned(), n)).collect(),
            sha256,
        }))
    }

    /// Stores the manifest and marks the file as a backup.
    pub(crate) fn write(&self, conn: &Connection) -> rusqlite::Result<()> {
        let json = serde_json::to_string(self)
            .map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
        conn.execute_batch("CREATE TABLE manifest (json TEXT NOT NULL) STRICT")?;
        conn.execute("INSERT INTO manifest VALUES (?1)", params![json])?;
        // Drivers refuse this id, because a backup copied into place by hand would restore an old
        // fence.
        conn.pragma_update(None, "application_id", BACKUP_ID)
    }

    /// Removes the manifest and marks the file as a journal.
    pub(crate) fn remove(conn: &Connection) -> rusqlite::Result<()> {
        conn.execute_batch("DROP TABLE manifest")?;
        conn.pragma_update(None, "application_id", schema::APPLICATION_ID)
    }

    /// Reads a backup's manifest.
    pub(crate) fn read(conn: &Connection) -> rusqlite::Result<Self> {
        let json: String = conn.query_row("SELECT json FROM manifest", [], |row| row.get(0))?;
        serde_json::from_str(&json).map_err(|error| decode_error(Type::Text, error))
    }
}
