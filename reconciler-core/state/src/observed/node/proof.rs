//! Says which proof a new node still lacks under this driver.

use crate::{desired::ProbeKind, observed::ClusterState, time::Timestamp};
use reconciler_node::record::node::NodeRecord;

/// The probes that are repeated for as long as a workload runs.
const REPEATED: [ProbeKind; 2] = [ProbeKind::Liveness, ProbeKind::Readiness];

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

#[doc(hidden)]
impl ClusterState {
    /// Notes that the nodes are watched from `now` on, and that nobody is known to have watched them
    /// before. Only a clock that goes back moves that time back.
    pub const fn watch_from(&mut self, now: Timestamp) {
        if now.as_millis() > self.watched_since.as_millis() {
            self.watched_since = now;
        }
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
