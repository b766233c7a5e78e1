//! Folds the transitions that move one attempt to its next stage.

use crate::{
    effect::{Certainty, FailureClass},
    exit_text,
    fold::{
        failure::classify,
        node_update::{NodeUpdate, ambiguity},
        transition::Transition,
        verdict::Verdict,
    },
    hold::HoldCode,
    record::{EventKind, FailureFacts, NodeStage, Remains, StepEnd},
    redact::Redacted,
};
use alloc::boxed::Box;

pub fn advance(f: &mut NodeUpdate<'_>, transition: &Transition) -> Verdict {
    let now = f.now;
    if matches!(transition, Transition::Settle | Transition::Rest) {
        return advance_by_time(f, transition);
    }
    match (transition, f.record.stage.clone()) {
        (Transition::Expire, _) => {
            let Some(pending) = f.record.pending.clone() else { return Verdict::Illegal };
            let message = Redacted::new("the provider did not respond in time");
            classify::retry_later(f, &message);
            let kind = (FailureClass::TimedOut, Certainty::Ambiguous);
            f.settle_failed(StepEnd::Ambiguous, kind, message);
            f.record.pending = None;
            f.record.ambiguity = Some(Box::new(ambiguity(&pending, now)));
            f.emit(EventKind::Ambiguous(pending.command));
        }
        (Transition::TimeOut, stage) => {
            let (message, remains) = match stage {
                NodeStage::LeaseCreated { lease, .. } => {
                    (Redacted::new("timed out waiting for an endpoint"), Remains::Lease { lease })
                }
                NodeStage::BootstrapRunning { lease, session, .. } => {
                    let output = f.record.said.take().unwrap_or_default();
                    let message = exit_text::with_output("it did not join in time", &output);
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
            let failure = FailureFacts { at: now, class: FailureClass::TimedOut, message };
            classify::fail(f, failure, remains);
        }
        (Transition::MarkDestroyed, stage) => return mark_destroyed(f, stage),
        _ => return Verdict::Illegal,
    }
    Verdict::Applied
}

/// Applies the timed transitions: joined after the settle time, stable after the stable interval.
fn advance_by_time(f: &mut NodeUpdate<'_>, transition: &Transition) -> Verdict {
    let now = f.now;
    let advanced = f.advance_with(|stage, _| match (transition, stage) {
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
    if matches!(transition, Transition::Rest) {
        f.record.note_stable();
    }
    Verdict::Applied
}

fn mark_destroyed(f: &mut NodeUpdate<'_>, stage: NodeStage) -> Verdict {
    if f.record.deletion.is_none() || f.record.pending.is_some() {
        return Verdict::Illegal;
    }
    let failure = match stage {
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
    f.record.deletion = None;
    f.record.retry = None;
    if f.record.hold.as_ref().is_some_and(|hold| hold.code == HoldCode::CleanupRefused) {
        // The cleanup is done. The slot may still be held for its failures.
        f.record.hold = None;
        f.emit(EventKind::Released(HoldCode::CleanupRefused));
        classify::hold_if_used_up(f);
    }
    f.enter(NodeStage::Destroyed { at: f.now, failure });
    Verdict::Applied
}
