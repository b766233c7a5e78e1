//! The errors of work on data.

use std::{io, path::PathBuf};

use executor_plugin::{BuildError, permit::Revoked};
use executor_volume::VolumeError;
use reconciler_core::{id::ProviderName, redact::Redacted, run_record::DataFailure};
use tokio::task::JoinError;

use crate::{after::AfterError, before::BeforeError};

#[derive(Debug, thiserror::Error)]
pub enum DataError {
    #[error("the run has no such scheduled backup")]
    Undeclared,
    #[error("only the run's driver can record that")]
    NeedsDriver,
    #[error("the driver has no home directory")]
    NoHome,
    #[error("cannot resolve `to`: {0}")]
    Directory(#[source] io::Error),
    #[error("provider `{provider}`: {source}")]
    Provider { provider: ProviderName, source: BuildError },
    #[error("provider `{0}` is not in the file, or `levelhead up` has not applied it yet")]
    UnknownProvider(ProviderName),
    #[error("{0} has been changed or removed since the restore was requested")]
    ArchiveChanged(String),
    #[error("cannot delete all data: {}", .0.join("; "))]
    SlotData(Vec<String>),
    #[error("provider `{0}` cannot read volumes")]
    Unsupported(ProviderName),
    #[error("{0}")]
    OtherBackend(Redacted),
    #[error("cannot write {}: {source}", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error("`before` {0}")]
    Before(#[from] BeforeError),
    #[error("the copy of a slot is lost, so {0} has only the others; see `levelhead volume list`")]
    LacksSlots(String),
    #[error(
        "{archive} has no files, but {earlier} has; restore that one if the volume has lost them, or \
         else move the archives with files to another folder"
    )]
    Empty { archive: String, earlier: String },
    #[error("`after` {source}; the archive is {archive}")]
    After { archive: String, source: AfterError },
    #[error(
        "the new archive is written, but `keep` cannot inspect {path}: {source}; make that file \
         readable, or delete it"
    )]
    Inspect { path: String, source: VolumeError },
    #[error("cannot delete {path}: {source}")]
    Delete { path: String, source: VolumeError },
    #[error(transparent)]
    Volume(#[from] VolumeError),
    #[error(transparent)]
    Revoked(#[from] Revoked),
    #[error(transparent)]
    Thread(#[from] JoinError),
}

impl DataError {
    pub const fn kind(&self) -> DataFailure {
        match self {
            Self::Undeclared
            | Self::Provider { .. }
            | Self::UnknownProvider(_)
            | Self::Unsupported(_)
            | Self::ArchiveChanged(_)
            | Self::Volume(VolumeError::Invalid(_) | VolumeError::Missing(_)) => {
                DataFailure::Invalid
            }
            Self::Volume(VolumeError::InUse(_) | VolumeError::Changed(_)) => DataFailure::InUse,
            Self::Volume(VolumeError::Busy(_)) => DataFailure::Busy,
            Self::Volume(VolumeError::Incomplete(_)) | Self::SlotData(_) => DataFailure::Incomplete,
            Self::NoHome
            | Self::NeedsDriver
            | Self::Directory(_)
            | Self::OtherBackend(_)
            | Self::Write { .. }
            | Self::Before(_)
            | Self::LacksSlots(_)
            | Self::Empty { .. }
            | Self::After { .. }
            | Self::Inspect { .. }
            | Self::Delete { .. }
            | Self::Volume(_)
            | Self::Revoked(_)
            | Self::Thread(_) => DataFailure::Unavailable,
        }
    }
}
