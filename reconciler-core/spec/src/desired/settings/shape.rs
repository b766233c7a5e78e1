//! Reads and sets the [`GroupSettings`] of a shape.

use alloc::sync::Arc;

use crate::{
    desired::{ClusterShape, GroupSettings, ProbeKind, ProbeOptions},
    id::{GroupId, RevisionDigest},
};

impl ClusterShape {
    /// The settings of a group, or `None` if they are all defaults.
    pub fn settings(&self, group: &GroupId) -> Option<&GroupSettings> {
        self.settings.declared.get(group).map(Arc::as_ref)
    }

    /// The same generation with `settings` for `group`. A group that is not declared is ignored.
    #[must_use]
    pub fn with_settings(mut self, group: &GroupId, settings: GroupSettings) -> Self {
        if self.group(group).is_some() {
            self.settings.set(group, settings);
        }
        self
    }

    /// The options of a probe for the nodes of one revision, which may be a revision that is being replaced.
    pub fn probe_options(
        &self,
        group: &GroupId,
        revision: RevisionDigest,
        kind: ProbeKind,
    ) -> Option<&Arc<ProbeOptions>> {
        let settings = if self.group(group).is_some_and(|declared| declared.revision == revision) {
            self.settings(group)
        } else {
            self.settings.of_replaced(group, revision)
        };
        settings?.probes.get(&kind)
    }

    /// The same shape as the successor of `live`: it remembers the settings of replaced revisions while `in_use` says
    /// that nodes run them or that a rollback may restore them.
    #[must_use]
    pub fn with_settings_history(
        mut self,
        live: &Self,
        in_use: impl Fn(&GroupId, RevisionDigest) -> bool,
    ) -> Self {
        let mut replaced = live.settings.history(&live.groups, &self.groups).replaced;
        replaced.retain(|(group, revision, _)| in_use(group, *revision));
        self.settings.replaced = replaced;
        self
    }
}
