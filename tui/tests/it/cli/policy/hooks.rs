//! Hooks: their order, their failures, and a driver that dies while one runs.

use std::fs;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, group, node, until, until_true};

const HOOKS: [&str; 4] = ["pre_start", "post_start", "pre_stop", "post_stop"];
const BEFORE: &str = r#"["sleep", "86398"]"#;
const AFTER: &str = r#"["sleep", "86399"]"#;

/// One `web` node with `hooks`, one hook per line.
fn web(command: &str, hooks: &str) -> String {
    let restart = "[group.web.policy.restart]\nattempts = 2\ninitial = \"10ms\"\ncap = \"20ms\"\n";
    let update = "[group.web.policy.update]\nmax_surge = 1\n";
    format!("{}{restart}{update}[group.web.policy.hooks]\n{hooks}", group("web", 1, command))
}

/// A hook that runs a shell script.
fn hook(point: &str, script: &str) -> String {
    format!("{point} = {{ command = [\"sh\", \"-c\", '{script}'], timeout = \"60s\" }}\n")
}

/// A hook that appends its name and its attempt to one file.
fn logging_hook(world: &World, point: &str) -> String {
    let path = world.dir().join("said").display().to_string();
    hook(point, &format!("echo $LEVELHEAD_HOOK $LEVELHEAD_ORDINAL >> {path}"))
}

fn hook_log(world: &World) -> Vec<String> {
    let text = fs::read_to_string(world.dir().join("said")).unwrap_or_default();
    text.lines().map(ToOwned::to_owned).collect()
}

fn all(world: &World) -> String {
    HOOKS.map(|point| logging_hook(world, point)).concat()
}

fn held(world: &World) -> bool {
    let view = world.status();
    let nodes = view["nodes"].as_array().unwrap();
    nodes.iter().any(|node| node["hold"] == "hook.unknown")
}

/// Releases a hold with the hash that `release` prints.
fn release(world: &World, subject: &str) {
    let shown = world.expect(0, &["release", subject, "--file", "FILE"]).out;
    let hash = shown.split_whitespace().skip_while(|word| *word != "--confirm").nth(1);
    let hash = hash.unwrap_or_else(|| panic!("it names no hash: {shown}"));
    world.expect(0, &["release", subject, "--confirm", hash, "--file", "FILE"]);
}

/// The hooks that are listed in advance run in order during start, update, restart and stop.
#[test]
fn hooks_run_in_order() {
    let world = World::new("");
    world.write(&web(BEFORE, &all(&world)));
    let valid = world.expect(0, &["validate", "FILE"]).out;
    assert!(valid.contains("hooks of web: pre-start, post-start, pre-stop, post-stop"), "{valid}");
    let plan = world.expect(0, &["plan", "FILE"]).out;
    assert!(plan.contains("pre-start x1, post-start x1"), "{plan}");
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(hook_log(&world), ["pre-start 1", "post-start 1"]);
    world.write(&web(AFTER, &all(&world)));
    world.expect(0, &["up", "--yes", "FILE"]);
    let updated = ["pre-start 2", "post-start 2", "pre-stop 1", "post-stop 1"];
    until_true("the old attempt is gone", || world.leases() == ["web-0.2"]);
    assert_eq!(hook_log(&world)[2..], updated, "the new node starts before the old one stops");
    world.expect(0, &["stop", "web", "--yes", "--file", "FILE"]);
    world.expect(0, &["start", "web", "--yes", "--file", "FILE"]);
    let again = ["pre-stop 2", "post-stop 2", "pre-start 2", "post-start 2"];
    assert_eq!(hook_log(&world)[6..], again, "a second session runs its own");
    world.expect(0, &["down", "--yes", "FILE"]);
    assert_eq!(hook_log(&world)[10..], ["pre-stop 2", "post-stop 2"]);
    let events = world.expect(0, &["events", "FILE"]).out;
    assert!(events.contains("the pre-start hook completed"), "{events}");
    assert!(world.leases().is_empty());
}

/// Kills the driver while a hook runs, and the shim too if asked. The next driver waits until the hook has ended.
fn hook_that_outlives_its_driver(kill_shim: bool) -> World {
    let mut world = World::new("");
    let gate = world.dir().join("gate");
    let path = world.dir().join("said").display().to_string();
    let script = format!(
        "echo begun >> {path}; while [ ! -e {} ]; do sleep 0.05; done; echo ended >> {path}",
        gate.display()
    );
    world.write(&web(BEFORE, &hook("post_start", &script)));
    world.drive();
    until_true("the hook runs", || hook_log(&world) == ["begun"]);
    let shown = until("status says so", || {
        let view = world.status();
        (node(&view, "web-0")["pending"] == "hook-post-start").then_some(view)
    });
    assert_eq!(shown["ready"], 0, "{shown}");
    world.end_driver(Signal::KILL);
    if kill_shim {
        crate::support::world::kill(
            crate::cli::supervision::parent_of(world.pids()["web-0"]).unwrap(),
        );
    }
    world.drive();
    until_true("the next driver inspects the hook", || {
        world.expect(0, &["explain", "web-0", "--file", "FILE"]).out.contains("hook-post-start")
    });
    assert_eq!(hook_log(&world), ["begun"]);
    fs::write(&gate, "").unwrap();
    until_true("the hook ends by itself", || hook_log(&world) == ["begun", "ended"]);
    world
}

#[test]
fn hook_that_succeeds_after_its_driver_was_killed_counts() {
    let world = hook_that_outlives_its_driver(false);
    world.until_state("converged");
    assert_eq!(hook_log(&world), ["begun", "ended"]);
}

#[test]
fn hook_whose_exit_status_is_lost_is_held_and_not_repeated() {
    let world = hook_that_outlives_its_driver(true);
    until_true("its end is in doubt", || node(&world.status(), "web-0")["hold"] == "hook.unknown");
    let why = world.expect(0, &["explain", "web-0", "--file", "FILE"]).out;
    for part in ["post-start", "its exit status is unknown", "levelhead release web-0"] {
        assert!(why.contains(part), "{why}");
    }
    release(&world, "web-0");
    world.until_state("converged");
    assert_eq!(hook_log(&world), ["begun", "ended"], "it counts as run");
    assert_eq!(node(&world.status(), "web-0")["attempt"], 1);
}

#[test]
fn killed_driver_neither_repeats_nor_skips_hooks() {
    let mut world = World::new("");
    world.write(&web(BEFORE, &all(&world)));
    for kills in 1..6 {
        world.drive();
        until_true("another hook has run", || {
            hook_log(&world).len() + 1 >= kills.min(3) || held(&world)
        });
        world.end_driver(Signal::KILL);
    }
    world.drive();
    // A kill may land while a hook runs. Which hook is random, but none may run twice.
    for _ in HOOKS {
        until_true("it ends", || world.status()["state"] == "converged" || held(&world));
        if held(&world) {
            release(&world, "web-0");
        }
    }
    world.until_state("converged");
    assert_eq!(hook_log(&world), ["pre-start 1", "post-start 1"], "each once");
}

/// A failed start hook fails the attempt. A failed stop hook does not prevent the stop.
#[test]
fn failed_hooks_fail_starts_and_delay_stops() {
    let mut world = World::new("");
    world.write(&web(BEFORE, &hook("pre_start", "echo no disk; exit 4")));
    world.drive();
    until_true("its attempts are used up", || {
        node(&world.status(), "web-0")["hold"] == "restart.crash-loop"
    });
    let why = world.expect(0, &["explain", "web-0", "--file", "FILE"]).out;
    assert!(why.contains("the pre-start hook exited with 4: no disk"), "{why}");
    world.write(&web(BEFORE, &hook("pre_stop", "exit 5")));
    until_true("the file is applied", || world.status()["generation"] == 2);
    release(&world, "web-0");
    world.until_state("converged");
    world.expect(0, &["stop", "web", "--yes", "--file", "FILE"]);
    assert!(world.pids().is_empty());
    let events = world.expect(0, &["events", "FILE"]).out;
    assert!(events.contains("continuing without the pre-stop hook"), "{events}");
}

/// An update whose hook failed is still rolled back automatically.
#[test]
fn completed_hook_prevents_automatic_rollback() {
    let mut world = World::new("");
    world.write(&web(BEFORE, ""));
    world.drive();
    world.until_state("converged");
    let serving = world.pids();
    let broken = web(r#"["/nowhere/at/all"]"#, &hook("pre_start", "exit 7"));
    world.write(&broken);
    until_true("it is rolled back", || {
        let reported = world.events_of("update", "group/web");
        let back = |event: &Value| event["text"].as_str().unwrap().contains("; rolling back to ");
        reported.iter().any(back) && world.status()["state"] == "held"
    });
    assert_eq!(world.pids(), serving);

    world.write(&web(r#"["/nowhere/at/all"]"#, &logging_hook(&world, "pre_start")));
    let held = until("the group is held", || {
        let view = world.status();
        let holds = view["holds"].as_array().unwrap();
        let held = holds.iter().any(|hold| hold["code"] == "rollback.irreversible-hook");
        held.then_some(view)
    });
    assert!(held["ready"] == 1 && world.pids() == serving, "{held}");
    let why = world.expect(0, &["status", "FILE", "--problems"]).out;
    assert!(why.contains("cannot be undone") && why.contains("levelhead release web"), "{why}");
    // A new config file or a release of the group clears the hold.
    world.write(&web(AFTER, &logging_hook(&world, "pre_start")));
    until_true("the next file is applied", || {
        let view = world.status();
        view["state"] == "converged" && node(&view, "web-0")["attempt"] != 1
    });
    assert_ne!(world.pids(), serving);
}
