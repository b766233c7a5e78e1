//! Stops the writers of a volume for a scheduled backup, and starts them again.
//!
//! The stop is journaled with the slots that it concerns. Whichever driver leads therefore starts exactly
//! those again, also if the backup has failed or its schedule is gone.
#![allow(missing_docs, reason = "internal")]

use alloc::{
    string::{String, ToString},
    vec::Vec,
};

pub use crate::desired::{BackupStop, NewestBackup};
use crate::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec, Scheduled},
    id::{Fence, LogicalNodeId, ProviderName, ResourceName},
    observed::{ClusterState, NodeRecord},
    release,
    time::{Millis, Timestamp},
};

/// The longest that a backup waits for a node to stop or to get ready.
const WAIT_MAX: Millis = Millis::from_secs(10 * 60);

/// A change of the live shape for a backup.
pub struct Switch {
    pub volume: ResourceName,
    pub stops: bool,
    /// May be empty.
    pub slots: Vec<LogicalNodeId>,
    pub target: ClusterShape,
}

/// The next change, if one is due. `is_read` tells whether a run of a schedule has read its volume.
pub fn next_switch(
    observed: &ClusterState,
    desired: &ClusterShape,
    fence: Fence,
    is_read: impl Fn(&ResourceName, u32) -> bool,
    now: Timestamp,
) -> Option<Switch> {
    for (volume, stop) in &desired.timetable.stops {
        // An earlier driver has started the nodes, and its copy may be lost.
        let is_void = stop.slots.is_empty() && stop.fence != fence;
        if is_void || stopping_run(desired, volume) != Some(stop.run) {
            return Some(switch(desired, volume, &stop.slots, None));
        }
        if !stop.slots.is_empty() && is_read(volume, stop.run) {
            let started = BackupStop { fence, slots: Vec::new(), ..stop.clone() };
            return Some(switch(desired, volume, &stop.slots, Some(started)));
        }
    }
    desired.run_settings().backups.keys().find_map(|volume| {
        let run = stopping_run(desired, volume)?;
        // One node may write to two volumes, so their backups take turns.
        let waits = desired.timetable.stops.contains_key(volume)
            || !has_destination(observed, desired, volume)
            || desired.volume_moves.of(volume).is_some()
            || stopped(desired).next().is_some()
            || release::busy(observed, desired).is_some()
            || writers(desired, volume).any(|group| is_updating(observed, group));
        if waits {
            return None;
        }
        let slots: Vec<_> =
            writing_nodes(observed, desired, volume).map(|node| node.slot.clone()).collect();
        Some(switch(
            desired,
            volume,
            &slots,
            Some(BackupStop { run, fence, since: now, slots: slots.clone() }),
        ))
    })
}

/// The provider and the host that keep the backups of `volume`, unless the driver's machine does.
fn destination<'a>(
    desired: &'a ClusterShape,
    volume: &ResourceName,
) -> Option<(&'a ProviderName, &'a str)> {
    let host = desired.run_settings().backups.get(volume)?.host.as_deref()?;
    Some((&desired.volume(volume)?.provider, host))
}

/// False while that host is unreachable, or a new driver has not tried it yet.
fn has_destination(observed: &ClusterState, desired: &ClusterShape, volume: &ResourceName) -> bool {
    destination(desired, volume).is_none_or(|(provider, host)| {
        observed.knows_sites_of(provider) && !observed.outages().contains_key(&(provider, host))
    })
}

/// The unreachable host for which the open backup of `volume` fails before it has stopped any node.
pub fn unreachable_destination<'a>(
    observed: &ClusterState,
    desired: &'a ClusterShape,
    volume: &ResourceName,
) -> Option<&'a str> {
    stopping_run(desired, volume)?;
    let (provider, host) = destination(desired, volume)?;
    let is_down = observed.outages().contains_key(&(provider, host));
    (is_down && !desired.timetable.stops.contains_key(volume)).then_some(host)
}

/// True if the open backup of `volume` waits neither for a move or a stop, nor for a node to run `before` in.
pub fn may_copy(
    observed: &ClusterState,
    desired: &ClusterShape,
    volume: &ResourceName,
    fence: Fence,
    now: Timestamp,
) -> bool {
    if desired.volume_moves.of(volume).is_some() {
        return false;
    }
    let Some(run) = stopping_run(desired, volume) else {
        return !awaits_node(observed, desired, volume, now);
    };
    let Some(stop) = desired.timetable.stops.get(volume).filter(|stop| stop.run == run) else {
        return false;
    };
    if stop.slots.is_empty() {
        return stop.fence == fence;
    }
    let records = stop.slots.iter().filter_map(|slot| observed.record(slot));
    let mut attempts = records.flat_map(|record| record.attempts());
    !attempts.any(|node| node.may_run() && !node.is_cut_off()) || now.since(stop.since) > WAIT_MAX
}

/// A backup may fire during a deploy, or be made up for while a server boots.
fn awaits_node(
    observed: &ClusterState,
    desired: &ClusterShape,
    volume: &ResourceName,
    now: Timestamp,
) -> bool {
    let needs_node =
        desired.run_settings().backups.get(volume).is_some_and(|backup| !backup.before.is_empty());
    let started = desired
        .firings(&Scheduled::Backup(volume.clone()))
        .and_then(|firings| firings.open()?.started);
    needs_node
        && started.is_some_and(|at| now.since(at) <= WAIT_MAX)
        && writing_nodes(observed, desired, volume)
            .any(|node| !node.is_ready() && node.hold.is_none())
}

/// The slots that are stopped for a backup, each with its volume.
pub fn stopped(desired: &ClusterShape) -> impl Iterator<Item = (&ResourceName, &LogicalNodeId)> {
    desired
        .timetable
        .stops
        .iter()
        .flat_map(|(volume, stop)| stop.slots.iter().map(move |slot| (volume, slot)))
}

/// The shape once a person has stopped or started `subjects`, which a backup then leaves alone.
pub fn left_to_person(desired: &ClusterShape, subjects: &[String]) -> Option<ClusterShape> {
    let is_named = |slot: &LogicalNodeId| {
        subjects.is_empty()
            || subjects.iter().any(|name| name == slot.group.as_str() || *name == slot.to_string())
    };
    stopped(desired).find(|(_, slot)| is_named(slot))?;
    let mut next = desired.clone();
    for stop in next.timetable.stops.values_mut() {
        stop.slots.retain(|slot| !is_named(slot));
    }
    Some(next)
}

/// The reachable nodes of services that write to `volume` and should run.
pub fn writing_nodes<'a>(
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
    volume: &'a ResourceName,
) -> impl Iterator<Item = &'a NodeRecord> {
    writers(desired, volume).flat_map(|group| {
        let records = observed.group(&group.group).into_iter().flat_map(|seen| seen.records());
        records.map(AsRef::as_ref).filter(|node: &&NodeRecord| {
            node.slot.index < group.count
                && !group.power.is_off(node.slot.index)
                && !node.is_cut_off()
        })
    })
}

fn writers<'a>(
    desired: &'a ClusterShape,
    volume: &'a ResourceName,
) -> impl Iterator<Item = &'a RunNodeGroupSpec> {
    desired.groups().map(AsRef::as_ref).filter(|group: &&RunNodeGroupSpec| {
        group.policy.kind == GroupKind::Service
            && !group.spec.is_one_off()
            && group
                .spec
                .volume_mounts()
                .iter()
                .any(|mount| mount.name == *volume && !mount.read_only)
    })
}

/// An update must be able to verify its nodes. One that is paused or held may last for days.
fn is_updating(observed: &ClusterState, group: &RunNodeGroupSpec) -> bool {
    observed.rollout(&group.group).is_some_and(|update| !update.paused)
        && observed
            .group(&group.group)
            .is_some_and(|seen| seen.hold().is_none() && seen.held() == 0)
}

/// The number of the open backup of `volume`, if that stops the writers.
fn stopping_run(desired: &ClusterShape, volume: &ResourceName) -> Option<u32> {
    desired.run_settings().backups.get(volume).filter(|backup| backup.stop)?;
    Some(desired.firings(&Scheduled::Backup(volume.clone()))?.open()?.number)
}

fn switch(
    desired: &ClusterShape,
    volume: &ResourceName,
    slots: &[LogicalNodeId],
    entry: Option<BackupStop>,
) -> Switch {
    let stops = entry.as_ref().is_some_and(|stop| !stop.slots.is_empty());
    let mut target = if slots.is_empty() { desired.clone() } else { desired.next_aside() };
    for slot in slots {
        // The file may have switched the whole group off meanwhile.
        let Some(group) = target.group(&slot.group).filter(|group| !group.power.is_all_off())
        else {
            continue;
        };
        let power = group.power.switched_slot(slot.index, stops, group.count);
        target = target
            .with_power([(slot.group.clone(), power)].into())
            .at_generation(target.generation);
    }
    target.timetable.stops.remove(volume);
    target.timetable.stops.extend(entry.map(|stop| (volume.clone(), stop)));
    Switch { volume: volume.clone(), stops, slots: slots.to_vec(), target }
}
