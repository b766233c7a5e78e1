//! Placement and migration between an SSH host and rented machines, and rented orphans.

use std::fs;

use serde_json::json;

use super::support::{SLEEPS, Vast, shows};
use crate::support::world::{World, until_true};

/// A run whose group has the lines `group` and no data, and whose provider `own` fits one node.
fn mixed(vast: &Vast, group: &str) -> World {
    let (world, own) = (vast.world(), vast.rig.provider("own"));
    vast.write(&world, "", &format!("{SLEEPS}\nboot.workdir = \"/\"\n{own}capacity.nodes = 1"));
    let file = fs::read_to_string(world.file()).unwrap().replace("shape.image", "vast.image");
    world.write_raw(&file.replace("provider = \"vast\"", group));
    world
}

fn on_host(vast: &Vast, world: &World) -> Vec<String> {
    let is_there = |(_, pid): &(String, i32)| vast.rig.host_of(*pid).is_some();
    world.pids().into_iter().filter(is_there).map(|(slot, _)| slot).collect()
}

fn restore(world: &World) {
    // A command that rents the first machine leaves a driver.
    world.run(&["driver", "--stop"]);
    let shown = world.json(&["journal", "restore", "before.db"]);
    world.expect(
        0,
        &["journal", "restore", "before.db", "--confirm", shown["hash"].as_str().unwrap()],
    );
}

#[test]
fn group_overflows_to_rented_machines_and_gives_them_back_first() {
    let Some(vast) = Vast::with_hosts(1) else { return };
    let world = mixed(&vast, "providers = [\"own\", \"vast\"]\ncount = 2");
    shows(&world, 0, "up --yes", "gpu-0 on own/10.77.0.11; gpu-1 on vast");
    assert_eq!(on_host(&vast, &world), ["gpu-0"]);
    assert_eq!(vast.slots(), ["gpu-1"]);
    shows(&world, 0, "explain gpu-1", "own/10.77.0.11 belongs to a full provider");
    let kept = world.pids()["gpu-0"];
    shows(&world, 0, "scale gpu=1 --yes", "$0.304/h -> $0.00/h");
    assert_eq!((vast.live().len(), world.pids()["gpu-0"]), (0, kept));
}

#[test]
fn group_migrates_to_rented_machines_and_back_across_driver_kills() {
    let Some(vast) = Vast::with_hosts(1) else { return };
    let world = mixed(&vast, "provider = \"own\"\npolicy.update.observation = \"0s\"");
    shows(&world, 0, "up --yes", "converged");
    let killed = |to: &str, has_begun: &dyn Fn() -> bool| {
        let mut command = world.spawn("migrate", &["migrate", "gpu", "--to", to, "--yes"]);
        until_true("the new node exists", has_begun);
        command.kill().unwrap();
        command.wait().unwrap();
        assert!(!world.alive().is_empty(), "capacity was lost");

        // On a busy machine, the first command may have finished before the kill.
        let done = world.expect(0, &["migrate", "gpu", "--to", to, "--yes"]);
        let said = done.out + &done.err;
        assert!(said.contains("converged") || said.contains("is already on provider"), "{said}");
        assert_eq!((vast.instances().len(), world.pids().len()), (1, 1));
        (on_host(&vast, &world).len(), vast.live().len())
    };
    assert_eq!(killed("vast", &|| !vast.live().is_empty()), (0, 1));
    let is_back = || world.alive().values().flatten().any(|it| vast.rig.host_of(*it).is_some());
    assert_eq!(killed("own", &is_back), (1, 0));
    shows(&world, 0, "events --limit 1000", "own is committed (version 3)");
}

#[test]
fn rented_orphans_are_priced_adopted_destroyed_and_cleaned_up() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    vast.write(&world, "", &format!("count = 0\n{SLEEPS}"));
    shows(&world, 0, "up --yes", "converged");
    world.expect(0, &["journal", "backup", "before.db"]);
    // The extra generation keeps the next attempt from adopting by itself.
    vast.write(&world, "", &format!("count = 0\n{SLEEPS}\npolicy.stable = \"9s\""));
    shows(&world, 0, "up --yes", "converged");
    shows(&world, 0, "scale gpu=3 --yes", "converged");
    restore(&world);
    let kept = world.pids()["gpu-0"];
    shows(&world, 0, "orphans list", "$0.306");
    shows(&world, 72, "orphans destroy gpu-2 --yes", "at provider vast");
    assert_eq!(vast.slots(), ["gpu-0", "gpu-1"]);
    shows(&world, 72, "scale gpu=1 --yes", "orphans list");
    shows(&world, 72, "orphans adopt gpu-0 --yes", "1 of 1 nodes ready");

    vast.write(&world, "", &format!("count = 1\n{SLEEPS}\n[orphans]\ndestroy_after = \"500ms\""));
    world.drive();
    until_true("the last orphan is destroyed", || vast.slots() == ["gpu-0"]);
    assert_eq!((world.pids()["gpu-0"], vast.instances().len()), (kept, 3));
}

#[test]
fn forty_machines_boot_side_by_side() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    vast.order(&json!({"offers": 60, "boot": [3600]}));
    vast.write(&world, "", &format!("count = 40\n{SLEEPS}"));
    world.drive();
    until_true("all are rented before one has booted", || vast.live().len() == 40);
    assert_eq!(vast.records()["calls"]["search"], 1);
}

#[test]
fn every_rented_machine_may_use_a_port_that_is_taken_here() {
    let Some(vast) = Vast::start() else { return };
    let (world, taken) = (vast.world(), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let port = taken.local_addr().unwrap().port();
    vast.write(&world, "", &format!("{SLEEPS}\ncount = 3\nboot.ports = {{ http = {port} }}"));
    shows(&world, 0, "plan", "gpu-2");
}
