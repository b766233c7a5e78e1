//! The proof that a new node works, which an older node's removal waits for.
//!
//! A verdict is not enough. It survives a driver, and stays `Passing` until several probes in a row
//! have failed. So a node is proven only by checks from after the end of its observation time: each
//! of its liveness and readiness probes, or an inspection if it has neither.

use serde::{Deserialize, Serialize};

use super::{health::ProbeAnswer, record::NodeRecord};
use crate::{desired::ProbeKind, observed::ClusterState, time::Timestamp};

/// The probes that are repeated for as long as a workload runs.
const REPEATED: [ProbeKind; 2] = [ProbeKind::Liveness, ProbeKind::Readiness];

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

/// The next thing that a ready node needs in order to be proven.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum MissingProof {
    /// The probe passed the last time, but has not run since the observation ended.
    Probe(ProbeKind),
    /// The probe did not pass the last time. It keeps its interval, so that a few failures in quick
    /// succession cannot reach its threshold.
    Pass(ProbeKind),
    /// The node has no probe, and was not seen running since the observation ended.
    Inspection,
}

impl NodeRecord {
    /// When the probe of `kind` is last known to have run.
    pub(crate) fn probed_at(&self, kind: ProbeKind) -> Option<Timestamp> {
        let recorded = self.checks.as_deref().and_then(|checks| match kind {
            ProbeKind::Liveness => checks.liveness,
            ProbeKind::Readiness => checks.readiness,
            ProbeKind::Startup => None,
        });

        // A verdict changes at the time of a result.
        recorded.max(self.probe_status(kind).map(|status| status.since))
    }

    /// When the workload is last known to have been seen running.
    fn seen_running_at(&self) -> Option<Timestamp> {
        let recorded = self.checks.as_deref().and_then(|checks| checks.running);

        // The step that makes a node ready is verified by an inspection.
        recorded.max(self.ready_since())
    }

    /// When to repeat an inconclusive inspection.
    #[doc(hidden)]
    pub fn inspect_at(&self) -> Option<Timestamp> {
        self.checks.as_deref()?.inspect_at
    }

    fn has_just_passed(&self, kind: ProbeKind) -> bool {
        self.probe_status(kind).is_some_and(|status| status.knows(&ProbeAnswer::Passed))
    }
}

#[doc(hidden)]
impl ClusterState {
    /// Notes that the nodes are watched from `now` on, and that nobody is known to have watched them
    /// before.
    pub const fn watch_from(&mut self, now: Timestamp) {
        self.watched_since = now;
    }

    /// Since when this driver has watched the nodes.
    #[inline]
    pub const fn watched_since(&self) -> Timestamp {
        self.watched_since
    }

    /// When the observation of a node that has joined ends. It starts over under a new driver, which
    /// cannot know how much of it the previous one saw.
    pub fn observation_end(&self, node: &NodeRecord) -> Option<Timestamp> {
        let start = node.ready_since()?.max(self.watched_since);
        Some(start.after(node.policy.update.observation))
    }

    /// The check that a ready node still needs, or `None` if it is proven.
    pub fn missing_proof(&self, node: &NodeRecord) -> Option<MissingProof> {
        // A plan assumes that checks pass, and a completed workload has proven all that it can.
        if self.is_dry_run() || node.is_completed() {
            return None;
        }
        let end = self.observation_end(node)?;

        let mut has_probe = false;
        for kind in REPEATED.into_iter().filter(|kind| node.has_probe(*kind)) {
            if !node.has_just_passed(kind) {
                return Some(MissingProof::Pass(kind));
            }
            if node.probed_at(kind) < Some(end) {
                return Some(MissingProof::Probe(kind));
            }
            has_probe = true;
        }

        let is_proven = has_probe || node.seen_running_at() >= Some(end);
        (!is_proven).then_some(MissingProof::Inspection)
    }
}
