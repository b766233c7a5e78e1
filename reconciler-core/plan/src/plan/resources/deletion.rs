//! Decides which volumes a plan deletes. No other code path deletes one.

use alloc::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, Reclaim},
    id::{LogicalNodeId, ResourceId, ResourceName},
    observed::ClusterState,
    resource::{ResourceAction, ResourceRecord, ResourceState},
};

/// The volumes that a person asks to delete. External volumes are never deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum DeleteVolumes {
    /// None, apart from those whose `reclaim` setting applies.
    #[default]
    None,
    /// These volumes. No node may use them.
    Named(BTreeSet<ResourceName>),
    /// The volumes that are no longer declared, and that no node uses.
    Undeclared,
    /// The volumes that are no longer declared, and all others if the run goes down.
    All,
}

/// The effect of a request on the deletion of volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Deletions {
    /// The explicit request.
    pub requested: DeleteVolumes,
    /// True if `reclaim` settings apply: a person applies the file or takes the run down.
    pub reclaims: bool,
    /// True if earlier deletions that have not begun are withdrawn, unless they are planned again.
    pub withdraws: bool,
}

impl Deletions {
    /// The deletion that the plan confirms for `record`, if any.
    pub(super) fn of(
        &self,
        record: &ResourceRecord,
        is_wanted: bool,
        observed: &ClusterState,
        target: &ClusterShape,
    ) -> Option<ResourceAction> {
        if !record.holds_data() || !exists(record) {
            return None;
        }
        let declared = target.resources().get(&record.id);
        let reclaim = declared.unwrap_or(&record.spec).as_volume()?.reclaim;
        let is_named = self.names(&record.id);
        let is_requested = match &self.requested {
            DeleteVolumes::None | DeleteVolumes::Named(_) => is_named,
            DeleteVolumes::Undeclared => {
                !is_wanted && declared.is_none() && user(observed, &record.id).is_none()
            }
            DeleteVolumes::All => !is_wanted,
        };
        let is_reclaimed = self.reclaims && !is_wanted && reclaim != Reclaim::Keep;
        // Naming a volume whose backup keeps failing is the way to delete it without one.
        let skips_backup = record.state == ResourceState::Lost
            || (is_named && record.deletion.is_some() && record.failure.is_some());
        let backs_up = reclaim == Reclaim::BackupThenDelete && !skips_backup;
        let action =
            if backs_up { ResourceAction::BackUpAndRemove } else { ResourceAction::Remove };
        (is_requested || is_reclaimed).then_some(action)
    }

    /// True if the plan withdraws the deletion of `record`, unless it confirms it again.
    pub(super) fn withdraws_from(&self, record: &ResourceRecord) -> bool {
        let has_begun =
            record.pending.as_ref().is_some_and(|it| it.action != ResourceAction::Ensure);
        self.withdraws && record.deletion.is_some() && !has_begun
    }

    pub(super) fn named(&self) -> impl Iterator<Item = ResourceId> {
        let names =
            if let DeleteVolumes::Named(names) = &self.requested { Some(names) } else { None };
        names.into_iter().flatten().cloned().map(ResourceId::volume)
    }

    fn names(&self, id: &ResourceId) -> bool {
        self.named().any(|named| named == *id)
    }
}

/// False if the resource was never created, or was removed.
pub(super) fn exists(record: &ResourceRecord) -> bool {
    record.state != ResourceState::Absent || record.pending.is_some()
}

/// The first slot with a node that uses the resource.
pub(super) fn user<'a>(observed: &'a ClusterState, id: &ResourceId) -> Option<&'a LogicalNodeId> {
    let records = observed.groups().flat_map(|(_, group)| group.records());
    let mut attempts = records.flat_map(|record| record.attempts());
    attempts.find(|it| it.may_own() && it.spec.resources().contains(id)).map(|it| &it.slot)
}
