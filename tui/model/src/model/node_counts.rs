//! Counts each group's nodes by status. Computed once per snapshot, so that drawing stays cheap.

use std::collections::BTreeMap;

use driver_protocol::RunView;
use reconciler_core::{id::GroupId, tree::CollectTree as _};
use tui_kit::style::badge::Badge;

#[derive(Clone, Debug, Default)]
pub struct NodeCounts(BTreeMap<GroupId, Vec<(Badge, usize)>>);

impl NodeCounts {
    pub fn new(view: &RunView) -> Self {
        let groups = view.nodes.chunk_by(|a, b| a.slot.group == b.slot.group).filter_map(|nodes| {
            let mut counts: [Option<(Badge, usize)>; Badge::RANKS] = [None; Badge::RANKS];
            for badge in nodes.iter().map(Badge::of) {
                let (_, count) = counts.get_mut(badge.rank)?.get_or_insert((badge, 0));
                *count = count.saturating_add(1);
            }
            Some((nodes.first()?.slot.group.clone(), counts.into_iter().flatten().collect()))
        });
        Self(groups.collect_tree())
    }

    /// The non-zero counts of a group, worst first.
    pub fn of(&self, group: &GroupId) -> &[(Badge, usize)] {
        self.0.get(group).map_or(&[], Vec::as_slice)
    }
}
