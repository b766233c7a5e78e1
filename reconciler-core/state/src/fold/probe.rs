//! Acts on the failures of probes that a pass has confirmed.

use crate::{
    desired::ProbeKind,
    fold::{
        Verdict,
        failure::circuit_breaker::{Signals, attempts_where},
    },
    id::{GroupId, LogicalNodeId},
    observed::{AttemptSide, ClusterState, NodeRecord},
    time::Timestamp,
};
use alloc::format;
use reconciler_node::fold::probe::{confirm_failure, end, is_confirmed, is_spent};

impl ClusterState {
    /// Ends an attempt whose probe fails, or holds the group if too many fail at once.
    pub(super) fn give_up(
        &mut self,
        slot: &LogicalNodeId,
        side: AttemptSide,
        kind: ProbeKind,
        now: Timestamp,
    ) -> Verdict {
        let record = self.record(slot).and_then(|record| record.side(side));
        let Some(record) = record.filter(|record| record.gives_up() == Some(kind)) else {
            return Verdict::Illegal;
        };
        let counts = kind == ProbeKind::Liveness && !self.fails_its_update(record);
        if counts && !is_spent(record, now) && !is_confirmed(record, now) {
            let known = self.group(&slot.group).map_or(0, |group| group.len());
            let known = u32::try_from(known).unwrap_or(u32::MAX);
            let signals = Signals { count: 1, known, limit: record.policy.mass_max(known) };
            let source = format!("the liveness probe of {slot}");
            if !self.accept_signals(&slot.group, &signals, &source, now) {
                return Verdict::Applied;
            }
        }
        self.with_side(slot, side, now, |f| end(f, kind))
    }

    /// True for a node of an update that never passed its liveness probe. That is a fault of the
    /// revision, and tripping the circuit breaker would block the rollback.
    fn fails_its_update(&self, record: &NodeRecord) -> bool {
        let Some(rollout) = self.rollout(&record.slot.group) else { return false };
        // During a rollback, such nodes belong to the failed update.
        record.never_passed_liveness() && (rollout.target == record.revision || rollout.reverts)
    }

    /// Lets every node with a failing liveness probe be replaced, after an operator released the
    /// group.
    pub(super) fn confirm_probe_failures(&mut self, group: &GroupId, now: Timestamp) {
        let fails = |record: &NodeRecord| record.gives_up() == Some(ProbeKind::Liveness);
        let Some(failing) = self.group(group).map(|group| attempts_where(group, fails)) else {
            return;
        };
        for (slot, attempt) in failing {
            let _verdict = self.with(&slot, attempt, now, confirm_failure);
        }
    }
}
