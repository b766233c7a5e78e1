//! Builds a new state from the lines of a fixture. It cannot change an existing state.

use alloc::vec::Vec;
use core::ops::Deref;

use triomphe::UniqueArc;

use super::{ClusterState, NodeRecord, ProviderState, Rollout};
use crate::{
    effect::OwnedLease,
    hold::Hold,
    id::{GroupId, ProviderName},
    time::Timestamp,
};

/// A state under construction.
#[derive(Debug, Default)]
pub struct Draft(ClusterState);

impl Draft {
    /// Sets the latest time seen.
    pub const fn set_latest(&mut self, at: Timestamp) {
        self.0.latest = at;
    }

    /// Sets the state of a provider.
    pub fn set_provider(&mut self, name: ProviderName, provider: ProviderState) {
        self.0.providers.insert(name, provider);
    }

    /// Sets the update of a group.
    pub fn set_rollout(&mut self, group: GroupId, rollout: Rollout) {
        self.0.rollouts.insert(group, rollout);
    }

    /// Sets the facts of a group that belong to no slot.
    pub fn set_group(
        &mut self,
        name: &GroupId,
        hold: Option<Hold>,
        reaped_at: Timestamp,
        doubts: Vec<(Timestamp, u32)>,
    ) {
        if let Some(group) = self.0.group_mut(name) {
            group.hold = hold;
            group.reaped_at = reaped_at;
            group.doubts = doubts;
        }
    }

    /// Sets the record of a slot, and keeps its derived fields as they are.
    pub fn set_record(&mut self, record: NodeRecord) {
        self.0.place(UniqueArc::new(record));
    }

    /// Adds an orphan to the group of its slot.
    pub fn add_orphan(&mut self, provider: ProviderName, orphan: OwnedLease) {
        if let Some(group) = self.0.group_mut(&orphan.slot.group) {
            group.orphans.entry(provider).or_default().push(orphan);
        }
    }

    /// The state, with no slot marked as changed.
    pub fn finish(mut self) -> ClusterState {
        drop(self.0.take_dirty());
        self.0
    }
}

impl Deref for Draft {
    type Target = ClusterState;

    fn deref(&self) -> &ClusterState {
        &self.0
    }
}
