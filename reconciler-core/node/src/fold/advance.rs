//! Folds the transitions that move one attempt on without a provider: a wait has ended, a deadline
//! has passed, or the cleanup is complete.
//!
//! The rules have compared the times. Here only the record is checked, and a transition that does
//! not fit its stage is `Illegal`.

use crate::{
    effect::{Certainty, FailureClass},
    exit_text,
    fold::{
        effect_result::mark_ambiguous, failure::classify, node_update::NodeUpdate,
        transition::Transition, verdict::Verdict,
    },
    hold::HoldCode,
    record::{EventKind, FailureFacts, NodeStage, Remains, StepEnd},
    redact::Redacted,
};

/// Applies `Settle`, `Rest`, `Expire`, `TimeOut` or `MarkDestroyed`.
pub fn advance(node: &mut NodeUpdate<'_>, transition: &Transition) -> Verdict {
    // Every node passes through these two, and they need no copy of the stage.
    if matches!(transition, Transition::Settle | Transition::Rest) {
        return advance_by_time(node, transition);
    }

    match (transition, node.record.stage.clone()) {
        (Transition::Expire, _) => expire(node),
        (Transition::TimeOut, stage) => time_out(node, stage),
        (Transition::MarkDestroyed, stage) => mark_destroyed(node, stage),
        _ => Verdict::Illegal,
    }
}

/// Stops waiting for the result of the pending step. The attempt does not fail, because the effect
/// may have happened.
fn expire(node: &mut NodeUpdate<'_>) -> Verdict {
    if node.record.pending.is_none() {
        return Verdict::Illegal;
    }

    // This counts as a try, or a start that always times out would be repeated without a bound.
    let message = Redacted::new("the provider did not respond in time");
    classify::retry_later(node, &message);

    node.settle_failed(StepEnd::Ambiguous, (FailureClass::TimedOut, Certainty::Ambiguous), message);
    mark_ambiguous(node);
    Verdict::Applied
}

/// Fails an attempt that got no endpoint, or did not join, in time.
fn time_out(node: &mut NodeUpdate<'_>, stage: NodeStage) -> Verdict {
    let (message, remains) = match stage {
        NodeStage::LeaseCreated { lease, .. } => {
            (Redacted::new("timed out waiting for an endpoint"), Remains::Lease { lease })
        }
        NodeStage::BootstrapRunning { lease, session, .. } => {
            let output = node.record.said.take().unwrap_or_default();
            let message = exit_text::with_output("it did not join in time", &output);
            // The workload may still be running, so the cleanup has to stop it.
            (message, Remains::Session { lease, session })
        }
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::EndpointKnown { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => return Verdict::Illegal,
    };

    let failure = FailureFacts { at: node.now, class: FailureClass::TimedOut, message };
    classify::fail(node, failure, remains);
    Verdict::Applied
}

/// Applies the timed transitions: joined after the settle time, stable after the stable interval.
fn advance_by_time(node: &mut NodeUpdate<'_>, transition: &Transition) -> Verdict {
    let now = node.now;
    let advanced = node.advance_with(|stage, _| match (transition, stage) {
        (Transition::Settle, NodeStage::BootstrapRunning { lease, endpoint, session, .. }) => {
            Ok(NodeStage::SwactorJoined { lease, endpoint, session, joined_at: now })
        }
        (Transition::Rest, NodeStage::HandedOff { lease, endpoint, member, .. }) => {
            Ok(NodeStage::Dormant { lease, endpoint, member, completed: None })
        }
        (_, stage) => Err(stage),
    });
    if !advanced {
        return Verdict::Illegal;
    }

    // Only a stable node forgets its failures. One that crashes soon after each join keeps backing
    // off.
    if matches!(transition, Transition::Rest) {
        node.record.note_stable();
    }
    Verdict::Applied
}

/// Ends the deletion of an attempt that has nothing left at its provider.
fn mark_destroyed(node: &mut NodeUpdate<'_>, stage: NodeStage) -> Verdict {
    if node.record.deletion.is_none() || node.record.pending.is_some() {
        return Verdict::Illegal;
    }

    let failure = match stage {
        // An attempt that has not failed returns to `New` when its lease is gone.
        NodeStage::New => None,
        NodeStage::Failed { failure, remains: Remains::Nothing } => Some(failure),
        NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::BootstrapRunning { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::HandedOff { .. }
        | NodeStage::Dormant { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => return Verdict::Illegal,
    };

    node.record.deletion = None;
    node.record.retry = None;

    // The cleanup is done, so its hold ends. That may have displaced a hold for the slot's
    // failures.
    if node.record.hold.take_if(|hold| hold.code == HoldCode::CleanupRefused).is_some() {
        node.emit(EventKind::Released(HoldCode::CleanupRefused));
        classify::hold_if_used_up(node);
    }

    node.enter(NodeStage::Destroyed { at: node.now, failure });
    Verdict::Applied
}
