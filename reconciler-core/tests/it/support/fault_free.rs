//! Runs a world without faults: every effect succeeds and time advances as needed.

use reconciler_core::{
    desired::GroupKind,
    effect::{ExitStatus, Listing, WorkloadState},
    fold::Fact,
    redact::Redacted,
    time::Millis,
};

use super::world::{Fate, World};
use crate::properties::invariants;

impl World {
    /// Runs until nothing changes. Returns the number of rounds, or `None` if the world never
    /// settles.
    pub(crate) fn settle(&mut self) -> Option<usize> {
        (0..64).find(|_| {
            self.fault_free_round();
            self.is_settled()
        })
    }

    fn fault_free_round(&mut self) {
        self.advance(Millis::from_secs(3_600));
        self.deliver_late();
        self.release_all();
        self.quarantine();
        self.inspect_missing();
        self.list(Listing::Complete(self.inventory()));
        // A promotion needs a fresh inspection, so do not advance the clock between the two.
        if !self.pass().second_looks.is_empty() {
            let _plan = self.pass();
        }
        while !self.flights.is_empty() {
            self.deliver(0, Fate::Succeed);
        }
        self.finish_jobs();
    }

    /// Makes every running job exit successfully.
    pub(crate) fn finish_jobs(&mut self) {
        let records = invariants::records(&self.state);
        let jobs = records.iter().filter(|record| record.policy.kind == GroupKind::Job);
        for record in jobs {
            let Some(resource) = self.resources.get_mut(&record.attempt.uuid) else { continue };
            let running = matches!(resource.workload, WorkloadState::Running { .. });
            let Some(workload) = record.stage.workload().filter(|_| running).cloned() else {
                continue;
            };
            let (status, tail) = (ExitStatus::Code(0), Redacted::default());
            resource.workload =
                WorkloadState::Exited { status: status.clone(), tail: tail.clone() };
            let (slot, attempt) = (record.slot.clone(), record.attempt);
            let fact = Fact::Exited { slot, attempt, workload, status, tail };
            let _stale_at_times = self.state.fold(fact, self.now);
        }
    }

    /// Whether the world is converged and stable, with nothing left to decide.
    pub(crate) fn is_settled(&self) -> bool {
        let standing = reconciler_core::reconcile::standing(&self.state, &self.shape);
        standing.converged
            && self.state.missing().is_empty()
            && self.state.next_due().is_none()
            && reconciler_core::reconcile::reconcile(&self.state, &self.shape, self.now).is_empty()
    }
}
