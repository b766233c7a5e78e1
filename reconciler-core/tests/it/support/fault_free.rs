//! A world once its faults have stopped: everything succeeds, and time goes by freely (R72).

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
    /// Passes and successes until nothing moves; the number of rounds, or nothing if there is no end.
    pub(crate) fn settle(&mut self) -> Option<usize> {
        (0..64).find(|_| {
            self.fair_round();
            self.is_settled()
        })
    }

    fn fair_round(&mut self) {
        self.advance(Millis::from_secs(3_600));
        self.hear_late();
        self.release_all();
        self.quarantine();
        self.look_missing();
        self.list(Listing::Complete(self.inventory()));
        // A promotion needs a fresh look, so no hour goes by between the two (R173).
        if !self.pass().second_looks.is_empty() {
            let _plan = self.pass();
        }
        while !self.flights.is_empty() {
            self.deliver(0, Fate::Succeed);
        }
        self.finish_jobs();
    }

    /// Every job that runs ends well.
    pub(crate) fn finish_jobs(&mut self) {
        let records = invariants::records(&self.state);
        let jobs = records.iter().filter(|record| record.policy.kind == GroupKind::Job);
        for record in jobs {
            let Some(thing) = self.things.get_mut(&record.attempt.uuid) else { continue };
            let running = matches!(thing.workload, WorkloadState::Running { .. });
            let Some(workload) = record.stage.workload().filter(|_| running).cloned() else {
                continue;
            };
            let (status, tail) = (ExitStatus::Code(0), Redacted::default());
            thing.workload = WorkloadState::Exited { status: status.clone(), tail: tail.clone() };
            let (slot, attempt) = (record.slot.clone(), record.attempt);
            let fact = Fact::Exited { slot, attempt, workload, status, tail };
            let _stale_at_times = self.state.fold(fact, self.now);
        }
    }

    /// True if everything is as wanted, stable, and nothing is left to decide.
    pub(crate) fn is_settled(&self) -> bool {
        let standing = reconciler_core::reconcile::standing(&self.state, &self.shape);
        standing.converged
            && self.state.missing().is_empty()
            && self.state.next_due().is_none()
            && reconciler_core::reconcile::reconcile(&self.state, &self.shape, self.now).is_empty()
    }
}
