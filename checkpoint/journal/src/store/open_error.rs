//! Errors of opening or reading a journal.

use std::{
    error::Error,
    io,
    path::{Path, PathBuf},
};

use reconciler_model::id::Uuid;

use crate::model::{operation_lease::LeaseRow, owner::OwnerRecord};

/// Why a journal could not be opened or read.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// There is no journal yet.
    #[error("there is no journal in {}", dir.display())]
    Missing {
        /// The state directory.
        dir: PathBuf,
    },
    /// Another driver owns the run.
    #[error("{} is in use by another driver{}", dir.display(), held_by(owner.as_deref()))]
    Held {
        /// The state directory.
        dir: PathBuf,
        /// The owner. `None` if it has not recorded itself in the journal yet.
        owner: Option<Box<OwnerRecord>>,
    },
    /// A controller on another machine holds an unexpired lease on an open operation.
    #[error(
        "operation {} in {} is held by {} until its lease expires",
        .lease.operation, dir.display(), .lease.lease.owner
    )]
    Leased {
        /// The state directory.
        dir: PathBuf,
        /// The lease.
        lease: Box<LeaseRow>,
    },
    /// The journal belongs to another run.
    #[error("{} belongs to run {found}, not {expected}", dir.display())]
    OtherRun {
        /// The state directory.
        dir: PathBuf,
        /// The requested run.
        expected: Uuid,
        /// The run in the journal.
        found: Uuid,
    },
    /// A newer version of Levelhead wrote the journal.
    #[error(
        "{} has schema {found}, but this version of levelhead supports only up to {known}",
        path.display()
    )]
    NewerSchema {
        /// The file.
        path: PathBuf,
        /// The file's schema version.
        found: u32,
        /// The newest supported schema version.
        known: u32,
    },
    /// An older version wrote the journal, and readers do not migrate it.
    #[error(
        "{} has schema {found}; the next driver to start will migrate it to {known}",
        path.display()
    )]
    OlderSchema {
        /// The file.
        path: PathBuf,
        /// The file's schema version.
        found: u32,
        /// The current schema version.
        known: u32,
    },
    /// The file is corrupt or is not a journal. It is left untouched.
    #[error("{} is damaged: {what}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// A description of the damage.
        what: String,
    },
    /// The path is a link, has the wrong file type, or belongs to another user.
    #[error("refusing to use {}: {why}", path.display())]
    Unsafe {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: &'static str,
    },
    /// The path's mode denies its owner access that Levelhead needs.
    #[error("{} has mode {found:04o}, which denies its owner access", path.display())]
    Narrow {
        /// The file or directory.
        path: PathBuf,
        /// The current mode.
        found: u32,
        /// The required mode.
        wanted: u32,
    },
    /// Reading or writing failed.
    #[error("cannot access {}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        #[source]
        source: Box<dyn Error + Send + Sync>,
    },
}

fn held_by(owner: Option<&OwnerRecord>) -> String {
    owner.map_or_else(String::new, |owner| format!(" (pid {} on {})", owner.pid, owner.host))
}

impl OpenError {
    /// True if another program holds the journal's write lock.
    pub fn is_busy(&self) -> bool {
        let Self::Io { source, .. } = self else { return false };
        let code = source.downcast_ref().and_then(rusqlite::Error::sqlite_error_code);
        code == Some(rusqlite::ErrorCode::DatabaseBusy)
    }

    #[doc(hidden)]
    pub fn io(path: &Path, source: io::Error) -> Self {
        Self::Io { path: path.to_owned(), source: Box::new(source) }
    }
}
