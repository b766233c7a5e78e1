//! The next step of an attempt by its stage, used when no rule in `rules.rs` applies.
//!
//! | Stage | Word for users | Next step |
//! |---|---|---|
//! | `New` | new | The command `CreateLease` |
//! | `LeaseRequested` | leasing | None: the create is still open |
//! | `LeaseCreated` | leased | `LookupEndpoint`, unless the lease came with an endpoint |
//! | `EndpointKnown` | located | `StartBootstrap` |
//! | `BootstrapRunning` | starting | The transition `Settle`, once the workload has joined |
//! | `SwactorJoined` | joined | `BootstrapConvergenceObserved`, which closes the session |
//! | `HandedOff` | running | The transition `Rest`, after the stable interval |
//! | `Dormant` | stable | None |
//!
//! An attempt that is marked for deletion goes through `cleanup` instead, whatever its stage.
//!
//! These functions read only the record and the time. They assume that the attempt has no open
//! step, and leave it to the caller to check that the group allows the next one.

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

    match &record.stage {
        NodeStage::New => Decision::Command(NodeManagerCommand::CreateLease(record.request(run))),
        NodeStage::LeaseCreated { lease, endpoint: None, probe_at } => {
            locate(record, lease, *probe_at, now)
        }
        NodeStage::LeaseCreated { lease, endpoint: Some(endpoint), .. }
        | NodeStage::EndpointKnown { lease, endpoint } => hooks::before_start(record, run)
            .unwrap_or_else(|| Decision::Command(start(record, run, lease, endpoint))),
        NodeStage::BootstrapRunning { settle_at, .. } => joins(record, *settle_at, run, now),
        NodeStage::SwactorJoined { lease, session, .. } => {
            Decision::Command(NodeManagerCommand::BootstrapConvergenceObserved {
                lease: lease.clone(),
                session: session.id,
                workload: session.workload.clone(),
            })
        }

        // Unlike the other probes, readiness never ends an attempt, so this wait has no deadline.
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

        // Only a stable node is really steady. The rule list decides the other three stages.
        NodeStage::Dormant { .. }
        | NodeStage::LeaseRequested
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => Decision::Steady,
    }
}

/// Decides a lease that has no endpoint yet. After an empty lookup, `probe_at` is the next one's
/// time.
fn locate(
    record: &NodeRecord,
    lease: &LeaseFacts,
    probe_at: Option<Timestamp>,
    now: Timestamp,
) -> Decision {
    // After a suspend the deadline may be long past, so look up the endpoint once more first.
    let deadline = record.since.after(record.policy.timeouts.endpoint);
    let has_tried = record.retry.is_some() || probe_at.is_some_and(|at| at >= deadline);
    if now >= deadline && has_tried {
        return Decision::Move(Transition::TimeOut);
    }

    match probe_at.filter(|at| *at > now) {
        Some(at) => wait(Rule::AwaitEndpoint, Some(at.min(deadline))),
        None => Decision::Command(NodeManagerCommand::LookupEndpoint(lease.clone())),
    }
}

/// Decides a started workload that has not joined yet.
///
/// It joins once it has run for its settle time, its agent has reported, and its startup probe
/// passes. A node without an agent or without such a probe meets that condition at once.
fn joins(record: &NodeRecord, settle_at: Timestamp, run: Uuid, now: Timestamp) -> Decision {
    if let Some(hook) = hooks::due(record, HookPoint::PostStart, run) {
        return hook;
    }

    let has_settled = match record.spec.join {
        JoinMode::None | JoinMode::Agent => now >= settle_at,
        // The probe takes the place of the settle time.
        JoinMode::Probe => true,
    };
    let has_reported = !record.awaits_agent();
    let passes_startup = record.passes(ProbeKind::Startup);
    if has_settled && has_reported && passes_startup {
        return Decision::Move(Transition::Settle);
    }

    // The deadline comes second, so a late pass does not fail a node that has come up.
    let deadline = record.since.after(record.policy.timeouts.bootstrap);
    if now >= deadline {
        return Decision::Move(Transition::TimeOut);
    }

    if !has_reported {
        return wait(Rule::AwaitAgent, Some(deadline));
    }
    if !passes_startup {
        return wait(probes::awaited(record, ProbeKind::Startup), Some(deadline));
    }
    wait(Rule::Settling, Some(settle_at))
}

/// The command that starts the workload's next session on `lease`.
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
    if let Some(step) = stop(record, run).or_else(|| hooks::due(record, HookPoint::PostStop, run)) {
        return step;
    }

    // The record keeps its lease until that is known to be gone, so a failed destroy is repeated.
    match record.stage.lease() {
        Some(lease) => Decision::Command(NodeManagerCommand::DestroyLease(lease.clone())),
        None => Decision::Move(Transition::MarkDestroyed),
    }
}
