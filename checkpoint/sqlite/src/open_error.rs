//! Converts database and schema errors to [`OpenError`].

use std::path::Path;

use checkpoint_journal::store::OpenError;
use rusqlite::ErrorCode;

use super::{
    codec::{is_row_error, why},
    empty_journal::NoJournal,
    schema::SchemaError,
};
use crate::local::paths::StatePaths;

/// Converts a schema error for the file `path`.
pub(crate) fn schema_error(path: &Path, error: SchemaError) -> OpenError {
    let path = path.to_owned();
    match error {
        SchemaError::Newer { found, known } => OpenError::NewerSchema { path, found, known },
        SchemaError::Older { found, known } => OpenError::OlderSchema { path, found, known },
        SchemaError::Empty => {
            NoJournal::Empty.to_error(&StatePaths::new(path.parent().unwrap_or(&path)))
        }
        SchemaError::Foreign(what) => OpenError::Damaged { path, what: what.to_owned() },
        SchemaError::Sql(error) => sql_error(&path, error),
    }
}

/// Converts a database error for the file `path`.
pub(crate) fn sql_error(path: &Path, error: rusqlite::Error) -> OpenError {
    damage(path, &error)
        .unwrap_or_else(|| OpenError::Io { path: path.to_owned(), source: Box::new(error) })
}

/// The error as [`OpenError::Damaged`], if it indicates corruption.
fn damage(path: &Path, error: &rusqlite::Error) -> Option<OpenError> {
    let code = error.sqlite_error_code();
    // The tables are strict and only Levelhead writes them, so a value of the wrong type is damage.
    // So is a statement that fails to compile: the schema differs from the version that it claims.
    let broken = matches!(
        code,
        Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase | ErrorCode::Unknown)
    ) || matches!(
        error,
        rusqlite::Error::SqlInputError { .. } | rusqlite::Error::InvalidColumnName(_)
    ) || is_row_error(error);
    broken.then(|| OpenError::Damaged { path: path.to_owned(), what: why(error) })
}
