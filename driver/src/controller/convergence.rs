//! Writes an event each time the run converges.

use checkpoint::{model::event::Subject, store::Commit};
use reconciler_core::{
    reconcile::{ConvergenceStatus, standing},
    time::Timestamp,
};

use super::state::Controller;

impl Controller {
    /// The counts of the run, if it has converged.
    pub(crate) fn converged(&self) -> Option<ConvergenceStatus> {
        let rolled_back = self.operations.going_back().next().is_some()
            || self.shape.failed_updates().next().is_some();
        (!rolled_back).then(|| standing(&self.cluster, &self.shape)).filter(|it| it.converged)
    }

    /// Writes a `converged` event if the run has converged since the last pass, or at a new generation.
    pub(crate) fn note_convergence(&mut self, now: Timestamp, commit: &mut Commit) {
        let (standing, generation) = (self.converged(), self.shape.generation);
        let before = std::mem::replace(&mut self.converged_at, standing.map(|_| generation));
        if let Some(ConvergenceStatus { ready, want, .. }) =
            standing.filter(|_| before != Some(generation))
        {
            // The pass number keeps this event from being counted as a repeat of the previous one.
            let pass = self.counters.pass.next();
            let text =
                format!("{ready} of {want} nodes ready, generation {generation}, pass {pass}");
            self.tell(Subject::Run, "converged", &text, now, commit);
        }
    }
}
