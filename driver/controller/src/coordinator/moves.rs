//! Journals claimed orphans.

use checkpoint::{model::event::Subject, store::Commit};
use driver_planner::moves::orphans::Claims;
use reconciler_core::id::LogicalNodeId;

use super::state::Controller;

impl Controller {
    /// Adopts the nodes that the recovered copy of the journal does not know.
    pub fn adopt_successors(&mut self, commit: &mut Commit) {
        let live = self.shape();
        let mut claims = Claims::default();
        claims.taken = reconciler_core::orphan::Claim::take_over(
            &mut self.cluster.snapshot(),
            live,
            live,
            self.fence(),
            commit.at,
        );
        self.record_claims(&claims, "the recovery", commit);
    }

    /// Gives the orphans of a confirmed plan their records, in the commit that confirms it.
    pub(super) fn record_claims(&mut self, claims: &Claims, who: &str, commit: &mut Commit) {
        let mut ended = Vec::new();
        for claim in claims.taken.iter().filter(|claim| claim.is_adoption()) {
            let slot = &claim.orphan().slot;
            if self.cluster.record(slot).is_some() {
                claim.end_predecessors(&mut self.cluster, commit.at);
                ended.push(slot.clone());
            }
        }
        if !ended.is_empty() {
            ended.sort();
            self.write_changes(&ended, self.is_driving(), commit);
        }
        let mut slots: Vec<LogicalNodeId> = Vec::new();
        for claim in &claims.taken {
            claim.apply(&mut self.cluster, commit.at);
            let (slot, lease) = (claim.orphan().slot.clone(), claim.orphan().description());
            let done = if claim.is_adoption() { "adopted" } else { "marked for destruction" };
            let text = format!("orphan {lease} at provider {} {done} by {who}", claim.provider());
            self.recorder.record(Subject::Slot(slot.clone()), "claim", &text, commit.at, commit);
            slots.push(slot);
        }
        if !slots.is_empty() {
            slots.sort();
            slots.dedup();
            self.write_changes(&slots, self.is_driving(), commit);
            // The next pass then starts to supervise them.
            self.recorder.mark_unwritten(slots);
        }
    }
}
