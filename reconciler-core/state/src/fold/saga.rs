//! Detects failures that should roll an update back.
//!
//! The decision table is in [`crate::saga`]. This module derives its inputs by comparing a record
//! before and after a fold.

use crate::{
    desired::{GroupKind, OnFailure},
    effect::FailureClass,
    id::{LogicalNodeId, RevisionDigest, SessionId},
    observed::{ClusterState, Failing, NodeRecord, NodeStage, Rollout},
    redact::Redacted,
    saga::{Answer, EffectEvidence, decide},
};

/// The state of an attempt before a fold.
#[derive(Clone, Copy)]
pub(crate) struct Before {
    failures: u32,
    was_failed: bool,
    had_workload: bool,
    next_session: SessionId,
    was_proven: bool,
}

impl Before {
    pub(super) fn of(record: &NodeRecord) -> Self {
        Self {
            failures: record.backoff.failures,
            was_failed: has_failed(record),
            had_workload: record.stage.has_workload(),
            next_session: record.next_session,
            was_proven: record.stage.is_ready()
                && !record.is_unready()
                && !record.never_passed_liveness(),
        }
    }

    /// The failure message, if the fold failed the attempt in a way that calls for a rollback.
    ///
    /// A node that had passed every probe is proven, so losing it later does not fail the update.
    pub(super) fn rollback_reason(self, record: &NodeRecord) -> Option<Redacted> {
        // A clean exit counts no failure, but a new revision that exits before it is ready has
        // still failed.
        let exited = self.had_workload && !self.was_failed && has_failed(record);
        let failed = (record.backoff.failures > self.failures || exited) && !self.was_proven;
        let job = record.policy.kind == GroupKind::Job;
        if !failed || job || record.policy.update.on_failure != OnFailure::Rollback {
            return None;
        }
        let (class, message) = match &record.stage {
            NodeStage::Failed { failure, .. } => (failure.class, failure.message.clone()),
            NodeStage::New
            | NodeStage::LeaseRequested
            | NodeStage::LeaseCreated { .. }
            | NodeStage::EndpointKnown { .. }
            | NodeStage::BootstrapRunning { .. }
            | NodeStage::SwactorJoined { .. }
            | NodeStage::HandedOff { .. }
            | NodeStage::Dormant { .. }
            | NodeStage::Destroyed { .. } => {
                (FailureClass::TimedOut, Redacted::new("the lease could not be created"))
            }
        };
        // One fold can see a workload both start and end.
        let ran = self.had_workload || record.next_session > self.next_session;
        let evidence = if ran { EffectEvidence::Unmet } else { EffectEvidence::NoEffect };
        let decision = decide(Answer::failed(class), evidence, record.backoff.failures);
        decision.turns_back().then_some(message)
    }
}

const fn has_failed(record: &NodeRecord) -> bool {
    matches!(record.stage, NodeStage::Failed { .. })
}

impl ClusterState {
    /// Records on the group's update that an attempt of the new revision failed.
    ///
    /// Does nothing if the update has no rollback target, or is itself a rollback.
    pub(super) fn record_update_failure(
        &mut self,
        slot: &LogicalNodeId,
        revision: RevisionDigest,
        why: Redacted,
    ) {
        let open = |rollout: &&mut Rollout| {
            let first = rollout.failing.is_none() && rollout.target == revision;
            first && rollout.rollback_target(revision).is_ok()
        };
        if let Some(rollout) = self.rollouts.get_mut(&slot.group).filter(open) {
            rollout.failing = Some(Failing { slot: slot.clone(), why });
            self.dirty_rollouts.insert(slot.group.clone());
        }
    }

    /// Takes that back for a slot that turns out to run the new revision. An old copy of the journal
    /// knows only an attempt that has been replaced since.
    pub(super) fn withdraw_update_failure(
        &mut self,
        slot: &LogicalNodeId,
        revision: RevisionDigest,
    ) {
        let Some(rollout) = self.rollouts.get_mut(&slot.group) else { return };
        let blames_slot = rollout.failing.as_ref().is_some_and(|failing| failing.slot == *slot);

        if blames_slot && rollout.target == revision {
            rollout.failing = None;
            self.dirty_rollouts.insert(slot.group.clone());
        }
    }
}
