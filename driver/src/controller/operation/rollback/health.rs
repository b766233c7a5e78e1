//! Finishes a rollback only after every restored node has passed an inspection and all its probes.
//!
//! A failed check holds the group. The checks continue under that hold, and it ends once they pass.

use checkpoint::{
    model::{
        event::Subject,
        operation::{OperationWrite, Outcome},
    },
    store::Commit,
};
use reconciler_core::{
    checkpoint::OperationCheckpoint,
    desired::Probe,
    effect::Inspection,
    fold::Fact,
    hold::HoldCode,
    id::{AttemptId, GroupId, LogicalNodeId},
    observed::{GroupState, NodeRecord, ProbeAnswer},
    reconcile::{RolloutChange, nodes_converged},
    redact::Redacted,
    time::Timestamp,
};

use super::{Check, Health};
use crate::{
    controller::state::{Controller, Mode},
    runtime::{event_loop::EventLoop, probes::schedule::Place},
};

impl Controller {
    /// Advances the checks of every rollback, and begins or ends the hold that follows from them.
    pub(crate) fn check_rollbacks(&mut self, now: Timestamp) {
        let groups: Vec<GroupId> = self.operations.going_back().cloned().collect();
        for group in groups {
            let restored = self.is_restored(&group);
            self.hold_if_unhealthy(&group, !restored, now);
            let Some(open) = self.operations.get_mut(&group) else { continue };
            match (&open.health, restored) {
                (Health::Verified, _) | (Health::Checking(_), true) => {}
                (_, false) => open.health = Health::Unchecked,
                (Health::Unchecked, true) => {
                    let records = self.cluster.group(&group).map(AsRef::as_ref);
                    let records = records.into_iter().flat_map(GroupState::records);
                    open.health = Health::of(records.map(AsRef::as_ref).filter(|r| serves(r)), now);
                }
            }
            self.checks.extend(open.health.take_due(now));
            if open.health.has_passed() {
                self.lift_health_hold(&group, now);
            }
        }
    }

    /// True if the nodes of a group are as declared again, and no unrelated hold stops the group.
    fn is_restored(&self, group: &GroupId) -> bool {
        let (seen, wanted) = (self.cluster.group(group), self.shape.group(group));
        self.held_for(group).is_none_or(|code| code == HoldCode::RestoredHealthFailed)
            && nodes_converged(seen.map(AsRef::as_ref), wanted.map(AsRef::as_ref))
            && !self.cluster.is_on_trial(group)
    }

    /// True while a rollback has only its checks left. The run is neither converged nor held until they end.
    pub(crate) fn is_checking_rollback(&self) -> bool {
        let mut groups = self.operations.going_back();
        groups.any(|group| self.held_for(group).is_none() && self.is_restored(group))
    }

    fn hold_if_unhealthy(&mut self, group: &GroupId, degraded: bool, now: Timestamp) {
        if self.mode == Mode::ObserveOnly || self.held_for(group).is_some() {
            return;
        }
        let Some(open) = self.operations.get_mut(group) else { return };
        if open.restored == Some(false) {
            // An operator has just released the hold.
            return open.health.retry(now);
        }
        let Some((slot, error)) = open.health.failures(degraded).next() else { return };
        let text = format!("{slot} is unhealthy after the rollback: {error}");
        let (code, text) = (HoldCode::RestoredHealthFailed, Redacted::new(&text));
        open.unhealthy = open.health.failures(degraded).map(|(slot, _)| slot.clone()).collect();
        let change = RolloutChange::Fail { code, text };
        self.fold(Fact::Rollout { group: group.clone(), change }, now);
    }

    /// Ends the hold that a failed check began. A hold on a rollout ends with that rollout instead.
    pub(crate) fn lift_health_hold(&mut self, group: &GroupId, now: Timestamp) {
        let held = self.held_for(group) == Some(HoldCode::RestoredHealthFailed);
        if held && self.cluster.rollout(group).is_none() {
            self.fold(Fact::ReleasedGroup(group.clone()), now);
        }
    }

    /// Journals that the restored nodes are unhealthy, and clears that when the hold ends.
    pub(crate) fn note_health(&mut self, group: &GroupId, commit: &mut Commit) {
        let failed = self.held_for(group) == Some(HoldCode::RestoredHealthFailed);
        let Some(open) = self.operations.get_mut(group).filter(|open| open.goes_back()) else {
            return;
        };
        let id = open.id;
        match (failed, open.restored, open.rollback_plan) {
            (true, None | Some(true), _) => {
                open.restored = Some(false);
                commit.operations.push(OperationWrite::Restored { id, proven: false });
            }
            (false, Some(false), Some(plan)) => {
                open.restored = None;
                commit.operations.push(OperationWrite::TurnBack { id, plan });
            }
            (true, Some(false), _) | (false, None | Some(_), _) => {}
        }
    }

    /// Journals that the checks of a rollback passed, and closes its operation with the next commit.
    pub(crate) fn finish_rollback(&mut self, group: &GroupId, now: Timestamp, commit: &mut Commit) {
        let held = self.held_for(group).is_some();
        let Some(open) = self.operations.get_mut(group) else { return };
        let (id, subject) = (open.id, Subject::Group(group.clone()));
        if open.health == Health::Verified {
            self.operations.close(group);
            let outcome = Outcome::Compensated;
            commit.operations.push(OperationWrite::Close { id, outcome, superseded_by: None });
            let text = format!("operation {id} is rolled back, and the restored nodes are healthy");
            self.tell(subject, "operation", &text, now, commit);
            self.taken_back = true;
        } else if open.health.has_passed() && !held {
            (open.health, open.restored) = (Health::Verified, Some(true));
            commit.operations.push(OperationWrite::Restored { id, proven: true });
            let checkpoint = OperationCheckpoint::RestoredHealthVerified;
            self.tell(
                subject,
                "checkpoint",
                &format!("operation {id} reached {checkpoint}"),
                now,
                commit,
            );
        }
    }
}

fn serves(record: &NodeRecord) -> bool {
    record.is_ready() && !record.is_completed() && record.stage.workload().is_some()
}

impl EventLoop {
    /// Starts the checks that the last pass found due.
    pub(crate) fn run_checks(&mut self) {
        for Check { slot, attempt, probe } in std::mem::take(&mut self.state.checks) {
            match probe {
                Some(kind) => self.run_probe(Place { slot, attempt, kind }),
                None => self.look(&slot, attempt),
            }
        }
    }

    /// Passes an inspection to the rollback that may be waiting for it.
    pub(crate) fn check_inspected(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        look: &Inspection,
    ) {
        let now = self.now();
        let Some(open) = self.state.operations.get_mut(&slot.group) else { return };
        let check = Check { slot: slot.clone(), attempt, probe: None };
        self.news.next_step |= open.health.inspected(&check, look, now);
    }

    /// Passes the result of a probe to the rollback that may be waiting for it.
    pub(crate) fn check_probed(&mut self, place: &Place, probe: &Probe, answer: &ProbeAnswer) {
        let now = self.now();
        let Some(open) = self.state.operations.get_mut(&place.slot.group) else { return };
        let check =
            Check { slot: place.slot.clone(), attempt: place.attempt, probe: Some(place.kind) };
        self.news.next_step |= open.health.probed(&check, probe, answer, now);
    }
}
