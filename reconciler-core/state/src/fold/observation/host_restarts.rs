//! Folds the restarts that a host has made under a standing order, or that a cluster has made.
//!
//! A listed lease has the number of all such restarts. The record's lease keeps the number that is
//! already counted, so each restart counts once, however many listings and drivers see it.
//! A cluster forgets its number with each Pod, so there the listed workload is compared with the known one.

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
        let Some(lease) = record.stage.lease().filter(|_| !record.is_open()) else { return };
        let counted = lease.handle.host_restarts();

        // An older listing may show the workload of an earlier session.
        let running = match &listed.workload {
            WorkloadState::Running { workload } if record.since < asked_at => Some(workload),
            WorkloadState::Running { .. }
            | WorkloadState::Exited { .. }
            | WorkloadState::Absent
            | WorkloadState::Unknown => None,
        };
        let by_host = listed.lease.handle.host_restarts().saturating_sub(counted);
        let by_cluster = match (running, record.stage.workload()) {
            (Some(running), Some(known)) if record.is_live() => running.restarts_since(known),
            _ => 0,
        };
        let (new, what) = if by_cluster > 0 {
            (by_cluster, "has ended, and its cluster restarted it")
        } else {
            (by_host, "exited while no driver ran, and its host restarted it")
        };
        if new == 0 {
            return;
        }

        let _applied = self.with(&record.slot, record.attempt, now, |f| {
            let Some(lease) = f.record.stage.lease_mut() else { return Verdict::Unchanged };
            lease.handle = lease.handle.with_host_restarts(counted.saturating_add(new));
            f.record.restarts = f.record.restarts.saturating_add(new);
            if let Some(workload) = running {
                replace_workload(f, workload.clone());
            }

            let times = if new == 1 { "once".into() } else { format!("{new} times") };
            let message = Redacted::new(&format!("{what} {times}"));
            f.emit(EventKind::Failure { command: None, message });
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
