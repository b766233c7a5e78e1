//! A group together with its place in the file, for the readers that run after all groups are known.

use std::sync::Arc;

use driver_syntax::{diagnostics::diagnostic::Report, parse::reader::Section};
use reconciler_core::desired::{GroupSettings, NodeSpec, PlacementRules, Policy, RunNodeGroupSpec};

/// A group with a valid name, count and provider.
pub struct ParsedGroup<'d> {
    /// The group's table.
    pub(crate) section: Section<'d>,
    pub group: RunNodeGroupSpec,
    pub settings: GroupSettings,
    /// The group's providers and placement keys, as written.
    pub rules: PlacementRules,
    /// True if the group has no surge, but a rolling restart may give it one.
    pub may_surge: bool,
}

impl<'d> ParsedGroup<'d> {
    /// The table at `path` below the group, such as `["policy", "update"]`. Its keys and its type
    /// have been checked already.
    pub fn table(&self, path: &[&str]) -> Section<'d> {
        let open = |table: Section<'d>, key: &&str| table.sub_free(key, "", &mut Report::default());
        path.iter().fold(self.section.clone(), open)
    }

    /// Changes the spec of the group's nodes, and with it the revision.
    pub fn edit_spec(&mut self, edit: impl FnOnce(NodeSpec) -> NodeSpec) {
        let spec = edit(NodeSpec::clone(&self.group.spec));
        (self.group.revision, self.group.spec) = (spec.revision(), Arc::new(spec));
    }

    /// The group's policy, to change it.
    pub fn policy_mut(&mut self) -> &mut Policy {
        Arc::make_mut(&mut self.group.policy)
    }
}
