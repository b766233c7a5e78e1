//! What a schema that does not fit means to whoever opens the journal; `void` judges one that holds nothing.

use std::path::Path;

use super::{empty_journal::Void, schema::SchemaError};
use crate::{local::paths::StatePaths, store::error::OpenError};

impl OpenError {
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
}
