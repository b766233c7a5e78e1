//! Predicts what happens to each resource, by asking its reconciler for the next step.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use super::deletion::{Deletions, exists, user};
use crate::{
    desired::{ClusterShape, ResourceSpec},
    id::{LogicalNodeId, ResourceId},
    observed::ClusterState,
    reconcile::resource_demand,
    resource::{
        ResourceAction, ResourceDemand, ResourceFact, ResourceRecord, ResourceState, ResourceStep,
        decide,
    },
    time::Timestamp,
    util::tree::CollectTree as _,
};

/// The kind of change that a plan makes to a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ResourceChangeKind {
    /// It is created.
    Create,
    /// It is changed in place.
    Update,
    /// It is removed and created again. It holds no data.
    Replace,
    /// It is removed. It holds no data.
    Remove,
    /// It is deleted with its data.
    Delete,
    /// It stays with its data, although it is no longer wanted or was about to be deleted.
    Keep,
    /// Nothing can happen until a person acts, because its data is lost.
    Held,
}

impl ResourceChangeKind {
    /// The name in JSON and in plans.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Update => "update",
            Self::Replace => "replace",
            Self::Remove => "remove",
            Self::Delete => "delete",
            Self::Keep => "keep",
            Self::Held => "held",
        }
    }
}

/// The change to one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResourceChange {
    /// The resource.
    pub id: ResourceId,
    /// The kind of change.
    pub kind: ResourceChangeKind,
    /// The [`ResourceFact::Deletion`] to fold when the plan is confirmed, if any.
    pub on_confirm: Option<ResourceFact>,
}

/// A plan cannot make the change that was requested for a resource.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ResourceRefusal {
    /// The volume to delete does not exist.
    #[error("there is no volume `{}`", .0.name)]
    Unknown(ResourceId),
    /// The volume to delete is external.
    #[error("{0} is external, so Levelhead does not delete it")]
    External(ResourceId),
    /// A node uses the volume to delete.
    #[error("cannot delete {0}, because {1} uses it")]
    InUse(ResourceId, LogicalNodeId),
    /// The new spec of a volume needs another place for its data.
    #[error("cannot change {0}, because its data would have to move")]
    WouldMove(ResourceId),
    /// The resource must be created again, but its nodes stay.
    #[error("cannot change {0} while {1} uses it")]
    CannotReplace(ResourceId, LogicalNodeId),
}

/// Plans the resources of the change from `base` to `target`. Unchanged ones are left out.
///
/// # Errors
///
/// Refuses a deletion that is not possible, and a changed spec that could never be applied.
pub fn project_resources(
    observed: &ClusterState,
    (base, target): (&ClusterShape, &ClusterShape),
    deletions: &Deletions,
    now: Timestamp,
) -> Result<Vec<ResourceChange>, ResourceRefusal> {
    deletions.named().try_for_each(|id| check_deletable(observed, id))?;
    let recorded = observed.resources().map(|record| &record.id);
    let ids: BTreeSet<&ResourceId> = recorded.chain(target.resources().keys()).collect_tree();
    let mut changes = Vec::new();
    for id in ids {
        let record = observed.resource(id).map(AsRef::as_ref);
        let [before, wanted] = [base, target].map(|it| resource_demand(observed, it, id).wanted);
        let deletion = record.and_then(|it| deletions.of(it, wanted.is_some(), observed, target));
        let withdraws = record.is_some_and(|record| deletions.withdraws_from(record));
        let on_confirm =
            (deletion.is_some() || withdraws).then_some(ResourceFact::Deletion(deletion));
        let kind = if deletion.is_some() {
            Some(ResourceChangeKind::Delete)
        } else if wanted.is_some() && target.move_of(id).is_some() {
            Some(ResourceChangeKind::Update)
        } else {
            let record = record.cloned().map(|record| settled(record, withdraws));
            let kind = predict(record.as_ref(), wanted, now);
            if before != wanted {
                check_possible(observed, target, id, kind)?;
            }
            let is_left = before.is_some() && wanted.is_none();
            let has_data = record.is_some_and(|record| record.holds_data() && !record.is_gone());
            let stays = withdraws || (is_left && has_data);
            kind.or(stays.then_some(ResourceChangeKind::Keep))
        };
        changes.extend(kind.map(|kind| ResourceChange { id: id.clone(), kind, on_confirm }));
    }
    Ok(changes)
}

/// The record without what only delays its next step.
fn settled(mut record: ResourceRecord, withdraws: bool) -> ResourceRecord {
    (record.pending, record.failure) = (None, None);
    record.deletion = record.deletion.filter(|_| !withdraws);
    record
}

fn predict(
    record: Option<&ResourceRecord>,
    wanted: Option<&Arc<ResourceSpec>>,
    now: Timestamp,
) -> Option<ResourceChangeKind> {
    Some(match decide(record, ResourceDemand::new(wanted, false), now) {
        ResourceStep::Act(ResourceAction::Ensure, _) if record.is_some_and(|it| !it.is_gone()) => {
            ResourceChangeKind::Update
        }
        ResourceStep::Act(ResourceAction::Ensure, _) => ResourceChangeKind::Create,
        ResourceStep::Act(..) if record?.deletion.is_some() => ResourceChangeKind::Delete,
        ResourceStep::Act(..) if wanted.is_some() => ResourceChangeKind::Replace,
        ResourceStep::Act(..) => ResourceChangeKind::Remove,
        ResourceStep::NeedsOperator => ResourceChangeKind::Held,
        ResourceStep::Steady
        | ResourceStep::Wait(_)
        | ResourceStep::WaitForNodes
        | ResourceStep::Inspect
        | ResourceStep::Forget
        | _ => return None,
    })
}

fn check_deletable(observed: &ClusterState, id: ResourceId) -> Result<(), ResourceRefusal> {
    match observed.resource(&id) {
        Some(record) if !record.holds_data() => Err(ResourceRefusal::External(id)),
        Some(record) if exists(record) => match user(observed, &id) {
            Some(slot) => Err(ResourceRefusal::InUse(id, slot.clone())),
            None => Ok(()),
        },
        Some(_) | None => Err(ResourceRefusal::Unknown(id)),
    }
}

/// Refuses a newly declared spec that the reconciler would wait for without end.
fn check_possible(
    observed: &ClusterState,
    target: &ClusterShape,
    id: &ResourceId,
    kind: Option<ResourceChangeKind>,
) -> Result<(), ResourceRefusal> {
    let is_lost = observed.resource(id).is_some_and(|it| it.state == ResourceState::Lost);
    if kind == Some(ResourceChangeKind::Held) && !is_lost {
        return Err(ResourceRefusal::WouldMove(id.clone()));
    }
    let is_needed =
        || target.groups().any(|group| group.count > 0 && group.spec.resources().contains(id));
    if kind == Some(ResourceChangeKind::Replace)
        && is_needed()
        && let Some(slot) = user(observed, id)
    {
        return Err(ResourceRefusal::CannotReplace(id.clone(), slot.clone()));
    }
    Ok(())
}
