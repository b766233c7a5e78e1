//! Looks up, restores and times the updates in progress.

use crate::{
    desired::ClusterShape,
    id::{GroupId, RevisionDigest},
    observed::{
        answers::Update,
        cluster::ClusterState,
        group::GroupState,
        index::shared::Shared,
        rollout::{Freeze, Prior, Rollout},
    },
    time::{Millis, Timestamp},
};
use reconciler_node::record::{node::NodeRecord, stage::NodeStage};

impl ClusterState {
    /// The update of a group, if one is in progress.
    #[inline]
    pub fn rollout(&self, group: &GroupId) -> Option<&Rollout> {
        self.rollouts.get(group)
    }

    /// The update of a group whose answers are compared. A rollback is none.
    #[doc(hidden)]
    pub fn update_of(&self, group: &GroupId) -> Option<Update> {
        let rollout = self.rollout(group).filter(|rollout| !rollout.reverts)?;
        Some(Update { target: rollout.target, since: rollout.since })
    }

    /// Why the group's update to `target` is not replacing nodes, if it is not.
    pub fn freeze(&self, group: &GroupId, target: RevisionDigest) -> Option<Freeze> {
        let rollout = self.rollout(group).filter(|rollout| rollout.target == target)?;
        let hold = self.group(group).and_then(|state| state.hold());
        if let Some(hold) = hold.filter(|hold| hold.code.is_of_update()) {
            return Some(Freeze::Stalled(hold.code));
        }
        rollout.paused.then_some(Freeze::Paused)
    }

    /// Whether the group's update can still fail although its nodes are ready, because a liveness
    /// probe or the observation window is pending.
    pub fn is_on_trial(&self, group: &GroupId) -> bool {
        let Some((rollout, state)) = self.rollout(group).zip(self.group(group)) else {
            return false;
        };
        let policy = state.records().next().map(|record| &record.policy);
        let observes = policy.is_some_and(|policy| policy.update.observation > Millis::ZERO);
        state.liveness_pending_at(rollout.target) > 0
            || (observes && state.ready_at(rollout.target) > 0)
    }

    /// Every update in progress, in group order.
    pub fn rollouts(&self) -> impl Iterator<Item = (&GroupId, &Rollout)> {
        self.rollouts.iter()
    }

    /// Restores journaled updates. Those with digests of another version are upgraded and marked as
    /// changed.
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
                prior.revision = prior.spec.revision_or(prior.revision);
            }
            if rollout != stored {
                self.dirty_rollouts.insert(group.clone());
            }
            self.rollouts.insert(group, rollout);
        }
        self.clamp_rollout_times(now);
        self
    }

    /// Upgrades the target digests of updates from `stored`, the shape with its journaled digests.
    ///
    /// If no attempt has an update's target revision yet, only that shape has the spec to recompute
    /// it from.
    #[must_use]
    pub fn with_targets_of(mut self, stored: Option<&ClusterShape>) -> Self {
        for (group, rollout) in &mut self.rollouts {
            let wanted = stored.and_then(|shape| shape.group(group));
            let wanted = wanted.filter(|wanted| wanted.revision == rollout.target);
            let target =
                wanted.map_or(rollout.target, |wanted| wanted.spec.revision_or(wanted.revision));
            if target != rollout.target {
                rollout.target = target;
                self.dirty_rollouts.insert(group.clone());
            }
        }
        self
    }

    /// The earliest deadline of any update that a pass can act on.
    pub(super) fn rollout_due(&self) -> Option<Timestamp> {
        let free = |name: &GroupId| self.group(name).is_none_or(|group| group.hold().is_none());
        let running = self
            .rollouts
            .iter()
            .filter(|(name, _)| free(name) && !self.image_checks.withholds_update(name));
        running.filter_map(|(_, rollout)| rollout.deadline).min()
    }

    /// Clears all update deadlines for a dry run, in which time jumps and every effect succeeds.
    #[doc(hidden)]
    pub fn forget_deadlines(&mut self) {
        for rollout in self.rollouts.values_mut() {
            rollout.clear_deadline();
        }
    }

    /// Marks the groups whose update has passed its deadline for the next pass.
    pub(super) fn mark_overdue(&mut self, now: Timestamp) {
        if self.rollout_due().is_none_or(|at| at > now) {
            return;
        }
        let overdue = self.rollouts.iter().filter(|(_, r)| r.deadline.is_some_and(|at| at <= now));
        overdue.for_each(|(name, _)| self.dirty.mark(name, 0));
    }

    /// Clamps each deadline to its full length after `now`, in case the clock went back.
    pub(super) fn clamp_rollout_times(&mut self, now: Timestamp) {
        for rollout in self.rollouts.values_mut() {
            let latest = now.after(rollout.patience);
            rollout.deadline = rollout.deadline.map(|at| at.min(latest));

            // The times of nodes are clamped to `now`. Those that became ready in this update must
            // stay later than its start, or they would pass for old nodes, which need no proof.
            if rollout.since > now {
                rollout.since = Timestamp::from_millis(now.as_millis().saturating_sub(1));
            }
        }
    }
}

impl GroupState {
    /// The revision to roll back to from `target`.
    ///
    /// This is the revision of the first ready node that has another one. Failing that, it is that
    /// of the first node that served until it was stopped or lost, or was stable before it became
    /// unready.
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
    #[doc(hidden)]
    #[inline]
    pub fn of(record: &NodeRecord) -> Self {
        let (probes, hooks) = (record.policy.probes.clone(), record.policy.hooks.clone());
        Self { revision: record.revision, spec: record.spec.declared(), probes, hooks }
    }
}
