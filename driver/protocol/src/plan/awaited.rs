//! Tells the nodes that a plan only waits for from those that it repairs. JSON calls both `repair`.

use reconciler_core::plan::Change;

use super::model::{ChangeKind, ChangeView, Plan, PlanGroupView};

impl ChangeView {
    /// True for a node that is still starting, or whose job is still running.
    pub fn is_awaited(&self) -> bool {
        self.kind == ChangeKind::Repair && Change::only_awaits(&self.why)
    }
}

impl Plan {
    /// The number of nodes in [`Self::repair`] that the plan only waits for.
    pub fn awaited(&self) -> u32 {
        count_awaited(&self.groups)
    }
}

pub(crate) fn count_awaited(groups: &[PlanGroupView]) -> u32 {
    let changes = groups.iter().flat_map(|group| &group.changes);
    u32::try_from(changes.filter(|change| change.is_awaited()).count()).unwrap_or(u32::MAX)
}
