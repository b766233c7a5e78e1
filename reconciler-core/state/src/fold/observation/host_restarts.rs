//! Folds the restarts that a host has made under a standing order.
//!
//! A listed lease has the number of all such restarts. The record's lease keeps the number that is
//! already counted, so each restart counts once, however many listings and drivers see it.

use crate::{
    effect::{OwnedLease, WorkloadState},
    fold::{EventKind, Verdict},
    observed::{ClusterState, NodeRecord, NodeStage, ProviderMetadata},
    redact::Redacted,
    time::Timestamp,
};
use alloc::format;
use reconciler_node::fold::node_update::NodeUpdate;

impl ClusterState {
    /// `listed` is the lease of `record` in a listing that was requested at `asked_at`.
    pub(super) fn fold_host_restarts(
        &mut self,
        record: &NodeRecord,
        listed: &OwnedLease,
        asked_at: Timestamp,
        now: Timestamp,
    ) {
        let total = listed.lease.handle.host_restarts();
        let counted = record.stage.lease().map_or(total, |lease| lease.handle.host_restarts());
        let new = total.saturating_sub(counted);
        if new == 0 || record.is_open() {
            return;
        }
        let _applied = self.with(&record.slot, record.attempt, now, |f| {
            let Some(lease) = f.record.stage.lease_mut() else { return Verdict::Unchanged };
            lease.handle = lease.handle.with_host_restarts(total);
            f.record.restarts = f.record.restarts.saturating_add(new);
            // An older listing may show the workload of an earlier session.
            if let WorkloadState::Running { workload } = &listed.workload
                && record.since < asked_at
            {
                replace_workload(f, workload.clone());
            }
            let times = if new == 1 { "once".into() } else { format!("{new} times") };
            let text = format!("exited while no driver ran, and its host restarted it {times}");
            f.emit(EventKind::Failure { command: None, message: Redacted::new(&text) });
            Verdict::Applied
        });
    }
}

fn replace_workload(f: &mut NodeUpdate<'_>, workload: ProviderMetadata) {
    match &mut f.record.stage {
        NodeStage::BootstrapRunning { session, settle_at, .. } => {
            session.workload = workload;
            // A node that has crashed since its start has not settled.
            *settle_at = f.now.after(f.record.policy.settle);
        }
        NodeStage::SwactorJoined { session, .. } => session.workload = workload,
        NodeStage::HandedOff { member, .. } | NodeStage::Dormant { member, .. } => {
            member.workload = workload;
        }
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => {}
    }
}
