//! What a schema that does not fit means to whoever opens the journal; `void` judges one that holds nothing.

use std::path::Path;

use rusqlite::ErrorCode;

use super::{
    codec::{is_of_row, why},
    empty_journal::Void,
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

    /// Names a schema that does not fit.
    pub(crate) fn schema(path: &Path, error: SchemaError) -> Self {
        let path = path.to_owned();
        match error {
            SchemaError::Newer { found, known } => Self::NewerSchema { path, found, known },
            SchemaError::Older { found, known } => Self::OlderSchema { path, found, known },
            SchemaError::Empty => {
                Void::Empty.named(&StatePaths::new(path.parent().unwrap_or(&path)))
            }
            SchemaError::Foreign(what) => Self::Damaged { path, what: what.to_owned() },
            SchemaError::Sql(error) => Self::sql(&path, error),
        }
    }

    /// Names a failure of the database file `path`.
    pub(crate) fn sql(path: &Path, error: rusqlite::Error) -> Self {
        damage(path, &error)
            .unwrap_or_else(|| Self::Io { path: path.to_owned(), source: Box::new(error) })
    }
}

/// The error as damage of the file, if that is what it says.
fn damage(path: &Path, error: &rusqlite::Error) -> Option<OpenError> {
    let code = error.sqlite_error_code();
    // Tables are strict and written by us alone: a misread that is not of a single row is damage as well.
    // A statement of ours that does not compile met another schema than the one that its version names.
    let broken = matches!(
        code,
        Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase | ErrorCode::Unknown)
    ) || matches!(
        error,
        rusqlite::Error::SqlInputError { .. } | rusqlite::Error::InvalidColumnName(_)
    ) || is_of_row(error);
    broken.then(|| OpenError::Damaged { path: path.to_owned(), what: why(error) })
}
