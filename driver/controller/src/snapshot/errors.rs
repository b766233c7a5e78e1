//! Lists the comparisons between the errors of new and old nodes.

use reconciler_core::reconcile::{ErrorComparison, ErrorVerdict};

use super::published::Snapshot;

impl Snapshot {
    /// Those of the open updates, and of the finished ones whose new nodes were worse.
    #[doc(hidden)]
    pub fn update_errors(&self) -> Vec<ErrorComparison> {
        let groups = self.shape.groups();
        let all =
            groups.filter_map(|spec| ErrorComparison::of(&self.cluster, &self.shape, &spec.group));
        all.filter(|errors| {
            errors.verdict == ErrorVerdict::Worse || self.cluster.update_of(&errors.group).is_some()
        })
        .collect()
    }
}
