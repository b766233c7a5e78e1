//! Checks the request for a move, and makes the shape that begins it.

use alloc::{
    collections::BTreeSet,
    string::{String, ToString},
};

use reconciler_value::util::tree::CollectTree as _;

use super::progress::{attempts_with, mounts_any, undone};
use crate::{
    backup,
    desired::{ClusterShape, GroupKind, Location, VolumeMove},
    id::{GroupId, LogicalNodeId, ResourceId, ResourceName},
    observed::ClusterState,
    placement::{barred, has_slot_data},
    release,
    resource::ResourceState,
};

#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MoveRequest {
    pub volume: ResourceName,
    pub to: String,
    /// See [`VolumeMove::is_restored`].
    #[serde(default)]
    pub is_restored: bool,
    /// True if nodes may move although they also have slot data.
    #[serde(default)]
    pub abandon_data: bool,
}

/// The reason that a volume cannot move.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MoveRefusal {
    #[error("the run does not declare it")]
    Undeclared,
    #[error("its provider has no hosts")]
    NoHosts,
    #[error("its provider has no such host")]
    UnknownHost,
    #[error("the run is down")]
    Down,
    #[error("volume `{0}` is external")]
    External(ResourceName),
    #[error("volume `{0}` is not ready")]
    NotReady(ResourceName),
    #[error("volume `{0}` is lost")]
    Lost(ResourceName),
    #[error("it is on host {0}, and is not lost")]
    NotLost(String),
    #[error("host {0} is unreachable")]
    Unreachable(String),
    #[error("for group `{group}`, that host {why}")]
    Barred { group: GroupId, why: String },
    #[error("{0} also has slot data, which does not move")]
    SlotData(LogicalNodeId),
    #[error("volume `{volume}` is moving to host {to}")]
    OtherMove { volume: ResourceName, to: String },
    #[error("a deploy is in progress")]
    Deploy,
    #[error("volume `{0}` is being backed up or restored")]
    Backup(ResourceName),
    #[error("{0} is a job or a command that has not finished")]
    Job(LogicalNodeId),
    #[error("group `{0}` is being updated, or is on hold")]
    Unsettled(GroupId),
}

/// The shape that begins the move. Naming the host that a move in progress comes from cancels it.
///
/// # Errors
///
/// Refuses a move that could not finish, or that would leave a node without its data.
pub fn begin(
    observed: &ClusterState,
    live: &ClusterShape,
    request: &MoveRequest,
) -> Result<ClusterShape, MoveRefusal> {
    let MoveRequest { volume, to, is_restored, .. } = request;
    let provider = &live.volume(volume).ok_or(MoveRefusal::Undeclared)?.provider;
    if let Some(open) = &live.volume_moves.open {
        return match live.volume_moves.of(volume) {
            Some(_) if open.to == *to => Ok(live.clone()),
            Some(_) if open.from == *to => {
                Ok(undone(live.at_generation(live.generation.next()), open))
            }
            Some(_) | None => Err(other_move(open, volume)),
        };
    }
    if let Some(arrival) = &observed.run_record().arrival
        && !arrival.moved.volumes.contains(volume)
    {
        return Err(other_move(&arrival.moved, volume));
    }
    if live.origin().down {
        return Err(MoveRefusal::Down);
    }
    let record = observed.resource(&ResourceId::volume(volume.clone()));
    let recorded = record.and_then(|record| record.spec.as_volume());
    let recorded = recorded.ok_or_else(|| MoveRefusal::NotReady(volume.clone()))?;
    let from = recorded.site.clone().ok_or(MoveRefusal::NoHosts)?;
    if !live.placement().declares(&Location::new(provider.clone(), Some(to.clone()))) {
        return Err(MoveRefusal::UnknownHost);
    }
    let generation = live.generation.next();
    let mut next = live.at_generation(generation);
    if from == *to {
        return Ok(next.with_volume_on(volume, to));
    }
    let open = VolumeMove {
        generation,
        volumes: if *is_restored { [volume.clone()].into() } else { mounted_with(live, volume) },
        provider: provider.clone(),
        from,
        to: to.clone(),
        is_restored: *is_restored,
        is_return: false,
    };
    check_volumes(observed, live, &open)?;
    check_hosts(observed, live, &open)?;
    if !is_restored {
        check_nodes(observed, live, &open, request.abandon_data)?;
    }
    for name in &open.volumes {
        if let Some(written) = live.volume(name).and_then(|declared| declared.site.clone()) {
            next.volume_moves.hosts_in_file.entry(name.clone()).or_insert(written);
        }
        next = next.with_volume_on(name, to);
    }
    next.volume_moves.open = Some(open);
    Ok(next)
}

/// The move in progress, if `target` changes its volumes or deploys a group that mounts them.
///
/// After the copy, a deploy must still wait while the nodes may go back. Otherwise nobody could tell
/// whether the host or the release has failed.
pub fn disturbed<'a>(
    observed: &'a ClusterState,
    live: &'a ClusterShape,
    target: &ClusterShape,
) -> Option<&'a VolumeMove> {
    if let Some(open) = &live.volume_moves.open {
        let changes_volume =
            open.volumes.iter().any(|name| live.volume(name) != target.volume(name));
        return (changes_volume || deploys(live, target, open)).then_some(open);
    }
    let arrival = observed.run_record().arrival.as_ref()?;
    (!arrival.has_served && deploys(live, target, &arrival.moved)).then_some(&arrival.moved)
}

fn deploys(live: &ClusterShape, target: &ClusterShape, moved: &VolumeMove) -> bool {
    target.groups().any(|new| {
        let old = live.group(&new.group);
        old.is_none_or(|old| old.revision != new.revision)
            && old.into_iter().chain([new]).any(|group| mounts_any(&group.spec, &moved.volumes))
    })
}

fn other_move(open: &VolumeMove, requested: &ResourceName) -> MoveRefusal {
    let volume = open.volumes.first().unwrap_or(requested).clone();
    MoveRefusal::OtherMove { volume, to: open.to.clone() }
}

/// A node runs on one host, so all volumes that share a group with `volume` move with it.
fn mounted_with(live: &ClusterShape, volume: &ResourceName) -> BTreeSet<ResourceName> {
    let mut volumes = BTreeSet::from([volume.clone()]);
    loop {
        let users = live.groups().filter(|group| mounts_any(&group.spec, &volumes));
        let mounts = users.flat_map(|group| group.spec.volume_mounts());
        let mut all: BTreeSet<_> = mounts.map(|mount| mount.name).collect_tree();
        all.insert(volume.clone());
        if all == volumes {
            return volumes;
        }
        volumes = all;
    }
}

fn check_volumes(
    observed: &ClusterState,
    live: &ClusterShape,
    open: &VolumeMove,
) -> Result<(), MoveRefusal> {
    for name in &open.volumes {
        let not_ready = || MoveRefusal::NotReady(name.clone());
        let record = observed.resource(&ResourceId::volume(name.clone())).ok_or_else(not_ready)?;
        if !record.holds_data() {
            return Err(MoveRefusal::External(name.clone()));
        }
        match (record.state == ResourceState::Lost, open.is_restored) {
            (true, true) => continue,
            (true, false) => return Err(MoveRefusal::Lost(name.clone())),
            (false, true) => return Err(MoveRefusal::NotLost(open.from.clone())),
            (false, false) => {}
        }
        let host = record.spec.as_volume().and_then(|volume| volume.site.as_ref());
        let is_settled = !record.is_gone() && record.pending.is_none() && record.deletion.is_none();
        if !is_settled || host != Some(&open.from) || live.volume(name).is_none() {
            return Err(not_ready());
        }
        if backup::is_open(observed, live, name)
            || observed.run_record().open_tasks_of(name).next().is_some()
        {
            return Err(MoveRefusal::Backup(name.clone()));
        }
    }
    Ok(())
}

fn check_hosts(
    observed: &ClusterState,
    live: &ClusterShape,
    open: &VolumeMove,
) -> Result<(), MoveRefusal> {
    if let Some(host) = super::progress::unreachable_host(observed, open) {
        return Err(MoveRefusal::Unreachable(host.clone()));
    }
    let target = Location::new(open.provider.clone(), Some(open.to.clone()));
    for group in live.groups().filter(|group| mounts_any(&group.spec, &open.volumes)) {
        // Once its data is there, a node would ignore the labels that it requires, and a cordon.
        if let Some(why) = barred(observed, live.placement(), &group.group, &target, false) {
            return Err(MoveRefusal::Barred { group: group.group.clone(), why: why.to_string() });
        }
    }
    Ok(())
}

fn check_nodes(
    observed: &ClusterState,
    live: &ClusterShape,
    open: &VolumeMove,
    abandon_data: bool,
) -> Result<(), MoveRefusal> {
    if release::busy(observed, live).is_some() {
        return Err(MoveRefusal::Deploy);
    }
    for node in attempts_with(observed, &open.volumes) {
        let group = &node.slot.group;
        if !abandon_data && live.wanted(&node.slot).is_some() && has_slot_data(live, node) {
            return Err(MoveRefusal::SlotData(node.slot.clone()));
        }
        if !node.may_own() || node.is_completed() {
            continue;
        }
        if node.policy.kind == GroupKind::Job || node.spec.is_one_off() {
            return Err(MoveRefusal::Job(node.slot.clone()));
        }
        let is_held = observed.group(group).is_some_and(|seen| seen.hold().is_some());
        let is_outdated = live.group(group).is_some_and(|wanted| wanted.revision != node.revision);
        if is_held || is_outdated || node.hold.is_some() || observed.rollout(group).is_some() {
            return Err(MoveRefusal::Unsettled(group.clone()));
        }
    }
    Ok(())
}
