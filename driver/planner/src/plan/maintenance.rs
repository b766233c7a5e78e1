//! Checks a change against the windows of the live shape. Those of the target do not count, so a
//! change cannot open a window for itself.

use driver_calendar::Calendar;
use driver_protocol::{Change, Edit, HostAction, OutsideWindow};
use reconciler_core::{
    desired::{ClusterShape, Disruption, Disruptions},
    plan::disruptions,
    time::Timestamp,
    tree::CollectTree as _,
};

use crate::state::StateRef;

impl StateRef<'_> {
    /// The reason that `change`, which leads to `target`, may not begin at `now`.
    pub fn outside_window(
        &self,
        change: &Change,
        target: &ClusterShape,
        now: Timestamp,
    ) -> Option<OutsideWindow> {
        let calendar = Calendar::of(self.shape, now)?;
        let kinds = self.disruptions(change, target);
        calendar.schedule.wait_of(&kinds)?;
        let until = calendar.schedule.first_allowing(&kinds);
        let (names, when) = (Disruption::list(&kinds), calendar.until(&kinds));
        let mut summary = format!("the maintenance windows block this change ({names}) {when}");
        if target.run_settings().maintenance.as_ref() != Some(calendar.settings) {
            summary.push_str("; to change [maintenance] first, apply that edit alone");
        }
        Some(OutsideWindow { kinds, until, summary, non_exhaustive: () })
    }

    fn disruptions(&self, change: &Change, target: &ClusterShape) -> Disruptions {
        let found = || disruptions(self.cluster, self.shape, target);
        match &change.edit {
            // Forgetting a host replaces nodes that are lost.
            Edit::Hosts { action: HostAction::Forget, .. }
            | Edit::MoveVolume(reconciler_core::volume_move::MoveRequest {
                is_restored: true,
                ..
            })
            | Edit::Rollback { .. }
            | Edit::Restore { .. }
            | Edit::Recover { .. }
            | Edit::Pause { .. } => Disruptions::new(),
            Edit::Resume { .. } => [Disruption::Update].into(),
            // A rolling restart is carried out as an update.
            Edit::Restart { .. } | Edit::RollingRestart { .. } => {
                found().iter().map(|_| Disruption::Restart).collect_tree()
            }
            Edit::None
            | Edit::Counts { .. }
            | Edit::File { .. }
            | Edit::Variables(_)
            | Edit::Down
            | Edit::Stop { .. }
            | Edit::Start { .. }
            | Edit::Run { .. }
            | Edit::Remove { .. }
            | Edit::ClearExpiry { .. }
            | Edit::CancelDeferred
            | Edit::Hosts { .. }
            | Edit::Orphans { .. }
            | Edit::MoveVolume(_)
            | Edit::Migrate { .. } => found(),
        }
    }
}
