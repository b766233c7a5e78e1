//! Records the checks that prove a new node.

use super::Verdict;
use crate::{
    desired::ProbeKind,
    effect::{Inspection, WorkloadState},
    id::{AttemptId, LogicalNodeId},
    limits,
    observed::{ClusterState, MissingProof, NodeRecord},
    time::Timestamp,
};

impl ClusterState {
    /// Records that the probe of `kind` has run, if that is its first result after the observation.
    pub(super) fn record_probe(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        kind: ProbeKind,
        now: Timestamp,
    ) -> Verdict {
        let Some(node) = self.observed_successor(slot, attempt, now) else {
            return Verdict::Unchanged;
        };
        if node.probed_at(kind) >= self.observation_end(node) {
            return Verdict::Unchanged;
        }

        self.with(slot, attempt, now, |f| {
            match kind {
                ProbeKind::Liveness => f.record.checks.get_or_insert_default().liveness = Some(now),
                ProbeKind::Readiness => {
                    f.record.checks.get_or_insert_default().readiness = Some(now);
                }
                ProbeKind::Startup => return Verdict::Unchanged,
            }
            Verdict::Applied
        })
    }

    /// True if `inspection` shows the workload of `attempt` running, as far as its provider can tell.
    pub(super) fn shows_running(
        &self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        inspection: &Inspection,
    ) -> bool {
        let Inspection::Present { workload, .. } = inspection else { return false };
        match workload {
            WorkloadState::Running { .. } => true,
            WorkloadState::Absent | WorkloadState::Exited { .. } => false,
            WorkloadState::Unknown => {
                let node = self.record(slot).and_then(|record| record.of_attempt(attempt));
                node.and_then(|node| node.checks.as_deref())
                    .is_some_and(|checks| checks.hides_workload)
            }
        }
    }

    /// Records an inspection, if the node's proof waits for one.
    pub(super) fn record_inspection(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        runs: bool,
        now: Timestamp,
    ) -> Verdict {
        let node = self.observed_successor(slot, attempt, now);
        if node.and_then(|node| self.missing_proof(node)) != Some(MissingProof::Inspection) {
            return Verdict::Unchanged;
        }

        self.with(slot, attempt, now, |f| {
            let checks = f.record.checks.get_or_insert_default();
            if runs {
                checks.running = Some(now);
                checks.inspect_at = None;
            } else {
                checks.inspect_at = Some(now.after(limits::ENDPOINT_PROBE));
            }
            Verdict::Applied
        })
    }

    /// The attempt, if it is ready, its observation is over, and it may be taking another's place.
    fn observed_successor(
        &self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        now: Timestamp,
    ) -> Option<&NodeRecord> {
        let node = self.record(slot)?.of_attempt(attempt)?;
        let is_successor = attempt.ordinal.get() > 1 || self.rollout(&slot.group).is_some();
        let is_observed = node.is_ready() && self.observation_end(node)? <= now;
        (is_successor && is_observed).then_some(node)
    }
}
