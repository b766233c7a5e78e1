//! Interventions by an operator or driver: releasing holds, removing orphans and rolling back.

use reconciler_core::{
    fold::{Fact, Verdict},
    hold::Hold,
    id::GroupId,
    reconcile::RolloutChange,
    reconcile::completes_canary,
};

use super::world::World;

impl World {
    /// Releases every hold.
    pub(crate) fn release_all(&mut self) {
        let held: Vec<_> = self
            .state
            .groups()
            .flat_map(|(_, g)| g.records())
            .filter(|r| r.attempts().any(|one| one.hold.is_some()))
            .map(|r| r.slot.clone())
            .collect();
        for slot in held {
            assert_eq!(self.state.fold(Fact::ReleasedSlot(slot), self.now), Verdict::Applied);
        }
        let stalled = |hold: &Hold| hold.code.is_of_update();
        let held = self.state.groups().filter(|(_, group)| group.hold().is_some_and(stalled));
        for group in held.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            let _released = self.state.fold(Fact::ReleasedGroup(group), self.now);
        }
    }

    /// Removes all orphans.
    pub(crate) fn quarantine(&mut self) {
        let state = &self.state;
        self.resources.retain(|attempt, resource| {
            let record = state.record(&resource.slot);
            record.is_some_and(|r| r.attempts().any(|one| one.attempt.uuid == *attempt))
        });
    }

    /// Folds a change of an update. A failed update is rolled back by declaring its previous shape.
    pub(crate) fn update(&mut self, group: GroupId, change: RolloutChange) {
        if let RolloutChange::Revert { to, .. } = &change {
            let back = self.shape.with_specs([(group.clone(), to.spec.clone())]);
            let back = back.with_own(&group, &to.probes, &to.hooks);
            self.reverts += 1;
            return self.reshape(back);
        }
        let pauses = completes_canary(&self.state, &self.shape, &group, &change);
        let pause = pauses.then(|| Fact::Paused(group.clone(), true));
        for fact in [Fact::Rollout { group, change }].into_iter().chain(pause) {
            assert_eq!(self.state.fold(fact, self.now), Verdict::Applied);
        }
    }
}
