//! A journal that holds nothing: one that was never made, or one that was lost. The mark in the run's lock parts them,
//! and whoever meets nothing, a driver or one who only looks, is told the same (C15).

use crate::{
    local::{paths::StatePaths, run_lock::RunLock},
    store::OpenError,
};

/// In what way a journal holds nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Void {
    /// There is no file.
    Gone,
    /// The file has no table.
    Empty,
}

impl Void {
    /// Passes if none was ever made here, so that a first one may be.
    ///
    /// # Errors
    /// A journal that was kept here and holds nothing any more is damaged; fails if the lock cannot be read.
    pub(crate) fn is_new(self, paths: &StatePaths) -> Result<(), OpenError> {
        match RunLock::was_used(&paths.lock()) {
            Ok(false) => Ok(()),
            Ok(true) => {
                let what = match self {
                    Self::Gone => "it is gone, although a journal was kept here",
                    Self::Empty => "it is empty, although a journal was kept here",
                };
                Err(OpenError::Damaged { path: paths.journal(), what: what.to_owned() })
            }
            Err(error) => Err(OpenError::io(&paths.lock(), error)),
        }
    }

    /// What it is called by who needs one.
    pub(crate) fn named(self, paths: &StatePaths) -> OpenError {
        let missing = || OpenError::Missing { dir: paths.dir().to_owned() };
        self.is_new(paths).err().unwrap_or_else(missing)
    }
}
