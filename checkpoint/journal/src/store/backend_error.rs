//! One error type for every backend.

use std::{error::Error, fmt};

use super::{error::StoreError, open_error::OpenError};

type Cause = dyn Error + Send + Sync;

/// The classes of [`BackendError`], which are the same for every backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BackendErrorKind {
    /// The run has no journal yet.
    Missing,
    /// Another driver leads the run.
    Held,
    /// The journal belongs to another run.
    OtherRun,
    /// One commit broke a rule. The store accepts later ones.
    Refused,
    /// This driver no longer leads, and must stop.
    Fenced,
    /// There is no space left.
    Full,
    /// The backend cannot be reached or is busy. The same call may succeed later.
    Unavailable,
    /// The stored data is corrupt.
    Damaged,
    /// Any other failure.
    Other,
}

/// A failure to open, read or write a journal. It displays as the backend's own error.
///
/// [`OpenError`] and [`StoreError`] convert to it, so a caller needs no type of a database library.
#[derive(Debug)]
#[non_exhaustive]
pub struct BackendError {
    kind: BackendErrorKind,
    cause: Box<Cause>,
}

impl BackendError {
    /// Classifies a backend's own error, or a message.
    pub fn new(kind: BackendErrorKind, cause: impl Into<Box<Cause>>) -> Self {
        Self { kind, cause: cause.into() }
    }

    /// The class of the failure.
    pub const fn kind(&self) -> BackendErrorKind {
        self.kind
    }

    /// The backend's own error, which can be downcast for details.
    pub fn into_inner(self) -> Box<Cause> {
        self.cause
    }
}

impl fmt::Display for BackendError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cause.fmt(f)
    }
}

impl Error for BackendError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.cause.source()
    }
}

impl From<OpenError> for BackendError {
    fn from(error: OpenError) -> Self {
        let kind = match error {
            OpenError::Missing { .. } => BackendErrorKind::Missing,
            OpenError::Held { .. } | OpenError::Leased { .. } => BackendErrorKind::Held,
            OpenError::OtherRun { .. } => BackendErrorKind::OtherRun,
            OpenError::Damaged { .. } => BackendErrorKind::Damaged,
            OpenError::Io { .. } if error.is_busy() => BackendErrorKind::Unavailable,
            OpenError::NewerSchema { .. }
            | OpenError::OlderSchema { .. }
            | OpenError::Unsafe { .. }
            | OpenError::Narrow { .. }
            | OpenError::Io { .. } => BackendErrorKind::Other,
        };
        Self::new(kind, error)
    }
}

impl From<StoreError> for BackendError {
    fn from(error: StoreError) -> Self {
        let kind = if error.is_refusal() {
            BackendErrorKind::Refused
        } else if matches!(error, StoreError::Fenced { .. }) {
            BackendErrorKind::Fenced
        } else if matches!(error, StoreError::Full(_)) {
            BackendErrorKind::Full
        } else {
            BackendErrorKind::Other
        };
        Self::new(kind, error)
    }
}
