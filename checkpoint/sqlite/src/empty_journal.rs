//! Distinguishes a journal that was never created from one that was lost, using the mark in the
//! run's lock file.

use checkpoint_journal::store::OpenError;

use crate::local::{paths::StatePaths, run_lock::RunLock};

/// The way in which a journal is absent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum NoJournal {
    /// There is no file.
    Gone,
    /// The file has no tables.
    Empty,
}

impl NoJournal {
    /// Succeeds if no journal was ever created here, so that creating one is safe.
    ///
    /// # Errors
    ///
    /// Reports damage if there used to be a journal. Fails if the lock file cannot be read.
    #[doc(hidden)]
    pub fn is_new(self, paths: &StatePaths) -> Result<(), OpenError> {
        match RunLock::was_used(&paths.lock()) {
            Ok(false) => Ok(()),
            Ok(true) => {
                let what = match self {
                    Self::Gone => "it is missing, although this directory had a journal",
                    Self::Empty => "it is empty, although this directory had a journal",
                };
                Err(OpenError::Damaged { path: paths.journal(), what: what.to_owned() })
            }
            Err(error) => Err(OpenError::io(&paths.lock(), error)),
        }
    }

    /// The error for a caller that needs an existing journal.
    pub(crate) fn to_error(self, paths: &StatePaths) -> OpenError {
        let missing = || OpenError::Missing { dir: paths.dir().to_owned() };
        self.is_new(paths).err().unwrap_or_else(missing)
    }
}
