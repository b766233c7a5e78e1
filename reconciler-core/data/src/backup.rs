//! The rules of scheduled backups: when one may stop its writers, and which archives `keep` deletes.

use alloc::{boxed::Box, collections::BTreeSet, string::String, vec::Vec};

pub use crate::desired::{ArchiveQuality, NewestBackup};
use crate::{
    desired::{BackupFile, ClusterShape, GroupKind, RunNodeGroupSpec, Scheduled, VolumeSpec},
    id::{ProviderName, ResourceName},
    observed::{ClusterState, NodeRecord},
    release,
    run_record::{DataAction, Reversion, VolumeAction, VolumeWork},
    time::{Millis, Timestamp},
};

/// The longest that a copy pauses the writers of its volume. An agent that is silent for 25 seconds is lost.
pub const PAUSE_MAX: Millis = Millis::from_secs(20);

/// The archives that `keep` deletes. `archives` has the oldest first.
///
/// Failed backups must not push out the good ones. So an archive goes only once `keep` newer ones are
/// at least as good. With `keep = 2`, two good archives stay however many backups fail after them.
///
/// The backups of a reverted volume have its old data, so they push out none of the earlier ones.
pub fn expired(
    archives: &[BackupFile],
    keep: u32,
    reversion: Option<&Reversion>,
) -> Vec<BackupFile> {
    let mut expired = Vec::new();
    let mut rest = archives;
    while let Some((archive, newer)) = rest.split_first() {
        let successors = newer.iter().filter(|other| can_replace(other, archive)).count();
        let is_spared = reversion.is_some_and(|found| found.spared.contains(&archive.path));
        if successors >= keep.max(1) as usize && !is_spared {
            expired.push(archive.clone());
        }
        rest = newer;
    }
    expired
}

/// A volume that is suddenly empty has more likely lost its files than been cleared.
fn can_replace(newer: &BackupFile, older: &BackupFile) -> bool {
    newer.quality >= older.quality && (older.is_empty || !newer.is_empty)
}

/// A machine that has returned with an earlier disk.
pub struct RevertedMachine {
    /// Its names as a host.
    pub hosts: Vec<String>,
    /// The providers that keep their data on the driver's machine, if it is that one.
    pub local_providers: Option<Vec<ProviderName>>,
    /// The last moment that its disk is known to have.
    pub to: Timestamp,
}

impl RevertedMachine {
    /// With `None`, `host` means the driver's machine.
    fn is(&self, host: Option<&String>) -> bool {
        host.map_or(self.local_providers.is_some(), |host| self.hosts.contains(host))
    }

    fn has(&self, volume: &VolumeSpec) -> bool {
        match &volume.site {
            Some(host) => self.hosts.contains(host),
            None => self.local_providers.iter().flatten().any(|name| *name == volume.provider),
        }
    }
}

/// The volumes on `machine`, each with the archives that may have what it has lost.
///
/// A volume that awaits a decision already is left out, because its later backups lack that data too.
pub fn reversions(
    observed: &ClusterState,
    desired: &ClusterShape,
    machine: &RevertedMachine,
) -> Vec<(ResourceName, Reversion)> {
    let mut found = Vec::new();
    for record in observed.resources().filter(|record| !record.is_gone()) {
        let name = &record.id.name;
        let is_there = record.spec.as_volume().is_some_and(|volume| machine.has(volume));
        if !is_there || observed.run_record().reverted.contains_key(name) {
            continue;
        }

        let mut reversion = Reversion { newer: None, spared: BTreeSet::new() };
        if let Some(firings) = observed.firings(desired, &Scheduled::Backup(name.clone())) {
            reversion.spared.extend(firings.archives.iter().map(|archive| archive.path.clone()));
            // An archive on that machine has gone with the rest of its disk.
            reversion.newer = firings
                .newest
                .clone()
                .filter(|newest| newest.at > machine.to && !machine.is(newest.host.as_ref()));
        }
        found.push((name.clone(), reversion));
    }
    found
}

/// The action that the schedule of `volume` declares.
pub(crate) fn action(desired: &ClusterShape, volume: &ResourceName) -> Option<DataAction> {
    let spec = desired.volume(volume)?.clone();
    let stop = desired.run_settings().backups.get(volume)?.stop;
    let work = VolumeWork::new(volume.clone(), spec, VolumeAction::ScheduledBackup);
    Some(DataAction::Volume(Box::new(VolumeWork { stop, ..work })))
}

/// True if the user accepts a copy whose files are from different moments, with `stop = false`.
pub fn may_change(desired: &ClusterShape, work: &VolumeWork) -> bool {
    let declared = desired.run_settings().backups.get(&work.volume);
    !work.stops_nodes() && declared.is_some_and(|backup| backup.never_stops)
}

/// True if `work` may pause the writers that run, so that it copies their volume at one moment.
///
/// They keep their processes and connections, so no guardrail or maintenance window applies.
pub fn may_pause(desired: &ClusterShape, work: &VolumeWork) -> bool {
    let is_copy = !work.is_restore() && !work.deletes_snapshot && !work.keeps_current;
    is_copy && !may_change(desired, work)
}

/// True if the schedule of `volume` has a run that has not ended.
pub(crate) fn is_open(
    observed: &ClusterState,
    desired: &ClusterShape,
    volume: &ResourceName,
) -> bool {
    let firings = observed.firings(desired, &Scheduled::Backup(volume.clone()));
    desired.run_settings().backups.contains_key(volume)
        && firings.is_some_and(|firings| firings.open().is_some())
}

/// False while a stop of the writers would disturb a deploy, or might be in vain.
pub(crate) fn may_stop(
    observed: &ClusterState,
    desired: &ClusterShape,
    volume: &ResourceName,
) -> bool {
    // A new driver may not have tried the host yet.
    destination(desired, volume).is_none_or(|(provider, _)| observed.knows_sites_of(provider))
        // A host that never returns must not end the backups.
        && release::busy(observed, desired).is_none_or(|busy| busy.unreachable_host.is_some())
        && !writers(desired, volume).any(|group| is_updating(observed, group))
}

/// The provider and the host that keep the backups of `volume`, unless the driver's machine does.
fn destination<'a>(
    desired: &'a ClusterShape,
    volume: &ResourceName,
) -> Option<(&'a ProviderName, &'a str)> {
    let host = desired.run_settings().backups.get(volume)?.host.as_deref()?;
    Some((&desired.volume(volume)?.provider, host))
}

/// That host, if it is unreachable.
pub(crate) fn unreachable_destination<'a>(
    observed: &ClusterState,
    desired: &'a ClusterShape,
    volume: &ResourceName,
) -> Option<&'a str> {
    let (provider, host) = destination(desired, volume)?;
    observed.outages().contains_key(&(provider, host)).then_some(host)
}

/// True if `before` needs a node that is still starting. A backup may fire during a deploy, or be made up
/// for while a server boots.
pub(crate) fn awaits_node(
    observed: &ClusterState,
    desired: &ClusterShape,
    volume: &ResourceName,
) -> bool {
    desired.run_settings().backups.get(volume).is_some_and(|backup| !backup.before.is_empty())
        && writing_nodes(observed, desired, volume)
            .any(|node| !node.is_ready() && node.hold.is_none())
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
