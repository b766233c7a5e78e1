//! The errors of the process provider, and their conversion to effect failures.

use std::{error::Error, io, path::PathBuf};

use executor_kit::{
    fence_file::{FenceError, StaleFence},
    template::TemplateError,
};
use executor_os::identity::ProcError;
use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass},
    redact::Redacted,
};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Problem {
    #[error(transparent)]
    Fenced(#[from] StaleFence),
    #[error("{path} belongs to {why}, so it was left unchanged")]
    Foreign { path: PathBuf, why: &'static str },
    #[error("{path} is corrupt")]
    Corrupt {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("cannot {action} {path}")]
    Io {
        action: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Template(#[from] TemplateError),
    #[error(transparent)]
    Volume(#[from] executor_volume::VolumeError),
    #[error("{0}")]
    Secrets(String),
    #[error("{0}")]
    Workload(String),
    #[error("the driver is not listening for agents; see its log for the reason")]
    NoAgents,
    #[error("{0} is in use by another program; stop it, or change `boot.ports`")]
    PortInUse(String),
    #[error("there is no lease at {0}")]
    NoLease(PathBuf),
    #[error("process {pid} did not exit after SIGKILL")]
    Unkillable { pid: i32 },
    #[error("levelhead-shim, the parent process of all nodes, was killed or is not responding")]
    ShimLost(#[source] io::Error),
    #[error("internal error in the process provider")]
    Crashed,
}

impl Problem {
    pub(super) fn io(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }

    fn class(&self) -> FailureClass {
        match self {
            Self::Fenced(_) => FailureClass::Fenced,
            Self::Foreign { .. } | Self::Corrupt { .. } | Self::Template(_) | Self::Invalid(_) => {
                FailureClass::Invalid
            }
            Self::Io { source, .. } => class_of(source),
            Self::Volume(error) => executor_volume::error::class_of(error),
            Self::Secrets(_) => FailureClass::Auth,
            Self::Workload(_) => FailureClass::Workload,
            Self::NoAgents | Self::ShimLost(_) => FailureClass::Unavailable,
            Self::PortInUse(_) => FailureClass::Capacity,
            Self::NoLease(_) => FailureClass::NotFound,
            Self::Unkillable { .. } => FailureClass::TimedOut,
            Self::Crashed => FailureClass::Crashed,
        }
    }

    /// The failure of an effect that certainly did not happen.
    pub(super) fn definite(&self) -> EffectFailure {
        self.failure(Certainty::Definite)
    }

    /// The failure of an effect that may have partly happened.
    pub(super) fn ambiguous(&self) -> EffectFailure {
        let refused = matches!(
            self,
            Self::Fenced(_)
                | Self::Foreign { .. }
                | Self::Corrupt { .. }
                | Self::Template(_)
                | Self::Invalid(_)
                | Self::Volume(_)
                | Self::Secrets(_)
                | Self::NoAgents
        );
        self.failure(if refused { Certainty::Definite } else { Certainty::Ambiguous })
    }

    fn failure(&self, certainty: Certainty) -> EffectFailure {
        EffectFailure { certainty, class: self.class(), message: self.message() }
    }

    /// The redacted message and its causes, on one line.
    pub(super) fn message(&self) -> Redacted {
        let mut text = self.to_string();
        let mut cause = self.source();
        while let Some(error) = cause {
            text.push_str(": ");
            text.push_str(&error.to_string());
            cause = error.source();
        }
        Redacted::from(text)
    }
}

impl From<ProcError> for Problem {
    fn from(error: ProcError) -> Self {
        match error {
            ProcError::Io { action, path, source } => Self::Io { action, path, source },
            ProcError::Corrupt(path) => {
                Self::Corrupt { path, source: io::ErrorKind::InvalidData.into() }
            }
            ProcError::Vanished => Self::Workload(error.to_string()),
        }
    }
}

impl From<FenceError> for Problem {
    fn from(error: FenceError) -> Self {
        match error {
            FenceError::Stale(stale) => Self::Fenced(stale),
            FenceError::Corrupt(path) => {
                Self::Corrupt { path, source: io::ErrorKind::InvalidData.into() }
            }
            FenceError::Io { action, path, source } => Self::io(action, path)(source),
        }
    }
}

/// Keeps the error number, which is all that the shim reports.
impl From<Problem> for io::Error {
    fn from(problem: Problem) -> Self {
        if let Problem::Io { source, .. } = problem { source } else { Self::other(problem) }
    }
}

/// Running out of resources is a capacity failure, not a fault of the request.
fn class_of(error: &io::Error) -> FailureClass {
    match error.raw_os_error() {
        Some(
            libc::EAGAIN | libc::EMFILE | libc::ENFILE | libc::ENOMEM | libc::ENOSPC | libc::EDQUOT,
        ) => FailureClass::Capacity,
        Some(_) | None => FailureClass::Unavailable,
    }
}
