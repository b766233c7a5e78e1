//! The records of processes that are kept in a lease. Fields that release 0.1 did not write have
//! defaults.

use std::path::PathBuf;

use executor_os::{identity::Process, sys::signal_from};
use reconciler_model::{
    desired::{HookPoint, JoinMode, NodeSpec, StopSignal, StopTarget},
    effect::ExitStatus,
    id::{Fence, IdempotencyKey, SessionId},
    observed::ProviderMetadata,
    time::Timestamp,
};
use rustix::process::Signal;
use serde::{Deserialize, Serialize};

/// The record of the workload that was started on a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Started {
    pub(crate) process: Process,
    pub(crate) at: Timestamp,
    pub(crate) session: SessionId,
    pub(crate) fence: Fence,
    pub(crate) key: IdempotencyKey,
    /// True if the process is an agent, whose workload leads its own process group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) agent: bool,
    #[serde(default)]
    pub(crate) stop: StopSettings,
    pub(crate) shim: Option<ShimFacts>,
}

/// The record of an exit.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Ended {
    pub(crate) status: ExitStatus,
    /// The process that exited, so that the status is never attributed to another one.
    pub(crate) process: Process,
    /// Whether any of its descendants outlived it, if that is known.
    pub(crate) leftovers: Option<bool>,
}

/// The record of the hook that was started last on a lease.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct HookRecord {
    pub(crate) key: IdempotencyKey,
    pub(crate) point: HookPoint,
    /// `None` until the process is recorded.
    pub(crate) process: Option<Process>,
    /// `None` until the exit is recorded.
    pub(crate) status: Option<ExitStatus>,
}

/// How a workload is stopped. A stop request carries no spec, so this is recorded at the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StopSettings {
    signal: Option<i32>,
    /// True if the signal goes to the main process and not to its process group.
    pub(crate) main_only: bool,
}

/// The fields that the shim adds to the record of a workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShimFacts {
    /// The inodes of the pipes for standard output and standard error.
    pub(crate) pipes: Vec<u64>,
    pub(crate) log_max_bytes: u64,
    /// The parent of the workload's cgroup, if it has one.
    pub(crate) cgroups_in: Option<PathBuf>,
    /// The socket of its shim. Earlier versions had only the shared one, and did not record it.
    pub(crate) socket: Option<PathBuf>,
    /// True if it has a terminal in place of the pipes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) terminal: bool,
}

impl StopSettings {
    /// An agent always gets SIGTERM, and applies the settings to its workload itself.
    pub(crate) fn of(spec: &NodeSpec) -> Self {
        if spec.join == JoinMode::Agent {
            return Self::default();
        }
        let settings = spec.settings();
        Self {
            signal: settings.stop_signal.map(StopSignal::number),
            main_only: settings.stop_target == Some(StopTarget::Main),
        }
    }

    pub(crate) fn signal(self) -> Signal {
        self.signal.and_then(signal_from).unwrap_or(Signal::TERM)
    }
}

impl Started {
    /// The metadata that the driver journals for this workload.
    pub(crate) fn handle(&self) -> ProviderMetadata {
        let mut facts = self.process.facts();
        facts.insert("session".to_owned(), self.session.to_string());
        ProviderMetadata::new(facts)
    }
}
