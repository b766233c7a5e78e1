//! Turns the creates that the budget has no room for into waits.

use super::{
    pass::Pass,
    wait::{Obstacle, Wait},
};
use crate::{
    cost::Gate,
    desired::ClusterShape,
    effect::CommandKind,
    observed::{AttemptSide, ClusterState},
    time::Timestamp,
};

impl Pass {
    /// Applies the limits on restarts and on cost. Each blocks on its own.
    pub(super) fn within_budgets(
        self,
        observed: &ClusterState,
        desired: &ClusterShape,
        now: Timestamp,
    ) -> Self {
        self.within_restart_budget(observed, desired, now).within_budget(observed, desired)
    }

    /// Moves those creates to `waiting`. Repairs get the room before surge attempts do.
    fn within_budget(mut self, observed: &ClusterState, desired: &ClusterShape) -> Self {
        let Some(mut gate) = Gate::of(observed, desired) else { return self };
        for (steps, reasons, side) in [
            (&mut self.plan.per_node, &mut self.plan.reasons, AttemptSide::Present),
            (&mut self.plan.per_second, &mut self.plan.second_reasons, AttemptSide::Second),
        ] {
            // Both lists are in slot order.
            let mut reasons = reasons.iter_mut();
            steps.retain(|(slot, action)| {
                let record = observed.record(slot).and_then(|record| record.side(side));
                let create = record.filter(|_| action.kind() == CommandKind::CreateLease);
                let Some(why) = create.and_then(|record| gate.refusal(record)) else { return true };
                let obstacle = Obstacle::from(Wait::Money(why));
                if let Some((_, reason)) = reasons.find(|(of, _)| of == slot) {
                    reason.rung = obstacle.rule.clone();
                }
                self.waits.insert(slot.clone(), side, obstacle);
                self.plan.waiting.push(slot.clone());
                false
            });
        }
        self
    }
}
