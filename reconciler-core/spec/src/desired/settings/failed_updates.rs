//! Records which groups of a shape were rolled back by the driver, and so differ from what the user
//! declared.

use crate::{desired::ClusterShape, id::GroupId, redact::Redacted, util::tree::CollectTree as _};

impl ClusterShape {
    /// The groups whose update failed and was rolled back, each with the reason.
    pub fn failed_updates(&self) -> impl Iterator<Item = (&GroupId, &Redacted)> {
        self.failed_updates.iter()
    }

    /// The same shape with exactly these failed updates.
    #[must_use]
    pub fn with_failed_updates(
        mut self,
        failed: impl IntoIterator<Item = (GroupId, Redacted)>,
    ) -> Self {
        self.failed_updates = failed.into_iter().collect_tree();
        self
    }
}
