//! Journals the stops and starts of nodes for scheduled backups.

use std::sync::Arc;

use checkpoint::{model::event::Subject, store::Commit};
use driver_protocol::Edit;
use reconciler_core::{backup, id::ResourceName, time::Timestamp};

use super::state::Controller;
use crate::worklist::mark_changed;

impl Controller {
    /// Makes the next stop or start live, if one is due. The following pass opens a repair for it.
    pub fn switch_for_backup(
        &mut self,
        is_read: impl Fn(&ResourceName, u32) -> bool,
        now: Timestamp,
    ) -> Option<Commit> {
        let switch = backup::next_switch(&self.cluster, self.shape(), self.fence(), is_read, now)?;
        // A group accepts no edit while its rollback is verified.
        if switch.stops
            && switch.slots.iter().any(|slot| self.operations.is_rolling_back(&slot.group))
        {
            return None;
        }
        let old = Arc::clone(self.shape());
        let mut commit = Commit { at: now, ..Commit::default() };
        let verb = if switch.stops { "stopping" } else { "starting" };
        for slot in &switch.slots {
            let text = format!("backup of {}: {verb} {slot}", switch.volume);
            self.recorder.record(Subject::Run, "backup", &text, now, &mut commit);
        }
        self.desired.set_aside(switch.target, &mut commit);
        mark_changed(&mut self.cluster, self.desired.shape(), &old);
        Some(commit)
    }

    /// Keeps a backup from starting the nodes that `edit` stops, or waiting for those that it starts.
    pub(super) fn overrule_backups(&mut self, edit: &Edit, commit: &mut Commit) {
        let (Edit::Stop { subjects } | Edit::Start { subjects }) = edit else { return };
        let Some(shape) = backup::left_to_person(self.shape(), subjects) else { return };
        let plan = commit.shape.as_ref().and_then(|row| row.plan);
        self.desired.set_aside(shape, commit);
        if let Some(row) = &mut commit.shape {
            row.plan = plan;
        }
    }
}
