//! Groups for the tests of hosts, and where their workloads really run.

use serde_json::Value;

use crate::{ssh::support::Rig, support::world::World};

/// A group on the provider `own`. Only a group without a `workdir` has slot data.
pub(super) fn group(name: &str, count: u32, more: &str) -> String {
    format!(
        "[group.{name}]\ncount = {count}\nprovider = \"own\"\nboot.ports = [\"http\"]\n\
         boot.command = [\"{{levelhead}}\", \"node\", \"--port\", \"{{port}}\"]\n\
         boot.settle = \"50ms\"\n{more}\n"
    )
}

pub(super) const STATEFUL: &str = "boot.workdir = \"{data}\"\n";
pub(super) const STATELESS: &str = "boot.workdir = \"/\"\n";

/// The slots of the workloads that run on `host`, according to the process table.
pub(super) fn running_on(rig: &Rig, world: &World, host: usize) -> Vec<String> {
    let is_there = |pids: &[i32]| pids.iter().any(|pid| rig.host_of(*pid) == Some(host));
    world.alive().into_iter().filter(|(_, pids)| is_there(pids)).map(|(slot, _)| slot).collect()
}

/// The entry of `host` in `host list`.
pub(super) fn listed(world: &World, host: usize) -> Value {
    world.json(&["host", "list"])["hosts"][host - 1].take()
}
