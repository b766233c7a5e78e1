//! The controller's share of the supply-chain checks: it journals verdicts, and holds updates.

use checkpoint::store::Commit;
use reconciler_core::{
    fold::Fact,
    hold::HoldCode,
    id::LogicalNodeId,
    reconcile::{RolloutChange, reconcile_some},
    redact::Redacted,
    supply::ImageVerdict,
    time::Timestamp,
};

use super::state::Controller;
use crate::worklist::Withheld;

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

    /// Leaves `groups` out of the decisions until a later call no longer names them.
    pub fn withhold(&mut self, groups: Withheld) {
        for group in self.worklist.withhold(groups) {
            let count = self.shape().group(&group).map_or(0, |wanted| wanted.count);
            self.cluster.mark_group(&group, count);
        }
    }

    /// Holds the update or rollback whose image was refused. Its nodes stay as they are.
    pub fn hold_update(&mut self, verdict: &ImageVerdict, now: Timestamp) {
        let group = &verdict.group;
        // The update may not have begun. Without one, the hold would also block removals.
        let first = [LogicalNodeId::new(group.clone(), 0)].into();
        for (group, change) in reconcile_some(&self.cluster, self.shape(), now, &first).rollouts {
            if matches!(change, RolloutChange::Begin { .. }) {
                let change = change.under(self.operations.is_rolling_back(&group));
                self.fold(Fact::Rollout { group, change }, now);
            }
        }
        if self.cluster.rollout(group).is_some_and(|rollout| rollout.target == verdict.revision) {
            let text = Redacted::new(&verdict.summary());
            let change = RolloutChange::Fail { code: HoldCode::UpdateStalled, text };
            self.fold(Fact::Rollout { group: group.clone(), change }, now);
        }
    }
}
