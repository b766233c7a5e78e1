//! Reads and updates the journal file of a state directory as a whole.

use std::{
    fs::{self, OpenOptions},
    os::unix::fs::OpenOptionsExt as _,
};

use checkpoint_journal::{model::owner::OwnerRecord, store::OpenError};
use reconciler_model::id::Fence;
use rusqlite::{Connection, TransactionBehavior, config::DbConfig};

use super::rows;
use crate::{
    local::{make_dir, paths::StatePaths},
    open::{open_existing, open_replica},
    open_error::{schema_error, sql_error},
    open_read_only::open_reading,
    position,
    position::Position,
    rows::owner,
    schema,
    schema::SchemaError,
};

/// The journal that a state directory holds.
#[derive(Debug)]
#[doc(hidden)]
pub enum Local {
    /// None, or one that no driver has written.
    Absent,
    /// A journal of its own.
    Primary,
    /// A copy of the journal under this prefix.
    Copy(String, Position),
}

/// Finds out which kind of journal `paths` holds.
#[doc(hidden)]
pub fn inspect(paths: &StatePaths) -> Result<Local, OpenError> {
    let Some(path) = paths.current_journal() else { return Ok(Local::Absent) };
    let mut conn = open_reading(paths)?;
    let sql = |error| sql_error(&path, error);
    // A move in another process may drop a table between two reads.
    let conn = conn.transaction().map_err(sql)?;
    match schema::check(&conn) {
        Err(SchemaError::Empty) => return Ok(Local::Absent),
        Ok(()) | Err(SchemaError::Older { .. }) => {}
        Err(error) => return Err(schema_error(&path, error)),
    }
    let found = position::find(&conn).map_err(sql)?;
    Ok(found.map_or(Local::Primary, |(prefix, at)| Local::Copy(prefix, at)))
}

/// The rows that bring a copy up to date.
#[doc(hidden)]
pub struct Update {
    /// The position of the copy that it applies to.
    pub from: Option<Position>,
    /// True if the first of `rows` is a snapshot.
    pub replaces: bool,
    pub rows: Vec<Vec<u8>>,
    pub to: Position,
}

/// Applies `update` in one transaction. Returns false if another process changed the copy first.
#[doc(hidden)]
pub fn update(paths: &StatePaths, prefix: &str, update: &Update) -> Result<bool, OpenError> {
    make_dir(paths.dir())?;
    let path = paths.journal();
    let sql = |error| sql_error(&path, error);
    let mut conn = open_replica(paths)?;
    if let Some(from) = update.from.as_ref().filter(|from| from.epoch != update.to.epoch) {
        set_aside(&conn, paths, from)?;
    }
    let tx = conn.transaction_with_behavior(TransactionBehavior::Immediate).map_err(sql)?;
    let is_new = matches!(schema::check(&tx), Err(SchemaError::Empty));
    let found = position::find(&tx).map_err(sql)?.map(|(_, at)| at);
    if found != update.from || (found.is_none() && !is_new) {
        return Ok(false);
    }
    schema::migrate(&tx).map_err(|error| schema_error(&path, error))?;
    let write = || {
        if update.replaces {
            rows::clear(&tx)?;
            position::mark(&tx, prefix, &update.to)?;
        }
        update.rows.iter().try_for_each(|bytes| rows::apply(&tx, bytes))?;
        position::advance(&tx, &update.to)?;
        tx.commit()
    };
    write().map_err(sql)?;
    // Nothing else checkpoints the copy of a standby.
    conn.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, false).map_err(sql)?;
    Ok(true)
}

/// Keeps the content of an earlier epoch in the quarantine, since it may have changes that the new
/// one lacks.
fn set_aside(conn: &Connection, paths: &StatePaths, at: &Position) -> Result<(), OpenError> {
    make_dir(&paths.quarantine())?;
    let path = paths.quarantine().join(format!("copy-{}-{}.db", at.epoch, at.seq));
    let temp = path.with_extension(format!("{}.tmp", std::process::id()));
    let failed = |error| OpenError::io(&path, error);
    OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&temp)
        .map_err(failed)?;
    conn.backup(rusqlite::MAIN_DB, &temp, None::<fn(rusqlite::backup::Progress)>)
        .map_err(|error| sql_error(&path, error))?;
    fs::rename(&temp, &path).map_err(failed)
}

/// The position and all rows of a copy, from one snapshot.
#[doc(hidden)]
pub fn snapshot(paths: &StatePaths) -> Result<(Position, Vec<u8>), OpenError> {
    let mut conn = open_reading(paths)?;
    let mut read = || {
        let tx = conn.transaction()?;
        Ok((position::read(&tx)?, rows::all(&tx)?))
    };
    read().map_err(|error| sql_error(&paths.journal(), error))
}

/// The owner and all rows of any journal, with a fence of at least `lowest`. The file is migrated,
/// and otherwise unchanged.
#[doc(hidden)]
pub fn export(
    paths: &StatePaths,
    lowest: Fence,
) -> Result<(Option<OwnerRecord>, Vec<u8>), OpenError> {
    let (path, mut conn) = (paths.journal(), open_existing(paths)?);
    let sql = |error| sql_error(&path, error);
    let tx = conn.transaction_with_behavior(TransactionBehavior::Immediate).map_err(sql)?;
    schema::migrate(&tx).map_err(|error| schema_error(&path, error))?;
    tx.commit().map_err(sql)?;
    let mut read = || {
        // Dropping the transaction undoes the change of the fence.
        let tx = conn.transaction()?;
        let owner = owner::find(&tx)?;
        if let Some(owner) = owner.clone().filter(|owner| owner.fence < lowest) {
            owner::write(&tx, &OwnerRecord { fence: lowest, ..owner })?;
        }
        Ok((owner, rows::all(&tx)?))
    };
    read().map_err(sql)
}

/// The rows of a journal that no driver has written.
#[doc(hidden)]
pub fn empty() -> Vec<u8> {
    rows::Changes::new().into_bytes()
}

/// The fence in the journal, or the lowest one if it cannot be read.
#[doc(hidden)]
pub fn fence(paths: &StatePaths) -> Fence {
    let owner = open_reading(paths).ok().and_then(|conn| owner::find(&conn).ok()?);
    owner.map(|owner| owner.fence).unwrap_or_default()
}

/// Durably makes the journal a copy of `of`, or with `None` a journal of its own.
#[doc(hidden)]
pub fn convert(paths: &StatePaths, of: Option<(&str, &Position)>) -> Result<(), OpenError> {
    let mut conn = open_existing(paths)?;
    let mut write = || {
        let tx = conn.transaction_with_behavior(TransactionBehavior::Immediate)?;
        match of {
            Some((prefix, at)) => position::mark(&tx, prefix, at)?,
            None => position::unmark(&tx)?,
        }
        tx.commit()
    };
    write().map_err(|error| sql_error(&paths.journal(), error))
}
