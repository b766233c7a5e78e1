//! The state and exit status of a workload.

use serde::{Deserialize, Serialize};

use super::lease::ProviderMetadata;
use crate::redact::Redacted;

/// How a workload exited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ExitStatus {
    /// It exited with this code.
    Code(i32),
    /// It was killed by this signal.
    Signal(i32),
    /// It is gone, and its exit was not observed.
    Unknown,
}

/// The state of a workload, as its provider reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WorkloadState {
    /// No workload was started.
    Absent,
    /// The workload is running.
    Running {
        /// The provider's metadata for the workload.
        workload: ProviderMetadata,
    },
    /// The workload has exited.
    Exited {
        /// The exit status.
        status: ExitStatus,
        /// The last lines of its output.
        tail: Redacted,
    },
    /// The provider cannot tell.
    Unknown,
}
