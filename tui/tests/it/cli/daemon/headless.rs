//! The headless driver: shutdown, restart and config reloads.

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, kill, node, servers, until, until_true};

#[test]
fn nodes_survive_driver_shutdown_and_are_adopted() {
    let mut world = World::new(&servers("web", 2));
    world.drive();
    world.until_state("converged");
    let pids = world.pids();
    assert_eq!(world.end_driver(Signal::TERM), 143);
    assert_eq!(world.pids(), pids);
    world.drive();
    world.until_state("converged");
    assert_eq!(world.end_driver(Signal::INT), 130);
    assert_eq!(world.pids(), pids);
    assert_eq!(world.status()["state"], "unattended");

    // The next driver replaces a node that died while none was running.
    kill(pids["web-0"]);
    world.drive();
    let view = until("web-0 is there again", || {
        let view = world.status();
        (node(&view, "web-0")["attempt"] == 2 && view["state"] == "converged").then_some(view)
    });
    assert_eq!(node(&view, "web-1")["attempt"], 1);
    assert_eq!(world.pids()["web-1"], pids["web-1"]);
}

#[test]
fn driver_applies_file_edits() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    let generation = world.until_state("converged")["generation"].clone();
    let first = world.pids();
    world.write(&servers("web", 3));
    until_true("three nodes are ready", || world.status()["ready"] == 3);
    assert_ne!(world.status()["generation"], generation);
    assert_eq!(world.pids()["web-0"], first["web-0"]);
    world.write(&servers("api", 1));
    until_true("one group has gone and another has come", || {
        let view = world.status();
        let nodes = view["nodes"].as_array().unwrap();
        view["state"] == "converged" && nodes.iter().all(|node| node["slot"] == "api-0")
    });
    assert_eq!(world.pids().into_keys().collect::<Vec<_>>(), ["api-0"]);
}

#[test]
fn live_count_survives_a_restart_if_the_file_is_unchanged() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    world.expect(0, &["scale", "web=3", "--yes", "--file", "FILE"]);
    let pids = world.pids();
    assert_eq!(world.end_driver(Signal::TERM), 143);
    world.drive();
    let view = world.until_state("converged");
    assert_eq!((&view["want"], &view["ready"]), (&3.into(), &3.into()), "{view}");
    assert_eq!(world.pids(), pids);
    assert_eq!(view["file"]["differs"], serde_json::json!([["web", 1, 3]]));
}

/// The error is reported once, and the next valid content is applied.
#[test]
fn invalid_file_keeps_the_last_valid_config() {
    let mut world = World::new(&servers("web", 2));
    world.drive();
    let generation = world.until_state("converged")["generation"].clone();
    let pids = world.pids();
    let events = world.events().len();
    world.use_config_copy();
    world.write("[group.web]\ncount = \"many\"\n");
    let view = until("the driver reports the invalid file", || {
        let view = world.status();
        view["file"]["problem"].is_string().then_some(view)
    });
    assert_eq!((&view["generation"], &view["state"]), (&generation, &"converged".into()));
    assert_eq!(world.pids(), pids);
    until_true("it is written", || world.events().iter().any(|event| event["kind"] == "file"));
    let reported: Vec<Value> = world.events().split_off(events);
    let about: Vec<&Value> = reported.iter().filter(|e| e["kind"] == "file").collect();
    assert_eq!(about.len(), 1, "{reported:?}");

    world.write(&servers("web", 3));
    until_true("the next content is applied", || world.status()["ready"] == 3);
    assert_eq!(world.status()["file"]["problem"], Value::Null);
}
