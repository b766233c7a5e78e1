//! Crash loops of real processes: which are retried, how they are reported, and how they are released.

use std::fs;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, node, until, until_true};

const HOLD: &str = "restart.crash-loop";

/// A group that runs `script`, with short delays. `more` holds further keys of the group.
fn script(name: &str, script: &str, more: &str) -> String {
    format!(
        "[group.{name}]\ncount = 1\nboot.command = [\"sh\", \"-c\", \"{script}\"]\nboot.settle = \"1500ms\"\n\
         policy.restart.initial = \"10ms\"\npolicy.restart.cap = \"300ms\"\n{more}\n"
    )
}

/// A script that fails until the file `up` exists.
fn needs_file(world: &World) -> String {
    format!("test -e {}/up && exec sleep 600; exit 1", world.dir().display())
}

fn attempt(view: &Value, slot: &str) -> u64 {
    node(view, slot)["attempt"].as_u64().unwrap()
}

fn until_attempt(world: &World, slot: &str, least: u64) -> Value {
    until("the slot is retried", || {
        let view = world.status();
        let mut nodes = view["nodes"].as_array()?.iter();
        let reached = nodes.any(|n| n["slot"] == slot && n["attempt"].as_u64() >= Some(least));
        reached.then_some(view)
    })
}

#[test]
fn service_is_reported_as_held_and_recovers_by_itself() {
    let mut world = World::new("");
    world.write(&script("web", &needs_file(&world), ""));
    let up = world.expect(72, &["up", "--yes", "FILE"]);
    assert!(up.err.contains("hold web-0: restart.crash-loop"), "{up:?}");
    let first = world.status();
    assert_eq!(node(&first, "web-0")["hold"], HOLD);

    world.drive();
    let later = until_attempt(&world, "web-0", attempt(&first, "web-0") + 2);
    assert_eq!(node(&later, "web-0")["hold"], HOLD);
    assert_eq!(later["holds"][0]["way_out"], first["holds"][0]["way_out"], "the hash is stable");
    world.expect(72, &["wait", "FILE"]);

    fs::write(world.dir().join("up"), "").unwrap();
    let view = world.until_state("converged");
    assert_eq!(node(&view, "web-0")["hold"], Value::Null);
}

#[test]
fn status_gives_the_next_try_without_a_driver() {
    let world = World::new(&script("web", "exit 1", "").replace("300ms", "10m"));
    let up = world.expect(72, &["up", "--yes", "FILE"]);
    assert!(up.err.contains("web-0 is retried in"), "{up:?}");
    let view = world.status();
    assert_eq!(attempt(&view, "web-0"), 5);
    assert_ne!(node(&view, "web-0")["due"], Value::Null);
    let text = world.expect(0, &["status", "FILE"]).out;
    assert!(text.contains("web-0  Failed"), "{text}");
}

#[test]
fn jobs_and_explicit_limits_stay_held() {
    let mut world = World::new(
        &[
            script("job", "exit 1", "kind = \"job\""),
            script("five", "exit 1", "policy.restart.attempts = 5"),
            script("two", "exit 1", "policy.restart.attempts = 2"),
            script("web", "exit 0", ""),
        ]
        .concat(),
    );
    world.expect(72, &["up", "--yes", "FILE"]);
    world.drive();
    let view = until_attempt(&world, "web-0", attempt(&world.status(), "web-0") + 3);
    assert_eq!(node(&view, "web-0")["hold"], HOLD, "an immediate exit 0 is a failure");
    for (slot, tries) in [("job-0", 1), ("five-0", 5), ("two-0", 2)] {
        assert_eq!(attempt(&view, slot), tries, "{slot}");
        assert_eq!(node(&view, slot)["hold"], HOLD);
        assert_eq!(node(&view, slot)["due"], Value::Null);
    }
}

#[test]
fn clean_exit_after_a_second_is_never_held() {
    let limit = "policy.restart.attempts = 2";
    let joined = script("joined", "sleep 1", limit).replace("1500ms", "300ms");
    let mut world = World::new(&(script("settling", "sleep 1", limit) + &joined));
    world.drive();
    for slot in ["settling-0", "joined-0"] {
        let view = until_attempt(&world, slot, 4);
        assert_eq!(node(&view, slot)["hold"], Value::Null);
    }
}

#[test]
fn update_that_exits_cleanly_before_it_is_ready_is_rolled_back() {
    let body = |command| script("web", command, "").replace("1500ms", "2s");
    let world = World::new(&body("exec sleep 600"));
    world.expect(0, &["up", "--yes", "FILE"]);
    let revision = world.status()["groups"][0]["revision"].clone();
    world.write(&body("sleep 1"));
    world.expect(72, &["up", "--yes", "FILE"]);
    assert_eq!(world.status()["groups"][0]["revision"], revision);
}

#[test]
fn release_yes_takes_several_subjects_and_checks_all_first() {
    let mut world = World::new("");
    let held = |name| script(name, &needs_file(&world), "policy.restart.attempts = 1");
    world.write(&["a", "b", "c"].map(held).concat());
    world.expect(72, &["up", "--yes", "FILE"]);
    let holds = |world: &World| world.status()["holds"].as_array().unwrap().len();
    let shown = world.json(&["release", "a-0", "b", "--file", "FILE"]);
    assert_eq!(shown.as_array().map(Vec::len), Some(2), "{shown}");
    world.expect(65, &["release", "a-0", "nope", "--yes", "--file", "FILE"]);
    assert_eq!(holds(&world), 3);

    fs::write(world.dir().join("up"), "").unwrap();
    world.expect(0, &["release", "a-0", "--yes", "--file", "FILE"]);
    assert_eq!(holds(&world), 2);
    world.drive();
    world.expect(0, &["release", "b", "b-0", "c-0", "c-0", "-y", "--file", "FILE"]);
    world.until_state("converged");
}

#[test]
fn retry_survives_a_killed_driver() {
    let mut world = World::new("");
    world.write(&script("web", &needs_file(&world), ""));
    world.drive();
    world.until_state("held");
    fs::write(world.dir().join("up"), "").unwrap();
    until_true("a retry runs", || node(&world.status(), "web-0")["stage"] == "bootstrap-running");
    world.end_driver(Signal::KILL);
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(world.pids().len(), 1);
}

#[test]
fn the_output_of_a_workload_does_not_change_its_status() {
    let crashing = |name, words| {
        format!(
            "[group.{name}]\ncount = 1\nboot.command = [\"sh\", \"-c\", \"echo '{words}' >&2; exit 1\"]\n\
             policy.restart = {{ attempts = 2, initial = \"100ms\" }}\n"
        )
    };
    let misleading = "gave up waiting for unreachable host db1";
    let world = World::new(&(crashing("a", "gave up on db1") + &crashing("b", misleading)));
    world.expect(72, &["up", "--yes", "FILE"]);
    let (view, text) = (world.status(), world.expect(0, &["status"]).out);
    assert!(text.contains(misleading), "{text}");
    for slot in ["a-0", "b-0"] {
        let node = node(&view, slot);
        assert_eq!((&node["blocked_by"], &node["wait"]), (&HOLD.into(), &Value::Null), "{node}");
        let row = text.lines().find(|line| line.starts_with(slot)).unwrap();
        assert_eq!(row.split_whitespace().nth(1), Some("Held"), "{text}");
    }
}
