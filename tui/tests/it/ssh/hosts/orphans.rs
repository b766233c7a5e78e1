//! Nodes and proxies that outlive their journal.

use super::support::{STATELESS, group};
use crate::{
    ssh::support::Rig,
    support::world::{World, until_true},
};

const WEB: &str = "127.0.0.1:8080";

fn quarantine(world: &World) {
    let shown = world.json(&["journal", "quarantine"]);
    world.expect(0, &["journal", "quarantine", "--confirm", shown["hash"].as_str().unwrap()]);
}

#[test]
fn after_a_quarantine_nodes_and_their_service_are_adopted_or_removed() {
    let Some(rig) = Rig::start(1) else { return };
    let service = format!("[service.web]\nlisten = \"{WEB}\"\n");
    let world = rig.world(&(rig.provider("own") + &group("web", 1, STATELESS) + &service));
    world.expect(0, &["up", "--yes"]);
    let pids = world.pids();
    quarantine(&world);
    assert_eq!(world.json(&["orphans", "list"])["orphans"][0]["lease"], "web-0.1");
    assert_eq!(rig.get(None, WEB), "web-0");
    world.expect(0, &["up", "--yes"]);
    assert_eq!((world.pids(), rig.get(None, WEB).as_str()), (pids, "web-0"));

    quarantine(&world);
    world.expect(0, &["orphans", "destroy", "--all", "--yes"]);
    assert!(world.alive().is_empty());
    let listeners = || rig.in_hub("ss").arg("-Hltn").output().unwrap().stdout;
    until_true("no proxy or tunnel is left", || listeners().is_empty());
}
