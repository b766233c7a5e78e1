//! The simulator's own count of whether a fleet fits its hosts and its hourly limit.
//!
//! A driver that is deadlocked also says that it waits for room. So `converges` accepts such a wait
//! only if this count agrees. It reads the real leases and the script's setup.

use reconciler_core::{
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    id::{GroupId, LogicalNodeId},
    observed::NodeStage,
};

use crate::{
    scenario::script::Setup,
    simulation::Simulation,
    world::{
        config::{HOURLY_DOLLARS, RENTED},
        hosts::{HOSTS, OWN},
        resources::Resource,
    },
};

/// The limit that keeps a node from getting a lease.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Shortage {
    /// No open host has room for a node of this group.
    Hosts(GroupId),
    Money,
}

/// The first shortage of the desired fleet, with the counts that expired groups would get back.
pub(super) fn shortage(sim: &Simulation) -> Option<Shortage> {
    let setup = sim.setup()?;
    let shape = sim.disk.shape()?.shape.without_expiry();
    let mut room = Room::of(sim, setup, &shape);
    for group in shape.groups() {
        for slot in room.unplaced(group) {
            let provider = group.spec.provider.as_str();
            if provider == OWN {
                if let Some(host) = room.host_for(&slot) {
                    room.placed.push((host, slot));
                } else if names(&setup.overflow, &slot) && room.home(&slot).is_none() {
                    room.rented += 1;
                } else {
                    return Some(Shortage::Hosts(slot.group));
                }
            } else if provider == RENTED {
                room.rented += 1;
            }
        }
    }
    (room.rented * HOURLY_DOLLARS > setup.max_per_hour?).then_some(Shortage::Money)
}

fn names(groups: &[String], slot: &LogicalNodeId) -> bool {
    groups.iter().any(|name| name == slot.group.as_str())
}

struct Room<'a> {
    sim: &'a Simulation,
    setup: &'a Setup,
    /// The nodes on hosts, each with the name of its host.
    placed: Vec<(&'a str, LogicalNodeId)>,
    rented: u64,
}

impl<'a> Room<'a> {
    /// Nodes do not move to make room. Those that are not desired take none, since they must go.
    fn of(sim: &'a Simulation, setup: &'a Setup, shape: &ClusterShape) -> Self {
        let mut room = Self { sim, setup, placed: Vec::new(), rented: 0 };
        for lease in sim.resources.leases.values() {
            if shape.wanted(&lease.slot).is_some() {
                room.placed.extend(lease.host().map(|host| (host, lease.slot.clone())));
                room.rented += u64::from(lease.provider == RENTED);
            }
        }
        // A node that waits for a dependency keeps its place, also if a closed host or a group that is
        // bound to one zone makes that scarce.
        if !sim.truth.closed.is_empty() || !setup.east.is_empty() {
            for record in sim.disk.records() {
                let is_gated =
                    shape.wanted(&record.slot).is_some_and(|group| !group.policy.after.is_empty());
                if is_gated && matches!(record.stage, NodeStage::New) && !room.has(&record.slot) {
                    let kept =
                        record.spec.site().filter(|host| !sim.truth.closed.contains_key(*host));
                    room.placed.extend(kept.map(|host| (host, record.slot.clone())));
                }
            }
        }
        room
    }

    fn has(&self, slot: &LogicalNodeId) -> bool {
        self.placed.iter().any(|(_, placed)| placed == slot)
    }

    /// The slots that need further room: all without a lease, and one whose successor starts first.
    fn unplaced(&self, group: &RunNodeGroupSpec) -> Vec<LogicalNodeId> {
        let mut slots = Vec::new();
        let mut surging = None;
        for index in 0..group.count {
            let slot = LogicalNodeId::new(group.group.clone(), index);
            let leases = self.sim.resources.leases.values();
            let leases: Vec<_> = leases.filter(|lease| lease.slot == slot).collect();
            let is_done = self.sim.disk.record(&slot).is_some_and(|record| record.is_released());
            if leases.is_empty() && !is_done && !self.has(&slot) {
                slots.push(slot);
            } else if matches!(leases[..], [only] if self.needs_room_to_go(only, group)) {
                surging.get_or_insert(slot);
            }
        }
        slots.extend(surging);
        slots
    }

    /// True if `lease` must be replaced, and its successor cannot simply take its place.
    fn needs_room_to_go(&self, lease: &Resource, group: &RunNodeGroupSpec) -> bool {
        let truth = &self.sim.truth;
        let is_outdated =
            truth.lives.get(&lease.attempt).is_some_and(|life| life.revision != group.revision);
        let is_drained = lease.host().and_then(|host| truth.closed.get(host));
        if is_outdated {
            return group.policy.update.surge(group.count) > 0
                || lease.provider != group.spec.provider.as_str()
                || is_drained.is_some();
        }
        is_drained == Some(&true)
            && group.policy.kind == GroupKind::Service
            && self.home(&lease.slot).is_none()
    }

    /// The host that has the data of `slot`.
    fn home(&self, slot: &LogicalNodeId) -> Option<&'a str> {
        if self.setup.writer.as_deref() == Some(slot.group.as_str()) {
            // An operator may have moved the volume since the file declared it.
            let resources = self.sim.disk.shape()?.shape.resources().values();
            let mut volumes = resources.filter_map(|spec| spec.as_volume());
            return volumes.find(|volume| volume.copy_of.is_none())?.site.as_deref();
        }
        if !self.setup.has_files(slot) {
            return None;
        }
        let lives = self.sim.truth.lives.values().filter(|life| life.slot == *slot);
        lives.max_by_key(|life| life.requested_at)?.spec.site()
    }

    /// The emptiest host that can take `slot`.
    fn host_for(&self, slot: &LogicalNodeId) -> Option<&'a str> {
        let Setup { host_nodes, east, fixed_port, .. } = self.setup;
        let mut candidates = Vec::new();
        for (host, zone) in HOSTS {
            let mut there = self.placed.iter().filter(|(on, _)| *on == host);
            let nodes = there.clone().count();
            let is_allowed = match self.home(slot) {
                Some(home) => home == host,
                None => !self.sim.truth.closed.contains_key(host),
            };
            let is_in_zone = zone == "east" || !names(east, slot);
            let is_port_taken =
                names(fixed_port, slot) && there.any(|(_, other)| names(fixed_port, other));
            if is_allowed && is_in_zone && !is_port_taken && nodes < (*host_nodes)? as usize {
                candidates.push((nodes, host));
            }
        }
        candidates.into_iter().min().map(|(_, host)| host)
    }
}
