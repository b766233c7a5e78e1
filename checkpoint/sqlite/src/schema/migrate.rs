//! Migrates a database to the current schema, and refuses one that is foreign, newer or modified.
//!
//! Each applied migration is stored with the digest of its text, and a file whose digests differ
//! from this version's is refused. Readers never migrate.

use rusqlite::{Connection, OptionalExtension, Transaction, params};
use sha2::{Digest, Sha256};

/// The `application_id` of a journal: `LvHd`.
pub(crate) const APPLICATION_ID: i32 = 0x4c76_4864;
/// The `application_id` of a backup: `LvBk`.
pub(crate) const BACKUP_ID: i32 = 0x4c76_426b;

/// Every migration, in order. Never edit a released one, not even its comments: journals store its
/// digest.
const MIGRATIONS: [&str; 10] = [
    include_str!("0001_journal.sql"),
    include_str!("0002_rollout.sql"),
    include_str!("0003_sums.sql"),
    include_str!("0004_ownership.sql"),
    include_str!("0005_recovery.sql"),
    include_str!("0006_failure.sql"),
    include_str!("0007_plain_history.sql"),
    include_str!("0008_terse_records.sql"),
    include_str!("0009_resources.sql"),
    include_str!("0010_env_values.sql"),
];

/// The oldest schema that is usable without migrating: that of release 0.1. It lacks only the
/// `resource` and `ledger` tables.
const OLDEST_READABLE: u32 = 8;

const MIGRATION_TABLE: &str = "CREATE TABLE migration (
    version INTEGER PRIMARY KEY,
    digest TEXT NOT NULL
) STRICT";

/// Why a file's schema cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SchemaError {
    #[error("its schema {found} is newer than {known}, the newest that this version supports")]
    Newer { found: u32, known: u32 },
    #[error("its schema {found} is older than {known}; the next driver to start will migrate it")]
    Older { found: u32, known: u32 },
    #[error("it contains no journal yet")]
    Empty,
    #[error("{0}")]
    Foreign(&'static str),
    #[error(transparent)]
    Sql(#[from] rusqlite::Error),
}

/// The newest schema version.
#[doc(hidden)]
pub fn known() -> u32 {
    u32::try_from(MIGRATIONS.len()).unwrap_or(u32::MAX)
}

/// Checks that the file is a journal with a readable schema. Writes nothing.
pub(crate) fn check(conn: &Connection) -> Result<(), SchemaError> {
    match application(conn)? {
        BACKUP_ID => Err(SchemaError::Foreign(
            "it is a backup, not a journal; use `levelhead journal restore` to restore it",
        )),
        _other => check_as(conn, APPLICATION_ID),
    }
}

/// Checks that the file is a backup with the current schema or an older one. Writes nothing.
pub(crate) fn check_backup(conn: &Connection) -> Result<(), SchemaError> {
    match check_as(conn, BACKUP_ID) {
        Ok(()) | Err(SchemaError::Older { .. }) => Ok(()),
        Err(SchemaError::Empty) => Err(SchemaError::Foreign("it is empty")),
        Err(other) => Err(other),
    }
}

/// The name and SQL of every table and index that `file` should have, given its schema version.
pub(crate) fn objects_expected(
    file: &Connection,
) -> Result<Vec<(String, Option<String>)>, SchemaError> {
    let conn = Connection::open_in_memory()?;
    conn.execute_batch(MIGRATION_TABLE)?;
    for (_, sql) in (1..=stored_version(file)?.max(OLDEST_READABLE)).zip(MIGRATIONS) {
        conn.execute_batch(sql)?;
    }
    Ok(objects(&conn)?)
}

/// The schema version that a file claims to have.
pub(crate) fn stored_version(conn: &Connection) -> rusqlite::Result<u32> {
    conn.pragma_query_value(None, "user_version", |row| row.get(0))
}

/// The name and SQL of every table and index in a file.
pub(crate) fn objects(conn: &Connection) -> rusqlite::Result<Vec<(String, Option<String>)>> {
    let sql = "SELECT name, sql FROM sqlite_schema ORDER BY name";
    conn.prepare(sql)?.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
}

fn check_as(conn: &Connection, application: i32) -> Result<(), SchemaError> {
    let found = version(conn, application)?;
    if found < OLDEST_READABLE {
        return Err(SchemaError::Older { found, known: known() });
    }
    if found > known() { Err(SchemaError::Newer { found, known: known() }) } else { Ok(()) }
}

/// Migrates the file to the current schema, or creates the schema in an empty file.
pub(crate) fn migrate(tx: &Transaction<'_>) -> Result<(), SchemaError> {
    let found = match version(tx, APPLICATION_ID) {
        Ok(found) if found > known() => {
            return Err(SchemaError::Newer { found, known: known() });
        }
        Ok(found) => found,
        Err(SchemaError::Empty) => 0,
        Err(other) => return Err(other),
    };
    if found == known() {
        return Ok(());
    }
    if found == 0 {
        tx.pragma_update(None, "application_id", APPLICATION_ID)?;
        tx.execute_batch(MIGRATION_TABLE)?;
    }
    for (version, sql) in (1_u32..).zip(MIGRATIONS) {
        if version > found {
            tx.execute_batch(sql)?;
            tx.execute("INSERT INTO migration VALUES (?1, ?2)", params![version, digest(sql)])?;
        }
    }
    tx.pragma_update(None, "user_version", known())?;
    Ok(())
}

fn application(conn: &Connection) -> rusqlite::Result<i32> {
    conn.pragma_query_value(None, "application_id", |row| row.get(0))
}

/// The file's schema version, after checking its migration digests.
fn version(conn: &Connection, expected: i32) -> Result<u32, SchemaError> {
    let application = application(conn)?;
    let tables: i64 = conn.query_row("SELECT count(*) FROM sqlite_schema", [], |row| row.get(0))?;
    if tables == 0 && application == 0 {
        return Err(SchemaError::Empty);
    }
    if application != expected {
        let what = match expected {
            BACKUP_ID => "it is a database, but not a backup of a journal",
            _journal => "it is a database, but not a journal of levelhead",
        };
        return Err(SchemaError::Foreign(what));
    }
    let version = stored_version(conn)?;
    if version > known() {
        return Ok(version);
    }
    let rows: i64 = conn.query_row("SELECT count(*) FROM migration", [], |row| row.get(0))?;
    if version == 0 || rows != i64::from(version) {
        return Err(SchemaError::Foreign("its schema version and its migrations disagree"));
    }
    for (number, sql) in (1..=version).zip(MIGRATIONS) {
        let stored: Option<String> = conn
            .query_row("SELECT digest FROM migration WHERE version = ?1", [number], |row| {
                row.get(0)
            })
            .optional()?;
        if stored != Some(digest(sql)) {
            return Err(SchemaError::Foreign("its migrations differ from this version's"));
        }
    }
    Ok(version)
}

fn digest(sql: &str) -> String {
    hex::encode(Sha256::digest(sql.as_bytes()))
}
