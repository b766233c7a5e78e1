//! Journals claimed orphans, cleans up orphans automatically, and commits migrations.

use checkpoint::{model::event::Subject, store::Commit};
use driver_protocol::Edit;
use reconciler_core::{
    id::LogicalNodeId,
    orphan::{self, OrphanAction},
    reconcile::is_migrated,
    time::Timestamp,
};

use super::state::Controller;
use crate::moves::orphans::{Claims, full_name};

impl Controller {
    /// Gives the orphans of a confirmed plan their records, in the commit that confirms it.
    pub(super) fn record_claims(&mut self, claims: &Claims, who: &str, commit: &mut Commit) {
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

    /// Begins to destroy the orphans that have outlasted `orphans.destroy_after`.
    pub fn clean_up_orphans(&mut self, now: Timestamp) -> Option<Commit> {
        if !self.is_driving() {
            return None;
        }
        let fence = self.fence();
        let due = orphan::overdue(&mut self.cluster, self.desired.shape(), fence);
        if due.is_empty() {
            return None;
        }
        let orphans = due.iter().map(|(provider, lease)| full_name(provider, lease)).collect();
        let change = Edit::Orphans { action: OrphanAction::Destroy, orphans }.into();
        let who = "the driver (orphans.destroy_after)".to_owned();
        Some(self.confirm_own(&change, who, now).unwrap_or_else(|refusal| {
            let text = format!("cannot clean up orphans: {}", refusal.message);
            self.record_event("claim", &text, now)
        }))
    }

    /// Raises the provider generation of each group whose migration has finished. This is journaled
    /// together with the records that finished it.
    pub(super) fn commit_migrations(&mut self, commit: &mut Commit) {
        let open = self.desired.shape().open_migrations();
        let done = open.filter(|(group, _)| is_migrated(&self.cluster, group));
        let done: Vec<_> = done.map(|(group, generation)| (group.clone(), generation)).collect();
        for (group, generation) in done {
            self.desired.commit_migration(&group.group, generation, commit);
            let text = format!(
                "the migration to provider {} is committed; provider generation {generation}",
                group.spec.provider
            );
            let subject = Subject::Group(group.group.clone());
            self.recorder.record(subject, "migration", &text, commit.at, commit);
        }
    }
}
