//! The errors of operations on volumes.

use std::{io, path::Path};

use reconciler_model::effect::FailureClass;

pub use executor_util::atomic_file::if_found;

/// The reason why an operation on a volume failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum VolumeError {
    /// The request or its archive is invalid. Nothing was changed.
    #[error("{0}")]
    Invalid(String),
    /// The volume has users that prevent the operation. Nothing was changed.
    #[error("{0}")]
    InUse(String),
    /// Another command is working on the volume. Nothing was changed.
    #[error("{0}")]
    Busy(String),
    /// The volume does not exist. Nothing was changed.
    #[error("{0}")]
    Missing(String),
    /// The volume's content is partial, so no node starts on it.
    #[error("{0}")]
    Incomplete(String),
    /// The volume's file system has less than `min_free`.
    #[error("{0}")]
    NoSpace(String),
    /// The volume was written to while it was copied. No archive was made.
    #[error("{0}")]
    Changed(String),
    /// A file system or the backend failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Adds the failed action and its path to an error.
pub fn cannot<'a>(action: &'a str, path: &'a Path) -> impl Fn(io::Error) -> io::Error + 'a {
    move |error| {
        io::Error::new(error.kind(), format!("cannot {action} {}: {error}", path.display()))
    }
}

/// The class of a failure. Only a wrong declaration needs a person; the others are retried.
pub const fn class_of(error: &VolumeError) -> FailureClass {
    match error {
        VolumeError::Invalid(_) => FailureClass::Invalid,
        VolumeError::NoSpace(_) => FailureClass::Capacity,
        VolumeError::InUse(_)
        | VolumeError::Busy(_)
        | VolumeError::Missing(_)
        | VolumeError::Incomplete(_)
        | VolumeError::Changed(_)
        | VolumeError::Io(_) => FailureClass::Unavailable,
    }
}
