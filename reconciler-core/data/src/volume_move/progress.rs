//! Decides the next step of the move in progress, and ends it.

use alloc::{collections::BTreeSet, string::String, sync::Arc};

use super::copies::{copies_in_the_way, has_all_copies, keep_copy};
use crate::{
    desired::{ClusterShape, Location, NodeSpec, ResourceSpec, VolumeMove},
    id::{LogicalNodeId, ResourceId, ResourceName},
    observed::{ClusterState, NodeRecord, ProviderMetadata},
    redact::Redacted,
    resource::ResourceFact,
    run_record::{Arrival, RunFact},
    time::{Millis, Timestamp},
};

/// The longest that a move waits before its copy. Its nodes may be down meanwhile.
pub const WAIT_MAX: Millis = Millis::from_secs(10 * 60);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    Wait,
    /// No node can write to the volumes any more.
    Copy,
    /// The data is on the new host already.
    Finish,
    Fail(MoveFailure),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MoveFailure {
    #[error("the run went down")]
    Down,
    #[error("host {0} is unreachable")]
    Unreachable(String),
    #[error("volume `{0}` is lost or being deleted")]
    Gone(ResourceName),
    #[error("the old copy is lost or being deleted")]
    NoOldCopy,
    #[error("{0} was not removed in time")]
    NodeStays(LogicalNodeId),
    #[error("{0} did not finish its last step in time")]
    ResourceBusy(ResourceId),
}

/// The next step of `open`, which this driver has followed for the time `waited`.
pub fn progress(
    observed: &ClusterState,
    desired: &ClusterShape,
    open: &VolumeMove,
    waited: Millis,
) -> Progress {
    if desired.origin().down {
        return Progress::Fail(MoveFailure::Down);
    }
    if let Some(host) = unreachable_host(observed, open) {
        return Progress::Fail(MoveFailure::Unreachable(host.clone()));
    }
    if open.is_return && !has_all_copies(observed, open, &open.to) {
        return Progress::Fail(MoveFailure::NoOldCopy);
    }
    let mut awaited = None;
    for name in &open.volumes {
        let Some(record) = observed
            .resource(&ResourceId::volume(name.clone()))
            .filter(|record| record.deletion.is_none() && (open.is_restored || !record.is_gone()))
        else {
            return Progress::Fail(MoveFailure::Gone(name.clone()));
        };
        if record.pending.is_some() {
            awaited = Some(MoveFailure::ResourceBusy(record.id.clone()));
        }
    }
    let may_write = |node: &&NodeRecord| node.may_own() && (!node.is_completed() || node.is_open());
    if let Some(node) = attempts_with(observed, &open.volumes).find(may_write) {
        awaited = Some(MoveFailure::NodeStays(node.slot.clone()));
    }
    if let Some(copy) = copies_in_the_way(observed, open).next() {
        awaited = Some(MoveFailure::ResourceBusy(copy.clone()));
    }
    match awaited {
        Some(failure) if waited > WAIT_MAX => Progress::Fail(failure),
        Some(_) => Progress::Wait,
        None if open.is_restored || open.is_return => Progress::Finish,
        None => Progress::Copy,
    }
}

/// Gives the records the new host, and keeps the old copies. The result and the records belong in one commit.
pub fn finish(
    observed: &mut ClusterState,
    desired: &ClusterShape,
    open: &VolumeMove,
    now: Timestamp,
) -> ClusterShape {
    for name in &open.volumes {
        let id = ResourceId::volume(name.clone());
        let Some(record) = observed.resource(&id).cloned() else { continue };
        let Some(volume) = record.spec.as_volume() else { continue };
        if !open.is_restored {
            keep_copy(observed, desired, name, volume, record.handle.clone());
        }
        let moved = Arc::new(ResourceSpec::Volume(volume.on_host(&open.to)));
        observed.fold_resource(&id, ResourceFact::Moved(moved), now);
    }
    if !open.is_restored && !open.is_return {
        let arrival = Arrival { moved: open.clone(), has_served: false };
        observed.fold_run_record(RunFact::Arrival(Some(arrival)));
    }
    let mut next = desired.clone();
    next.volume_moves.open = None;
    next
}

/// The shape in which the nodes return to the old host. The volumes that were `copied` stay on the new one as copies.
pub fn fail(
    observed: &mut ClusterState,
    desired: &ClusterShape,
    open: &VolumeMove,
    copied: &[ResourceName],
    why: &Redacted,
) -> ClusterShape {
    for name in copied {
        let Some(volume) = desired.volume(name) else { continue };
        keep_copy(observed, desired, name, volume, ProviderMetadata::default());
    }
    for name in &open.volumes {
        observed.fold_run_record(RunFact::MoveFailure(name.clone(), Some(why.clone())));
    }
    undone(desired.next_aside(), open)
}

pub(super) fn undone(mut shape: ClusterShape, open: &VolumeMove) -> ClusterShape {
    shape.volume_moves.open = None;
    open.volumes.iter().fold(shape, |shape, name| shape.with_volume_on(name, &open.from))
}

/// A host that the move needs and cannot reach.
pub(super) fn unreachable_host<'a>(
    observed: &ClusterState,
    open: &'a VolumeMove,
) -> Option<&'a String> {
    let source = (!open.is_restored).then_some(&open.from);
    source.into_iter().chain([&open.to]).find(|host| {
        observed.is_unreachable(&Location::new(open.provider.clone(), Some(String::clone(host))))
    })
}

pub(super) fn mounts_any(spec: &NodeSpec, volumes: &BTreeSet<ResourceName>) -> bool {
    spec.volume_mounts().iter().any(|mount| volumes.contains(&mount.name))
}

/// The attempts that mount one of `volumes`, including those that were left behind on a host.
pub(super) fn attempts_with<'a>(
    observed: &'a ClusterState,
    volumes: &'a BTreeSet<ResourceName>,
) -> impl Iterator<Item = &'a NodeRecord> {
    let records = observed.groups().flat_map(|(_, group)| group.records());
    let attempts = records.flat_map(|record| record.attempts().chain(record.left_behind()));
    attempts.filter(|node| mounts_any(&node.spec, volumes))
}
