//! Journals the end of a volume's move.

use std::sync::Arc;

use checkpoint::{model::event::Subject, store::Commit};
use reconciler_core::{
    desired::VolumeMove, id::ResourceName, redact::Redacted, resource::ResourceFact,
    time::Timestamp, volume_move,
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
                (next, [vec!["done".to_owned()], notes.clone()].concat())
            }
            MoveEnd::Failed { why, copied } => {
                let next = volume_move::fail(&mut self.cluster, &live, open, copied, why);
                (next, vec![format!("failed: {why}")])
            }
        };
        let mut commit = Commit { at: now, ..Commit::default() };
        let names: Vec<_> = open.volumes.iter().map(ResourceName::as_str).collect();
        for text in texts {
            let text = format!("move of {} to host {}: {text}", names.join(", "), open.to);
            self.recorder.record(Subject::Run, "resource", &text, now, &mut commit);
        }
        self.desired.set_aside(next, &mut commit);
        self.drop_reused_copies(now);
        self.schedule_resources(false, now);
        self.mark_all();
        commit
    }

    pub(super) fn drop_reused_copies(&mut self, now: Timestamp) {
        for id in volume_move::reused_copies(&self.cluster) {
            self.fold_resource(&id, ResourceFact::GivenUp, now);
        }
    }
}
