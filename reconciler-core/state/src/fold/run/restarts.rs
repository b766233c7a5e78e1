//! Records the restarts that count towards the run's restart budget.

use alloc::{sync::Arc, vec::Vec};
use core::ops::Deref;

use crate::{desired::ClusterShape, observed::ClusterState, time::Timestamp};

/// The decisions of a pass, whose type belongs to the rules above this crate.
pub trait Restarts {
    /// The number of attempts that these decisions restart.
    fn count_restarts(&self, observed: &ClusterState, desired: &ClusterShape) -> usize;
}

// The released `spend_restarts` takes any reference that coerces to `&ReconcilePlan`.
impl<P: Deref<Target: Restarts>> Restarts for P {
    fn count_restarts(&self, observed: &ClusterState, desired: &ClusterShape) -> usize {
        P::Target::count_restarts(self, observed, desired)
    }
}

impl ClusterState {
    /// The times of the latest restarts under a restart budget, oldest first.
    pub fn restarts(&self) -> &[Timestamp] {
        &self.restarts
    }

    /// Replaces those times with the journaled ones.
    pub fn set_restarts(&mut self, restarts: Vec<Timestamp>) {
        self.restarts = Arc::new(restarts);
    }

    /// Counts the restarts of a `ReconcilePlan`, before it is folded. Returns how many it has.
    pub fn spend_restarts(
        &mut self,
        plan: &impl Restarts,
        desired: &ClusterShape,
        now: Timestamp,
    ) -> usize {
        let Some(budget) = &desired.run_settings().restart_budget else { return 0 };
        let new = plan.count_restarts(self, desired);
        // After the clock went back, no restart may count for longer than a window from now.
        if new > 0 || self.restarts.last().is_some_and(|at| *at > now) {
            let kept = budget.counted(&self.restarts, now).iter().map(|at| now.min(*at));
            self.restarts = Arc::new(kept.chain(core::iter::repeat_n(now, new)).collect());
        }
        new
    }
}
