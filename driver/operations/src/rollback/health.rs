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
    desired::{ClusterShape, Probe},
    effect::{Inspection, WorkloadState},
    fold::Fact,
    hold::HoldCode,
    id::{GroupId, ProviderName},
    observed::{ClusterState, GroupState, NodeRecord, ProbeAnswer},
    reconcile::{RolloutChange, nodes_converged},
    redact::Redacted,
    time::Timestamp,
    tree::CollectTree as _,
};

use super::checks::{Check, Health};
use crate::{
    observed::{fold, group_hold},
    table::{OperationContext, Operations},
};

impl Operations {
    /// True while a rollback has only its checks left. The run is neither converged nor held until
    /// they end.
    pub fn is_checking_rollback(&self, cluster: &ClusterState, shape: &ClusterShape) -> bool {
        let mut groups = self.rolling_back();
        groups
            .any(|group| group_hold(cluster, group).is_none() && is_restored(cluster, shape, group))
    }

    /// Takes the checks that the last commit found due.
    pub fn take_checks(&mut self) -> Vec<Check> {
        std::mem::take(&mut self.checks)
    }

    /// Notes whether `provider` reports the state of workloads.
    pub fn note_report(&mut self, provider: &ProviderName, inspection: &Inspection) {
        if let Inspection::Present { workload: WorkloadState::Running { .. }, .. } = inspection
            && !self.reporting.contains(provider)
        {
            self.reporting.insert(provider.clone());
        }
    }

    /// Passes an inspection to the rollback of its group. Returns true if that was waiting for it.
    pub fn check_inspected(
        &mut self,
        check: &Check,
        provider: &ProviderName,
        inspection: &Inspection,
        now: Timestamp,
    ) -> bool {
        let is_reported = self.reporting.contains(provider);
        let open = self.get_mut(&check.slot.group);
        open.is_some_and(|open| open.health.inspected(check, inspection, is_reported, now))
    }

    /// Passes a probe result to the rollback of its group. Returns true if that was waiting for it.
    pub fn check_probed(
        &mut self,
        check: &Check,
        probe: &Probe,
        answer: &ProbeAnswer,
        now: Timestamp,
    ) -> bool {
        let open = self.get_mut(&check.slot.group);
        open.is_some_and(|open| open.health.probed(check, probe, answer, now))
    }

    /// Advances the checks of every rollback, and begins or ends the hold that follows from them.
    pub fn check_rollbacks(
        &mut self,
        cx: &mut OperationContext<'_>,
        may_hold: bool,
        now: Timestamp,
    ) {
        let groups: Vec<GroupId> = self.rolling_back().cloned().collect();
        for group in groups {
            let restored = is_restored(cx.cluster, cx.shape, &group);
            if may_hold {
                self.hold_if_unhealthy(cx, &group, !restored, now);
            }
            let Some(open) = self.open.get_mut(&group) else { continue };
            match (&open.health, restored) {
                (Health::Verified, _) | (Health::Checking(_), true) => {}
                (_, false) => open.health = Health::Unchecked,
                (Health::Unchecked, true) => {
                    let records = cx.cluster.group(&group).map(AsRef::as_ref);
                    let records = records.into_iter().flat_map(GroupState::records);
                    open.health = Health::of(records.map(AsRef::as_ref).filter(|r| serves(r)), now);
                }
            }
            self.checks.extend(open.health.take_due(now));
            if open.health.has_passed() {
                lift_health_hold(cx.cluster, &group, now);
            }
        }
    }

    fn hold_if_unhealthy(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        degraded: bool,
        now: Timestamp,
    ) {
        if group_hold(cx.cluster, group).is_some() {
            return;
        }
        let Some(open) = self.get_mut(group) else { return };
        if open.restored == Some(false) {
            // An operator has just released the hold.
            return open.health.retry(now);
        }
        let Some((slot, error)) = open.health.failures(degraded).next() else { return };
        let text = format!("{slot} is unhealthy after the rollback: {error}");
        let (code, text) = (HoldCode::RestoredHealthFailed, Redacted::new(&text));
        open.unhealthy =
            open.health.failures(degraded).map(|(slot, _)| slot.clone()).collect_tree();
        let change = RolloutChange::Fail { code, text };
        fold(cx.cluster, Fact::Rollout { group: group.clone(), change }, now);
    }

    /// Journals that the restored nodes are unhealthy, and clears that when the hold ends.
    pub fn note_health(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        commit: &mut Commit,
    ) {
        let failed = group_hold(cx.cluster, group) == Some(HoldCode::RestoredHealthFailed);
        let Some(open) = self.get_mut(group).filter(|open| open.goes_back()) else {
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

    /// Journals that the checks of a rollback passed, and closes its operation with the next
    /// commit.
    pub(crate) fn finish_rollback(
        &mut self,
        cx: &mut OperationContext<'_>,
        group: &GroupId,
        now: Timestamp,
        commit: &mut Commit,
    ) {
        let held = group_hold(cx.cluster, group).is_some();
        let Some(open) = self.get_mut(group) else { return };
        let (id, subject) = (open.id, Subject::Group(group.clone()));
        if open.health == Health::Verified {
            self.close(group);
            let outcome = Outcome::Compensated;
            commit.operations.push(OperationWrite::Close { id, outcome, superseded_by: None });
            let text = format!("operation {id} is rolled back, and the restored nodes are healthy");
            cx.recorder.record(subject, "operation", &text, now, commit);
            self.unblocked = true;
        } else if open.health.has_passed() && !held {
            (open.health, open.restored) = (Health::Verified, Some(true));
            commit.operations.push(OperationWrite::Restored { id, proven: true });
            let checkpoint = OperationCheckpoint::RestoredHealthVerified;
            cx.recorder.record(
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

/// True if the nodes of a group are as declared again, and no unrelated hold stops the group.
fn is_restored(cluster: &ClusterState, shape: &ClusterShape, group: &GroupId) -> bool {
    let (observed, wanted) = (cluster.group(group), shape.group(group));
    group_hold(cluster, group).is_none_or(|code| code == HoldCode::RestoredHealthFailed)
        && (nodes_converged(observed.map(AsRef::as_ref), wanted.map(AsRef::as_ref))
            || cluster.is_between_runs(shape, group))
        && !cluster.is_on_trial(group)
}

/// Ends the hold that a failed check began. A hold on a rollout ends with that rollout instead.
pub(crate) fn lift_health_hold(cluster: &mut ClusterState, group: &GroupId, now: Timestamp) {
    let held = group_hold(cluster, group) == Some(HoldCode::RestoredHealthFailed);
    if held && cluster.rollout(group).is_none() {
        fold(cluster, Fact::ReleasedGroup(group.clone()), now);
    }
}
