//! Converts database and schema errors to [`OpenError`].

use std::path::Path;

use rusqlite::ErrorCode;

use super::{
    codec::{is_row_error, why},
    empty_journal::NoJournal,
    schema::SchemaError,
};
use crate::{local::paths::StatePaths, store::OpenError};

impl OpenError {
    /// True if another program holds the journal's write lock.
    pub fn is_busy(&self) -> bool {
        let Self::Io { source, .. } = self else { return false };
        let code = source.downcast_ref().and_then(rusqlite::Error::sqlite_error_code);
        code == Some(ErrorCode::DatabaseBusy)
    }

    /// Converts a schema error for the file `path`.
    pub(crate) fn schema(path: &Path, error: SchemaError) -> Self {
        let path = path.to_owned();
        match error {
            SchemaError::Newer { found, known } => Self::NewerSchema { path, found, known },
            SchemaError::Older { found, known } => Self::OlderSchema { path, found, known },
            SchemaError::Empty => {
                NoJournal::Empty.to_error(&StatePaths::new(path.parent().unwrap_or(&path)))
            }
            SchemaError::Foreign(what) => Self::Damaged { path, what: what.to_owned() },
            SchemaError::Sql(error) => Self::sql(&path, error),
        }
    }

    /// Converts a database error for the file `path`.
    pub(crate) fn sql(path: &Path, error: rusqlite::Error) -> Self {
        damage(path, &error)
            .unwrap_or_else(|| Self::Io { path: path.to_owned(), source: Box::new(error) })
    }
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
