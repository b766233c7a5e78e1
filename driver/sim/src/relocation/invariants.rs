//! The invariants of moves and recoveries. They read only the simulated world.

use super::world::{SERVERS, Server, World};
use crate::scenario::event::Broken;

pub(super) const ONE_HOME: &str = "one-server-admits-a-driver";
pub(super) const HISTORY_KEPT: &str = "relocation-keeps-history";
pub(super) const FENCE_RISES: &str = "hosts-accept-the-new-server";
pub(super) const NODES_KNOWN: &str = "journal-outlasts-its-nodes";
pub(super) const NEEDS_CONSENT: &str = "recovery-needs-consent";
pub(super) const UP_FINISHES: &str = "up-finishes-a-relocation";
pub(super) const RETIRED: &str = "returned-server-is-retired";

fn require(world: &World, law: &'static str, holds: bool) -> Result<(), Broken> {
    if holds {
        return Ok(());
    }
    let World { servers, deploy, fence, .. } = world;
    let why = format!("after deploy {deploy} under fence {fence}, the servers are {servers:?}");
    Err(Broken { law, why, at: world.writes })
}

/// Nothing can stop a lost server from starting its driver, so that one does not count as a home.
pub(super) fn after_write(world: &World) -> Result<(), Broken> {
    let others = SERVERS.into_iter().filter(|server| world.lost != Some(*server));
    let mut homes: Vec<&Server> = others.map(|server| &world.servers[server]).collect();
    homes.retain(|server| server.admits_driver() || server.has_driver);
    require(world, ONE_HOME, homes.len() <= 1)?;
    for journal in homes.iter().filter_map(|home| home.journal) {
        require(world, HISTORY_KEPT, journal.deploy == world.deploy)?;
        require(world, FENCE_RISES, journal.fence >= world.fence)?;
    }
    for server in &world.servers {
        require(world, NODES_KNOWN, server.extra_nodes == 0 || server.journal.is_some())?;
    }
    Ok(())
}

pub(super) fn after_unconfirmed(world: &World, before: &[Server]) -> Result<(), Broken> {
    require(world, NEEDS_CONSENT, world.servers == before)
}

/// One `up` without a fault finishes whatever the earlier ones have left.
pub(super) fn after_undisturbed_up(world: &World, host: usize) -> Result<(), Broken> {
    let home = &world.servers[host];
    require(world, UP_FINISHES, home.has_driver && home.has_secrets && home.came_from.is_none())?;
    let Some(old) = world.lost.map(|lost| &world.servers[lost]) else { return Ok(()) };
    let is_empty = old.journal.is_none() && !old.has_driver && !old.has_secrets;
    require(world, RETIRED, old.is_down || (is_empty && old.mark == Some(host)))
}
