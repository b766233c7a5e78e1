//! The proof that a new node works, which an older node's removal waits for.
//!
//! A verdict is not enough. It survives a driver, and stays `Passing` until several probes in a row
//! have failed. So a node is proven only by checks from after the end of its observation time: each
//! of its liveness and readiness probes, or an inspection if it has neither.

use crate::{
    desired::ProbeKind,
    record::{health::ProbeAnswer, node::NodeRecord},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

/// The times of the first checks after a node's observation. Later results are not recorded here,
/// because a failure shows in the probe's status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[doc(hidden)]
pub struct Checks {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub liveness: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readiness: Option<Timestamp>,
    /// When an inspection showed the workload running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running: Option<Timestamp>,
    /// When to inspect again, if the last inspection was inconclusive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inspect_at: Option<Timestamp>,
    /// True if the provider did not report on the workload even as it joined. Such a provider can show
    /// only that the lease exists.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub hides_workload: bool,
}

impl NodeRecord {
    /// When the probe of `kind` is last known to have run.
    #[doc(hidden)]
    pub fn probed_at(&self, kind: ProbeKind) -> Option<Timestamp> {
        let recorded = self.checks.as_deref().and_then(|checks| match kind {
            ProbeKind::Liveness => checks.liveness,
            ProbeKind::Readiness => checks.readiness,
            ProbeKind::Startup => None,
        });

        // A verdict changes at the time of a result.
        recorded.max(self.probe_status(kind).map(|status| status.since))
    }

    /// When the workload is last known to have been seen running.
    #[doc(hidden)]
    pub fn seen_running_at(&self) -> Option<Timestamp> {
        let recorded = self.checks.as_deref().and_then(|checks| checks.running);

        // The step that makes a node ready is verified by an inspection.
        recorded.max(self.ready_since())
    }

    /// When to repeat an inconclusive inspection.
    #[doc(hidden)]
    pub fn inspect_at(&self) -> Option<Timestamp> {
        self.checks.as_deref()?.inspect_at
    }

    #[doc(hidden)]
    pub fn has_just_passed(&self, kind: ProbeKind) -> bool {
        self.probe_status(kind).is_some_and(|status| status.knows(&ProbeAnswer::Passed))
    }
}
