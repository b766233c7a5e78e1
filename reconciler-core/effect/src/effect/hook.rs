//! A request to run a hook, and the hook state that a provider reports in an inspection.

use serde::{Deserialize, Serialize};

use super::{
    command::NodeRequest,
    lease::{Endpoint, LeaseFacts},
    workload::ExitStatus,
};
use crate::{
    desired::{Hook, HookPoint},
    id::{IdempotencyKey, SessionId},
    redact::Redacted,
};

/// One run of a hook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookRun {
    /// When the hook runs.
    pub point: HookPoint,
    /// The session that it belongs to.
    pub session: SessionId,
    /// The command and its time limit.
    pub hook: Hook,
    /// The attempt and its spec.
    pub request: NodeRequest,
    /// The lease that it runs on.
    pub lease: LeaseFacts,
    /// Where the lease is reached, if that is known.
    pub endpoint: Endpoint,
}

/// What an inspection shows of the most recently started hook on a lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HookSight {
    /// The provider does not report hooks, so nothing can be concluded.
    #[default]
    Untold,
    /// No hook was started.
    Nothing,
    /// A hook was started.
    Begun {
        /// The idempotency key of its request.
        key: IdempotencyKey,
        /// Its current state.
        state: HookState,
    },
}

/// The state of a hook that was started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HookState {
    /// It is still running.
    Running,
    /// It has exited. Status 0 is success; an unknown status means that the exit was not observed.
    Ended {
        /// The exit status.
        status: ExitStatus,
        /// The last lines of its output, redacted.
        tail: Redacted,
    },
}
