//! The input of a command probe.

use std::time::Duration;

use reconciler_model::{
    desired::ProbeKind,
    effect::NodeRequest,
    observed::{LeaseFacts, ProviderMetadata},
};
use serde::{Deserialize, Serialize};

/// An entry of a lease whose endpoint is valid only inside its backend. Probes and proxies then ask
/// the provider for the address of every port.
pub const INDIRECT_PORTS: &str = "indirect-ports";

/// A mark on the workload of a readiness probe with [`INDIRECT_PORTS`]: a pass would make the node
/// ready, or clear its recent failures.
#[doc(hidden)]
pub const BECOMING_READY: &str = "becoming-ready";

/// Likewise: the node's own probe has just failed, or could not be run.
#[doc(hidden)]
pub const NOT_PASSED: &str = "not-passed";

/// A probe command to run on a node's machine. It must be safe to repeat.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ProbeCall {
    /// The attempt and its spec.
    pub request: NodeRequest,
    /// The lease of the attempt.
    pub lease: LeaseFacts,
    /// The workload to probe.
    pub workload: ProviderMetadata,
    /// The kind of probe. At most one command of each kind runs at a time.
    pub kind: ProbeKind,
    /// The program and its arguments, with placeholders still to be filled. No shell is involved.
    pub argv: Vec<String>,
    /// The time after which the command is killed and the probe fails.
    pub timeout: Duration,
}
