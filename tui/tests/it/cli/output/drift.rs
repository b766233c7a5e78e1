//! Drift and explanations on the command line.

use std::fs;

use serde_json::Value;

use crate::support::world::{World, kill, servers, until_true};

/// The owner file of a lease.
fn owner(world: &World, lease: &str) -> std::path::PathBuf {
    world.state().join("providers/process").join(lease).join("owner.json")
}

/// A lease marked by a newer controller makes plans for its group exit with 71 and suggest a
/// command. Other groups can still be planned.
#[test]
fn newer_fence_on_a_lease_blocks_plans_for_its_group() {
    let world = World::new(&format!("{}{}", servers("db", 1), servers("web", 2)));
    world.expect(0, &["up", "--yes", "FILE"]);
    let pids = world.pids();
    let path = owner(&world, "web-0.1");
    let mut text: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let ours = text["fence"].clone();
    text["fence"] = 99.into();
    fs::write(&path, text.to_string()).unwrap();

    let refused = world.expect(71, &["scale", "web=3", "--dry-run", "--file", "FILE"]);
    assert!(refused.err.contains("web-0: fence:"), "{refused:?}");
    assert!(refused.err.contains("nothing was changed"), "{refused:?}");
    assert!(refused.err.contains("next: levelhead release web-0"), "{refused:?}");
    let plan = world.expect(0, &["scale", "db=2", "--dry-run", "--file", "FILE"]);
    assert!(plan.out.contains("drift: blocker web-0: fence:"), "{plan:?}");
    let json = world.json(&["scale", "db=2", "--dry-run", "--file", "FILE"]);
    let drift = json["drift"].as_array().unwrap().iter().find(|drift| drift["kind"] == "fence");
    assert_eq!(drift.unwrap()["repair"], "refused");
    assert_eq!(world.pids(), pids);

    text["fence"] = ours;
    fs::write(&path, text.to_string()).unwrap();
    world.expect(0, &["scale", "web=3", "--dry-run", "--file", "FILE"]);
}

/// Without a driver, the output says that none is running.
#[test]
fn slot_is_explained_briefly_and_in_full() {
    let world = World::new(&servers("web", 2));
    world.expect(0, &["up", "--yes", "FILE"]);
    let short = world.expect(0, &["explain", "web", "--short", "--file", "FILE"]);
    assert_eq!(short.out.lines().count(), 2, "{short:?}");
    assert!(
        short.out.starts_with("web-0: ready; waiting for the stable interval; due "),
        "{short:?}"
    );
    let full = world.expect(0, &["explain", "web-0", "--file", "FILE"]);
    for fact in [
        "status              Running",
        "rule                stabilising",
        "ready since",
        "stable at",
        "lease               web-0.1",
    ] {
        assert!(full.out.contains(fact), "{fact}: {full:?}");
    }
    let json = world.json(&["explain", "web-1", "--file", "FILE"]);
    let view = &json.as_array().unwrap()[0];
    assert_eq!((&view["slot"], &view["rung"]), (&"web-1".into(), &"stabilising".into()));
    let stage = view["facts"].as_array().unwrap().iter().find(|fact| fact["name"] == "stage");
    assert_eq!(stage.unwrap()["text"], "handed-off");
    let unknown = world.expect(65, &["explain", "wbe-0", "--file", "FILE"]);
    assert!(unknown.err.contains("there is no node or group `wbe-0`"), "{unknown:?}");
    let status = world.expect(0, &["status", "FILE"]);
    assert!(
        status.out.contains("no driver is running") && !status.out.contains("drift:"),
        "{status:?}"
    );
    let drift = world.json(&["status", "FILE"])["drift"].clone();
    assert_eq!(drift, serde_json::json!([]), "processes are inspected without a driver");
}

/// The hold names the file and a command that clears it. The other slots are unaffected.
#[test]
fn corrupt_owner_file_holds_its_slot() {
    let world = World::new(&servers("web", 2));
    world.expect(0, &["up", "--yes", "FILE"]);
    let path = owner(&world, "web-0.1");
    let text = fs::read(&path).unwrap();
    fs::write(&path, "{").unwrap();
    let down = world.expect(72, &["down", "--yes", "FILE"]);
    assert!(down.err.contains("hold web-0: cleanup.refused: "), "{down:?}");
    assert!(down.err.contains(&path.display().to_string()), "{down:?}");
    let way_out = down.err.lines().find_map(|line| line.strip_prefix("next: levelhead ")).unwrap();
    assert!(way_out.starts_with("release web-0 --confirm "), "{down:?}");
    assert_eq!(world.leases(), ["web-0.1"], "the other one went");

    fs::write(&path, text).unwrap();
    let words = way_out.split(" --state-dir ").next().unwrap();
    let words: Vec<&str> = words.split(' ').collect();
    world.expect(0, &words);
    world.expect(0, &["down", "--yes", "FILE"]);
    assert!(world.leases().is_empty());
}

/// Without a driver, planning inspects nodes by id when a listing is inconclusive.
#[test]
fn nodes_that_died_without_a_driver_are_planned_as_repairs() {
    let world = World::new(&servers("web", 3));
    world.expect(0, &["up", "--yes", "FILE"]);
    world.pids().into_values().for_each(kill);
    until_true("all have ended", || world.alive().is_empty());
    let plan = world.json(&["plan", "FILE"]);
    assert!(plan["repair"] == 3 && plan["held"] == 0, "{plan}");
    world.expect(0, &["up", "--confirm", plan["hash"].as_str().unwrap(), "FILE"]);
    assert_eq!(world.pids().len(), 3);
}
