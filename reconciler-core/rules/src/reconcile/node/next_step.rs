//! The next step of an attempt by its stage, used when no earlier rule applies.

use alloc::boxed::Box;

use super::{
    decision::{Decision, wait},
    hooks, probes,
    run_state::stop,
};
use crate::{
    desired::{HookPoint, JoinMode, ProbeKind},
    effect::NodeManagerCommand,
    fold::Transition,
    id::Uuid,
    observed::{Endpoint, LeaseFacts, NodeRecord, NodeStage},
    reconcile::explain::reason::Rule,
    time::Timestamp,
};

/// The next step for the attempt's stage.
#[inline]
pub fn by_stage(record: &NodeRecord, run: Uuid, now: Timestamp) -> Decision {
    if record.deletion.is_some() {
        return cleanup(record, run);
    }
    let timeouts = &record.policy.timeouts;
    match &record.stage {
        NodeStage::New => Decision::Command(NodeManagerCommand::CreateLease(record.request(run))),
        NodeStage::LeaseCreated { lease, endpoint: Some(endpoint), .. }
        | NodeStage::EndpointKnown { lease, endpoint } => hooks::before_start(record, run)
            .unwrap_or_else(|| Decision::Command(start(record, run, lease, endpoint))),
        NodeStage::LeaseCreated { lease, endpoint: None, probe_at } => {
            let deadline = record.since.after(timeouts.endpoint);
            // After a suspend the deadline may be long past, so look up the endpoint once more
            // first.
            let tried = record.retry.is_some() || probe_at.is_some_and(|at| at >= deadline);
            if now >= deadline && tried {
                return Decision::Move(Transition::TimeOut);
            }
            match probe_at.filter(|at| *at > now) {
                Some(at) => wait(Rule::AwaitEndpoint, Some(at.min(deadline))),
                None => Decision::Command(NodeManagerCommand::LookupEndpoint(lease.clone())),
            }
        }
        NodeStage::BootstrapRunning { settle_at, .. } => joins(record, *settle_at, run, now),
        NodeStage::SwactorJoined { lease, session, .. } => {
            Decision::Command(NodeManagerCommand::BootstrapConvergenceObserved {
                lease: lease.clone(),
                session: session.id,
                workload: session.workload.clone(),
            })
        }
        NodeStage::HandedOff { .. } | NodeStage::Dormant { .. } if record.is_unready() => {
            wait(probes::awaited(record, ProbeKind::Readiness), None)
        }
        NodeStage::HandedOff { stable_at, .. } if now >= *stable_at => {
            Decision::Move(Transition::Rest)
        }
        NodeStage::HandedOff { stable_at, .. } => {
            let rule = if record.is_working() { Rule::Working } else { Rule::Stabilising };
            wait(rule, Some(*stable_at))
        }
        NodeStage::Dormant { .. }
        | NodeStage::LeaseRequested
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => Decision::Steady,
    }
}

/// Decides a started workload that has not joined yet.
fn joins(record: &NodeRecord, settle_at: Timestamp, run: Uuid, now: Timestamp) -> Decision {
    if let Some(hook) = hooks::due(record, HookPoint::PostStart, run) {
        return hook;
    }
    let settled = match record.spec.join {
        JoinMode::None | JoinMode::Agent => now >= settle_at,
        JoinMode::Probe => true,
    };
    let (reported, up) = (!record.awaits_agent(), record.passes(ProbeKind::Startup));
    if settled && reported && up {
        return Decision::Move(Transition::Settle);
    }
    let deadline = record.since.after(record.policy.timeouts.bootstrap);
    if now >= deadline {
        return Decision::Move(Transition::TimeOut);
    }
    if !reported {
        return wait(Rule::AwaitAgent, Some(deadline));
    }
    if up {
        return wait(Rule::Settling, Some(settle_at));
    }
    wait(probes::awaited(record, ProbeKind::Startup), Some(deadline))
}

fn start(
    record: &NodeRecord,
    run: Uuid,
    lease: &LeaseFacts,
    endpoint: &Endpoint,
) -> NodeManagerCommand {
    NodeManagerCommand::StartBootstrap {
        request: Box::new(record.request(run)),
        lease: lease.clone(),
        endpoint: endpoint.clone(),
        session: record.next_session,
        timeout: record.policy.timeouts.bootstrap,
    }
}

/// The next step of a deletion: stop the workload, destroy the lease, then mark the record.
fn cleanup(record: &NodeRecord, run: Uuid) -> Decision {
    let ends = stop(record, run).or_else(|| hooks::due(record, HookPoint::PostStop, run));
    ends.unwrap_or_else(|| {
        record.stage.lease().map_or(Decision::Move(Transition::MarkDestroyed), |lease| {
            Decision::Command(NodeManagerCommand::DestroyLease(lease.clone()))
        })
    })
}
