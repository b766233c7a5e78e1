//! Stage changes that several kinds of fact share.

use crate::{
    fold::node_update::NodeUpdate,
    record::{
        MemberFacts, NodeStage, ProviderMetadata, Remains, SessionFacts, SessionStage, job::Release,
    },
    time::Timestamp,
};

/// Opens the session of a started workload and starts its settle time.
pub fn started(f: &mut NodeUpdate<'_>, workload: ProviderMetadata) {
    let (id, stage) = (f.record.next_session, SessionStage::WaitingForSwactorJoin);
    let session = SessionFacts { id, stage, seq: 0, started_at: f.now, workload };
    let settle_at = f.now.after(f.record.policy.settle);
    let runs = f.advance_with(|stage, _| match stage {
        NodeStage::LeaseCreated { lease, endpoint: Some(endpoint), .. }
        | NodeStage::EndpointKnown { lease, endpoint } => {
            Ok(NodeStage::BootstrapRunning { lease, endpoint, session, settle_at })
        }
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { endpoint: None, .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => Err(stage),
    });
    if runs {
        f.record.next_session = id.next();
        // Drop the outstanding post-stop hook, because the workload is running again.
        f.record.hooks.stopped = None;
    }
}

/// The member that a joined session becomes.
pub(super) fn member(session: SessionFacts, joined_at: Timestamp, now: Timestamp) -> MemberFacts {
    MemberFacts { session: session.id, joined_at, ready_at: now, workload: session.workload }
}

/// Records a requested stop. Its post-stop hook runs before the next start.
pub(super) fn stopped(f: &mut NodeUpdate<'_>, stage: NodeStage) {
    f.record.served |= f.record.is_ready();
    if f.record.policy.hooks.post_stop.is_some() {
        f.record.hooks.stopped = stage.session().or(f.record.hooks.stopped);
    }
    f.enter(without_workload(stage));
}

/// The stage once the workload is gone and the lease remains.
pub(super) fn without_workload(stage: NodeStage) -> NodeStage {
    match stage {
        NodeStage::BootstrapRunning { lease, endpoint, .. }
        | NodeStage::SwactorJoined { lease, endpoint, .. }
        | NodeStage::HandedOff { lease, endpoint, .. }
        | NodeStage::Dormant { lease, endpoint, .. } => {
            NodeStage::EndpointKnown { lease, endpoint }
        }
        NodeStage::Failed { failure, remains: Remains::Session { lease, .. } } => {
            NodeStage::Failed { failure, remains: Remains::Lease { lease } }
        }
        stage @ (NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. }) => stage,
    }
}

/// Records that the lease is gone. A completed job stays completed.
pub fn lease_gone(f: &mut NodeUpdate<'_>, stage: NodeStage) {
    if f.record.is_releasing() {
        let job = f.record.job_mut();
        (job.release, job.stop, job.switched_at) = (Release::Done, None, f.now);
        f.record.hold = None;
    } else {
        f.enter(without_lease(stage));
    }
}

/// The stage once nothing is left at the provider.
pub(super) fn without_lease(stage: NodeStage) -> NodeStage {
    match stage {
        NodeStage::Failed { failure, .. } => {
            NodeStage::Failed { failure, remains: Remains::Nothing }
        }
        stage @ NodeStage::Destroyed { .. } => stage,
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. } => NodeStage::New,
    }
}
