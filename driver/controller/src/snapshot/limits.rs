//! Shows a run's restart budget and retention.

use driver_protocol::{FactView, LimitsView};
use reconciler_core::{id::GroupId, time::Timestamp};

use super::published::Snapshot;

impl Snapshot {
    /// The restart budget as of `now`, and the retention limits.
    pub fn limits(&self, now: Timestamp) -> LimitsView {
        LimitsView::of(&self.shape, self.cluster.restarts(), now)
    }

    /// The facts that `explain` adds to a node of `group`.
    pub(super) fn limit_facts(&self, group: &GroupId) -> impl Iterator<Item = FactView> {
        let LimitsView { restart_budget, retention, .. } = self.limits(self.at);
        let budget = restart_budget.map(|it| {
            let priority = it.priorities.get(group).copied().unwrap_or(0);
            ("restart budget", format!("{it}; its group has priority {priority}"))
        });
        let retention = retention.map(|it| ("retention", it.to_string()));
        budget.into_iter().chain(retention).map(|(name, text)| FactView::text(name, text))
    }
}
