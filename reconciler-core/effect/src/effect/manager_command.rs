//! The kinds of the six commands, without their arguments.

use serde::{Deserialize, Serialize};

use crate::{desired::Policy, limits, time::Millis};

/// The kind of a command, without its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum CommandKind {
    /// `CreateLease`.
    CreateLease,
    /// `LookupEndpoint`.
    LookupEndpoint,
    /// `StartBootstrap`.
    StartBootstrap,
    /// `BootstrapConvergenceObserved`.
    BootstrapConvergenceObserved,
    /// `CancelBootstrap`.
    CancelBootstrap,
    /// `DestroyLease`.
    DestroyLease,
}

impl CommandKind {
    /// Every kind.
    pub const ALL: [Self; 6] = [
        Self::CreateLease,
        Self::LookupEndpoint,
        Self::StartBootstrap,
        Self::BootstrapConvergenceObserved,
        Self::CancelBootstrap,
        Self::DestroyLease,
    ];

    /// Parses the name from [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.as_str() == name)
    }

    /// The stable name of the command.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::CreateLease => "CreateLease",
            Self::LookupEndpoint => "LookupEndpoint",
            Self::StartBootstrap => "StartBootstrap",
            Self::BootstrapConvergenceObserved => "BootstrapConvergenceObserved",
            Self::CancelBootstrap => "CancelBootstrap",
            Self::DestroyLease => "DestroyLease",
        }
    }

    /// The command's time limit under `policy`.
    pub const fn timeout(self, policy: &Policy) -> Millis {
        let timeouts = &policy.timeouts;
        match self {
            Self::CreateLease => timeouts.create,
            Self::StartBootstrap => timeouts.bootstrap,
            Self::CancelBootstrap => timeouts.cancel,
            Self::DestroyLease => timeouts.destroy,
            Self::LookupEndpoint | Self::BootstrapConvergenceObserved => limits::EFFECT_TIMEOUT,
        }
    }
}
