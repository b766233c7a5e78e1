//! Opens a backup and verifies it against its manifest.

use std::path::Path;

use checkpoint_journal::store::OpenError;
use rusqlite::Connection;

use super::{digest, manifest::Manifest};
use crate::{
    local::permissions::check_own,
    open_error::{schema_error, sql_error},
    open_read_only::open_file,
    schema,
};

/// Opens the backup at `file`.
///
/// # Errors
///
/// Refuses a file that is not a backup, was modified, or has a newer schema.
pub(crate) fn open(file: &Path) -> Result<(Connection, Manifest), OpenError> {
    check_own(file, false)?;
    if !file.exists() {
        return Err(OpenError::io(file, std::io::ErrorKind::NotFound.into()));
    }
    let mut conn = open_file(file)?;
    schema::check_backup(&conn).map_err(|error| schema_error(file, error))?;
    let mut read = || {
        let tx = conn.transaction()?;
        let manifest = Manifest::read(&tx)?;
        matches_digest(&tx, &manifest).map(|is_intact| (manifest, is_intact))
    };
    let (manifest, is_intact) = read().map_err(|error| sql_error(file, error))?;
    if is_intact {
        return Ok((conn, manifest));
    }
    let what = "its rows do not match the digest in its manifest".to_owned();
    Err(OpenError::Damaged { path: file.to_owned(), what })
}

/// True if the digest of the rows equals the one in `manifest`.
fn matches_digest(conn: &Connection, manifest: &Manifest) -> rusqlite::Result<bool> {
    digest::digest(conn).map(|(digest, _counts)| digest == manifest.sha256)
}
