//! A command stops waiting for a volume that needs an operator, and the node's data stays safe.

use std::fs;

use crate::support::world::{World, node, servers, until_true};

const UP: [&str; 2] = ["up", "--yes"];

/// A group `db` that mounts the volume `data`, whose table has `keys`.
fn database(keys: &str) -> String {
    let group = servers("db", 1).replace("settle =", "volumes = [\"data\"]\nsettle =");
    format!("[volume.data]\n{keys}\n{group}")
}

#[test]
fn node_waits_for_a_volume_that_cannot_be_made_or_is_lost() {
    let mut world = World::new(&database("min_free = \"900T\""));
    let held = world.expect(72, &UP).err;
    assert!(held.contains("volume.data: ") && held.contains("lower `min_free`"), "{held}");
    assert_eq!(node(&world.status(), "db-0")["reason"], "waiting for volume.data");
    assert!(world.expect(0, &["explain", "db-0"]).out.contains("lower `min_free`"));
    assert!(world.leases().is_empty());

    world.write(&database(""));
    world.expect(0, &UP);
    let place = world.status()["resources"][0]["location"].as_str().unwrap().to_owned();
    let aside = format!("{place}.aside");
    fs::rename(&place, &aside).unwrap();
    world.drive();
    until_true("the volume is lost", || world.status()["resources"][0]["status"] == "lost");
    // The running node keeps the volume from being deleted.
    assert!(world.expect(72, &UP).next().starts_with("levelhead volume list"));
    assert!(!fs::exists(&place).unwrap());

    fs::rename(&aside, &place).unwrap();
    world.expect(0, &UP);
    let events = world.events_of("resource", "run");
    assert!(events.iter().any(|event| event["text"] == "volume.data: found again"), "{events:?}");
}
