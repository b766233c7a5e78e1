//! The updates under way, by group: which there are, when the first of them fails, and what serves beside one.

use alloc::sync::Arc;

use super::{
    cluster::ClusterState,
    group::GroupState,
    index::shared::Shared,
    node::{record::NodeRecord, stage::NodeStage},
    rollout::{Freeze, Prior, Rollout},
};
use crate::{
    desired::ClusterShape,
    id::{GroupId, RevisionDigest},
    time::{Millis, Timestamp},
};

impl ClusterState {
    /// The update of a group, if one is under way.
    pub fn rollout(&self, group: &GroupId) -> Option<&Rollout> {
        self.rollouts.get(group)
    }

    /// Why no node of a group moves to `target` at present, although an update leads there.
    pub fn freeze(&self, group: &GroupId, target: RevisionDigest) -> Option<Freeze> {
        let rollout = self.rollout(group).filter(|rollout| rollout.target == target)?;
        let hold = self.group(group).and_then(|state| state.hold());
        if let Some(hold) = hold.filter(|hold| hold.code.is_of_update()) {
            return Some(Freeze::Stalled(hold.code));
        }
        rollout.paused.then_some(Freeze::Paused)
    }

    /// True while the update of a group may fail yet although its nodes serve: it waits for a liveness probe, or for the
    /// end of their observation.
    pub fn is_on_trial(&self, group: &GroupId) -> bool {
        let Some((rollout, state)) = self.rollout(group).zip(self.group(group)) else {
            return false;
        };
        let policy = state.records().next().map(|record| &record.policy);
        let observes = policy.is_some_and(|policy| policy.update.observation > Millis::ZERO);
        state.on_trial_at(rollout.target) > 0 || (observes && state.ready_at(rollout.target) > 0)
    }

    /// Every update under way, in the order of the groups.
    pub fn rollouts(&self) -> impl Iterator<Item = (&GroupId, &Rollout)> {
        self.rollouts.iter()
    }

    /// Takes back updates as they were journaled; one with digests of another version is to be journaled anew (C13).
    #[must_use]
    pub fn with_rollouts(
        mut self,
        rollouts: impl IntoIterator<Item = (GroupId, Rollout)>,
        now: Timestamp,
    ) -> Self {
        for (group, stored) in rollouts {
            let mut rollout = stored.clone();
            rollout.target = self.renamed.get(&stored.target).copied().unwrap_or(stored.target);
            if let Some(prior) = &mut rollout.prior {
                prior.revision = prior.spec.revision();
            }
            if rollout != stored {
                self.dirty_rollouts.insert(group.clone());
            }
            self.rollouts.insert(group, rollout);
        }
        self.pull_in_rollouts(now);
        self
    }

    /// Brings up the updates that lead to `stored`, the shape with its digests as they were journaled (C13).
    ///
    /// Where no attempt is of an update's target, only that shape tells which spec is meant.
    #[must_use]
    pub fn with_targets_of(mut self, stored: Option<&ClusterShape>) -> Self {
        for (group, rollout) in &mut self.rollouts {
            let wanted = stored.and_then(|shape| shape.group(group));
            let wanted = wanted.filter(|wanted| wanted.revision == rollout.target);
            let target = wanted.map_or(rollout.target, |wanted| wanted.spec.revision());
            if target != rollout.target {
                rollout.target = target;
                self.dirty_rollouts.insert(group.clone());
            }
        }
        self
    }

    /// When the first update fails, if nothing happens until then.
    pub(super) fn rollout_due(&self) -> Option<Timestamp> {
        let free = |name: &GroupId| self.group(name).is_none_or(|group| group.hold().is_none());
        let running = self.rollouts.iter().filter(|(name, _)| free(name));
        running.filter_map(|(_, rollout)| rollout.deadline).min()
    }

    /// No update fails any more: in a projection time jumps, and every effect succeeds.
    pub(crate) fn forget_deadlines(&mut self) {
        for rollout in self.rollouts.values_mut() {
            rollout.end_patience();
        }
    }

    /// Brings the groups whose update ran out of time up for decision.
    pub(super) fn mark_overdue(&mut self, now: Timestamp) {
        if self.rollout_due().is_none_or(|at| at > now) {
            return;
        }
        let overdue = self.rollouts.iter().filter(|(_, r)| r.deadline.is_some_and(|at| at <= now));
        overdue.for_each(|(name, _)| self.dirty.mark(name, 0));
    }

    /// No deadline lies further ahead than its whole patience (D12, C8).
    pub(super) fn pull_in_rollouts(&mut self, now: Timestamp) {
        for rollout in self.rollouts.values_mut() {
            let latest = now.after(rollout.patience);
            rollout.deadline = rollout.deadline.map(|at| at.min(latest));
            rollout.since = rollout.since.min(now);
        }
    }
}

impl GroupState {
    /// The revision that serves beside `target`: that of the first ready node of another one, or else of the first
    /// that served until it was stopped or lost, or was stable before its readiness failed.
    pub fn serving_beside(&self, target: RevisionDigest) -> Option<Prior> {
        let others = || self.others(target);
        let served = |record: &&Shared<NodeRecord>| {
            record.served || (record.is_live() && matches!(record.stage, NodeStage::Dormant { .. }))
        };
        let record = others().find(|record| record.is_ready()).or_else(|| others().find(served))?;
        Some(Prior::of(record))
    }
}

impl Prior {
    /// The revision of `record`.
    pub(crate) fn of(record: &NodeRecord) -> Self {
        let (probes, hooks) = (record.policy.probes.clone(), record.policy.hooks.clone());
        Self { revision: record.revision, spec: Arc::clone(&record.spec), probes, hooks }
    }
}
