//! The controller's share of the supply-chain checks: it journals verdicts, and folds them.

use checkpoint::store::Commit;
use reconciler_core::{run::ImageCheck, supply::ImageVerdict, time::Timestamp};

use super::state::Controller;

impl Controller {
    /// Returns a commit that holds only the events of `verdicts`.
    pub fn record_verdicts(
        &mut self,
        occasion: &str,
        verdicts: &[ImageVerdict],
        now: Timestamp,
    ) -> Commit {
        let mut commit = Commit { at: now, ..Commit::default() };
        self.recorder.record_verdicts(occasion, verdicts, self.desired.shape(), &mut commit);
        commit
    }

    /// Ends `check` with the verdicts on its images.
    pub fn end_image_check(
        &mut self,
        check: &ImageCheck,
        verdicts: &[ImageVerdict],
        now: Timestamp,
    ) {
        self.cluster.fold_verdicts(check, verdicts, now);
    }
}
