//! Rolling updates: a serving node is removed only when its replacement is ready.

use std::{collections::BTreeMap, fs};

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::world::{World, group, node, unsettled, until, until_true};

/// Three nodes that run `command`, with the given `update` settings.
fn web(command: &str, update: &str) -> String {
    let restart = "[group.web.policy.restart]\nattempts = 2\ninitial = \"10ms\"\ncap = \"20ms\"\n";
    format!("{}{restart}[group.web.policy.update]\n{update}", group("web", 3, command))
}

const BESIDE: &str = "max_surge = 1\n";
const BEFORE: &str = r#"["sleep", "86398"]"#;
const AFTER: &str = r#"["sleep", "86399"]"#;

/// An update whose candidates are promoted only once a file named after their slot exists.
fn gated(world: &World) -> String {
    let update = format!(
        "{BESIDE}observation = \"1s\"\n[group.web.policy.probes]\n\
         readiness = {{ exec = [\"test\", \"-e\", \"{}/{{slot}}\"], interval = \"100ms\" }}\n",
        world.dir().display()
    );
    web(AFTER, &update)
}

/// With a surge of one and none unavailable, at least three nodes are ready and at most four exist.
#[test]
fn surge_update_keeps_full_availability() {
    let mut world = World::new(&web(BEFORE, BESIDE));
    world.drive();
    world.until_state("converged");
    let before = world.pids();
    world.write(&web(AFTER, BESIDE));
    let (mut ready, mut alive) = (Vec::new(), Vec::new());
    until_true("every node is replaced", || {
        let view = world.status();
        ready.push(view["ready"].as_u64().unwrap());
        alive.push(world.alive().values().map(Vec::len).sum::<usize>());
        let nodes = view["nodes"].as_array().unwrap();
        view["state"] == "converged" && nodes.iter().all(|node| node["attempt"] == 2)
    });
    assert!(ready.iter().all(|ready| *ready == 3), "{ready:?}");
    assert!(alive.iter().all(|alive| (3..=4).contains(alive)), "{alive:?}");
    let after = world.pids();
    assert_eq!(after.keys().collect::<Vec<_>>(), before.keys().collect::<Vec<_>>());
    assert!(after.iter().all(|(slot, pid)| before[slot] != *pid), "{before:?} {after:?}");
    until_true("the old leases are gone", || world.leases() == ["web-0.2", "web-1.2", "web-2.2"]);
}

/// The driver is killed while it observes a candidate.
#[test]
fn update_survives_a_killed_driver() {
    let mut world = World::new(&web(BEFORE, BESIDE));
    world.drive();
    world.until_state("converged");
    let before = world.pids();
    world.write(&web(AFTER, "max_surge = 1\nobservation = \"1m\"\n"));
    until_true("a candidate is observed", || {
        let view = world.status();
        node(&view, "web-0")["second"]["stage"] == "handed-off"
    });
    world.end_driver(Signal::KILL);
    let alive = world.alive();
    assert_eq!(alive["web-0"].len(), 2, "{alive:?}");
    let shown = world.expect(0, &["status", "FILE", "--problems"]).out;
    assert!(shown.contains("updating from "), "{shown}");

    world.write(&web(AFTER, BESIDE));
    world.expect(0, &["up", "--yes", "FILE"]);
    let after = world.pids();
    assert!(after.iter().all(|(slot, pid)| before[slot] != *pid), "{before:?} {after:?}");
    assert!(alive["web-0"].contains(&after["web-0"]), "the candidate itself took over: {after:?}");
    until_true("the old leases are gone", || world.leases().len() == 3);
}

#[test]
fn down_removes_the_candidate_too() {
    let mut world = World::new(&web(BEFORE, BESIDE));
    world.drive();
    world.until_state("converged");
    world.write(&web(AFTER, "max_surge = 1\nobservation = \"1m\"\n"));
    until_true("a candidate runs", || world.alive()["web-0"].len() == 2);
    world.expect(0, &["down", "--yes", "FILE"]);
    assert_eq!(world.alive(), BTreeMap::new());
    until_true("no lease is left", || world.leases().is_empty());
}

/// The old nodes keep serving, and the exit code reports the rollback.
#[test]
fn failed_update_is_rolled_back() {
    let world = World::new(&web(BEFORE, BESIDE));
    world.expect(0, &["up", "--yes", "FILE"]);
    let before = world.pids();
    world.write(&unsettled(&web(r#"["false"]"#, BESIDE)));
    let plan = world.expect(0, &["plan", "FILE"]);
    assert!(plan.out.contains("at least 3 of 3 available, at most 4 in total"), "{plan:?}");
    let done = world.expect(72, &["up", "--yes", "--json", "FILE"]);
    let failed = "has failed: web-0: the workload exited with status 1";
    let reported: Value = serde_json::from_str(&done.out).unwrap();
    assert_eq!((&reported["state"], &reported["changed_by"]), (&json!("held"), &json!("driver")));
    let lacks = reported["outstanding"][0]["why"].as_str().unwrap();
    assert!(lacks.starts_with("still runs release 1") && lacks.contains(failed), "{lacks}");
    assert_eq!(world.pids(), before);
    let again = world.expect(72, &["up", "--yes", "FILE"]);
    let line = again.err.lines().find(|line| line.starts_with("outstanding: web: still runs "));
    assert!(line.is_some_and(|line| line.contains(failed)), "{again:?}");
    assert!(
        again.err.contains("held: rolled back: release 4 failed, 1 is serving; 3 of 3"),
        "{again:?}"
    );
    let reported = until("the failed update is reported", || {
        let reported = world.events_of("update", "group/web");
        (reported.len() >= 3).then_some(reported)
    });
    let reported: Vec<&str> = reported.iter().filter_map(|event| event["text"].as_str()).collect();
    let why = "has failed: web-0: the workload exited with status 1";
    assert!(reported[1].contains(why), "{reported:?}");
    until_true("no other lease is left", || world.leases().len() == 3);
}

/// Each action is previewed as a plan first.
#[test]
fn operator_can_pause_resume_and_roll_back() {
    let mut world = World::new(&web(BEFORE, BESIDE));
    world.drive();
    world.until_state("converged");
    let before = world.pids();
    let verb = |what: &'static str| ["update", "web", what, "--file", "FILE"];
    let refused = world.expect(65, &[&verb("--pause")[..], &["--yes"]].concat());
    assert!(refused.err.contains("`web` has no update in progress"), "{refused:?}");
    assert!(refused.err.contains("next: no update is in progress"), "{refused:?}");
    world.expect(64, &["update", "web", "--file", "FILE"]);

    world.write(&gated(&world));
    until_true("a candidate is observed", || {
        node(&world.status(), "web-0")["second"]["stage"] == "handed-off"
    });
    let dry = world.json(&[&verb("--pause")[..], &["--dry-run"]].concat());
    let hash = dry["hash"].as_str().unwrap();
    world.expect(0, &[&verb("--pause")[..], &["--confirm", hash]].concat());
    fs::write(world.dir().join("web-0"), "").unwrap();
    until_true("the candidate that had begun took over", || {
        let view = world.status();
        node(&view, "web-0")["attempt"] == 2 && node(&view, "web-0")["second"].is_null()
    });
    let view = world.status();
    assert_eq!(view["groups"][0]["update"]["paused"], true);
    assert!(node(&view, "web-1")["reason"].as_str().unwrap().contains("the update is paused"));
    assert_eq!(world.pids()["web-1"], before["web-1"]);

    let shown = |what| world.json(&[&verb(what)[..], &["--dry-run"]].concat())["hash"].clone();
    let hash = shown("--resume");
    let resume = ["--confirm", hash.as_str().unwrap(), "--detach"];
    world.expect(0, &[&verb("--resume")[..], &resume].concat());
    until_true("the next candidate runs", || world.alive()["web-1"].len() == 2);
    // The candidate is inspected continuously, so the plan may go stale. Plan again if it does.
    until_true("the rollback that was shown is done", || {
        let hash = shown("--rollback");
        let confirm = ["--confirm", hash.as_str().unwrap()];
        world.run(&[&verb("--rollback")[..], &confirm].concat()).code == 0
    });
    let after = world.pids();
    assert_ne!(after["web-0"], before["web-0"], "the updated node is rolled back");
    assert_eq!((after["web-1"], after["web-2"]), (before["web-1"], before["web-2"]));
    assert_eq!(node(&world.status(), "web-0")["attempt"], 3);
}

#[test]
fn paused_update_rolls_back_immediately() {
    let mut world = World::new(&web(BEFORE, BESIDE));
    world.drive();
    world.until_state("converged");
    let before = world.status()["groups"][0]["revision"].clone();
    fs::write(world.dir().join("web-0"), "").unwrap();
    world.write(&gated(&world));
    until_true("one node is replaced", || world.status()["nodes"][0]["attempt"] == 2);
    let paused = world.run(&["update", "web", "--pause", "--yes", "--detach", "--file", "FILE"]);
    assert_eq!(paused.code, 0, "{paused:?}");
    world
        .expect(0, &["update", "web", "--rollback", "--yes", "--timeout", "60s", "--file", "FILE"]);
    let view = world.until_state("converged");
    assert_eq!(view["groups"][0]["revision"], before, "{view}");
    assert_eq!(node(&view, "web-0")["attempt"], 3, "{view}");
}

/// The group's suggested command works even when some of its slots are held too.
#[test]
fn suggested_command_clears_a_stalled_update() {
    let update = "max_surge = 1\non_failure = \"hold\"\n";
    // In version 2 the first crash fails the update, before any slot is held.
    let mut world = World::of_version_1(&web(BEFORE, update));
    world.drive();
    world.until_state("converged");
    world.write(&unsettled(&web(r#"["false"]"#, update)));
    let held = |name: &str| {
        let view = world.status();
        let holds = view["holds"].as_array().unwrap().clone();
        holds.into_iter().find(|hold| hold["subject"] == name)
    };
    let slot = until("a slot is held", || held("web-0"));
    let group = until("the group is held", || held("web"));
    assert_ne!(slot["way_out"], group["way_out"]);
    let released = world.paste(group["way_out"].as_str().unwrap());
    assert_eq!(released.code, 0, "{released:?}");
    assert!(released.out.contains("released web"), "{released:?}");
}
