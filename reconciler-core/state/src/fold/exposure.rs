//! Fails an attempt that strangers can reach without the login of its service.

use alloc::format;

use reconciler_node::fold::{failure::classify, probe::remains};

use crate::{
    effect::FailureClass,
    fold::Verdict,
    id::{AttemptId, LogicalNodeId},
    observed::{ClusterState, FailureFacts},
    redact::Redacted,
    time::Timestamp,
};

impl ClusterState {
    pub(crate) fn fold_exposure(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        port: u16,
        now: Timestamp,
    ) -> Verdict {
        self.with(slot, attempt, now, |node| {
            let Some(remains) = remains(&node.record.stage) else { return Verdict::Stale };
            let message = Redacted::new(&format!(
                "other machines reach its port {port} without `basic_auth`; let it listen on \
                 127.0.0.1, or block the port in a firewall and set `ingress.firewall = true`"
            ));

            // Each retry would open the port again, so this class holds the slot.
            let failure = FailureFacts { at: now, class: FailureClass::Invalid, message };
            classify::fail(node, failure, remains);

            // It was ready, but it is no target for a rollback, and its successor is no repair.
            node.record.served = false;
            Verdict::Applied
        })
    }
}
