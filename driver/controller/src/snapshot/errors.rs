//! Lists the comparisons between the errors of new and old nodes.

use reconciler_core::{
    reconcile::{ErrorComparison, ErrorVerdict},
    release::probation,
    time::Timestamp,
};

use super::published::Snapshot;

impl Snapshot {
    /// Those of the updates that are open or may yet be rolled back, and of those that fail visitors.
    #[doc(hidden)]
    pub fn update_errors(&self, now: Timestamp) -> Vec<ErrorComparison> {
        let mut all = Vec::new();
        for group in self.shape.groups().map(|spec| &spec.group) {
            let has_failed = self.shape.failed_updates().any(|(failed, _)| failed == group);
            if has_failed {
                let errors = ErrorComparison::rolled_back(&self.cluster, &self.shape, group);
                if errors.verdict == ErrorVerdict::Worse {
                    all.push(errors);
                    continue;
                }
            }

            if let Some(mut errors) = ErrorComparison::of(&self.cluster, &self.shape, group) {
                let until = probation::rolls_back_until(&self.cluster, &self.shape, group);
                errors.rolls_back_until = until.filter(|until| *until > now);
                let is_counted = self.cluster.gateways().readings(group).next().is_some();
                let is_open = self.cluster.rollout(group).is_some();
                let is_news = errors.verdict == ErrorVerdict::Worse || errors.gave_up.is_some();
                if errors.rolls_back_until.is_some() || (is_counted && (is_open || is_news)) {
                    all.push(errors);
                }
            }
        }
        all
    }
}
