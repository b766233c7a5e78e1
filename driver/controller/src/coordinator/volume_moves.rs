//! Journals the end of a volume's move.

use std::sync::Arc;

use checkpoint::{
    model::event::{EventData, Subject},
    store::Commit,
};
use driver_protocol::Edit;
use reconciler_core::{
    desired::VolumeMove,
    fold::Fact,
    id::ResourceName,
    redact::Redacted,
    resource::ResourceFact,
    run_record::{Arrival, RunFact},
    time::{Millis, Timestamp},
    volume_move::{self, Verdict},
};

use super::state::Controller;

/// The result of a move.
pub enum MoveEnd {
    /// The data is on the new host. Each note names something that the copy did not keep.
    Arrived { notes: Vec<String> },
    /// The volumes that were `copied` are on both hosts.
    Failed { why: Redacted, copied: Vec<ResourceName> },
}

impl Controller {
    /// Ends `open`. The records that change belong in the same commit.
    pub fn end_volume_move(&mut self, open: &VolumeMove, end: &MoveEnd, now: Timestamp) -> Commit {
        let live = Arc::clone(self.shape());
        let (next, texts) = match end {
            MoveEnd::Arrived { notes } => {
                let next = volume_move::finish(&mut self.cluster, &live, open, now);
                let state = if open.is_restored || open.is_return { "done" } else { "copied" };
                (next, [vec![state.to_owned()], notes.clone()].concat())
            }
            MoveEnd::Failed { why, copied } => {
                let next = volume_move::fail(&mut self.cluster, &live, open, copied, why);
                (next, vec![format!("failed: {why}")])
            }
        };
        let mut commit = Commit { at: now, ..Commit::default() };
        for text in texts {
            self.record_move(open, &text, &mut commit);
        }
        self.desired.set_aside(next, &mut commit);
        self.drop_reused_copies(now);
        if open.is_return {
            self.release_stuck_slots(open, &mut commit);
        }
        self.schedule_resources(false, now);
        self.mark_all();
        commit
    }

    /// Follows the nodes of a move that has been copied, for which this driver has `waited`.
    pub fn judge_arrival(&mut self, waited: Millis, now: Timestamp) -> Option<Commit> {
        let arrival = self.cluster.run_record().arrival.clone()?;
        let mut commit = Commit { at: now, ..Commit::default() };
        let moved = &arrival.moved;
        let text = match volume_move::judge_arrival(&self.cluster, self.shape(), &arrival, waited) {
            Verdict::Wait => return None,
            Verdict::Served => {
                let served = Arrival { has_served: true, ..arrival };
                self.cluster.fold_run_record(RunFact::Arrival(Some(served)));
                return Some(commit);
            }
            Verdict::Done => "done".to_owned(),
            Verdict::Stay(why) => format!("the data stays there, although {why}"),
            Verdict::GoBack(why) => {
                let next =
                    volume_move::go_back(&mut self.cluster, self.desired.shape(), moved, &why);
                self.desired.set_aside(next, &mut commit);
                self.release_stuck_slots(moved, &mut commit);
                self.schedule_resources(false, now);
                self.mark_all();
                format!("failed: {why}")
            }
        };
        self.record_move(moved, &text, &mut commit);
        self.cluster.fold_run_record(RunFact::Arrival(None));
        Some(commit)
    }

    /// Forgets the failures of moves that a file or another move has answered. True if there were any.
    pub(super) fn forget_failed_moves(&mut self, edit: &Edit) -> bool {
        let before = Arc::clone(self.cluster.run_record());
        for volume in before.failed_moves.keys() {
            let moves_again =
                self.shape().volume_moves.of(volume).is_some_and(|open| !open.is_return);
            if moves_again || matches!(edit, Edit::File { .. }) {
                self.cluster.fold_run_record(RunFact::MoveFailure(volume.clone(), None));
            }
        }
        before.failed_moves != self.cluster.run_record().failed_moves
    }

    fn release_stuck_slots(&mut self, moved: &VolumeMove, commit: &mut Commit) {
        let slots = volume_move::stuck_slots(&self.cluster, moved);
        for slot in &slots {
            self.fold(Fact::ReleasedSlot(slot.clone()), commit.at);
            let text = "released by the driver, because its volume returns to its old host";
            self.recorder.record(Subject::Slot(slot.clone()), "hold", text, commit.at, commit);
            self.recorder.attach(EventData::Released, commit);
        }
        self.write_changes(&slots, true, commit);
    }

    fn record_move(&mut self, open: &VolumeMove, text: &str, commit: &mut Commit) {
        let names: Vec<_> = open.volumes.iter().map(ResourceName::as_str).collect();
        let noun = if open.is_return { "return" } else { "move" };
        let text = format!("{noun} of {} to host {}: {text}", names.join(", "), open.to);
        self.recorder.record(Subject::Run, "resource", &text, commit.at, commit);
    }

    pub(super) fn drop_reused_copies(&mut self, now: Timestamp) {
        for id in volume_move::reused_copies(&self.cluster) {
            self.fold_resource(&id, ResourceFact::GivenUp, now);
        }
    }
}
