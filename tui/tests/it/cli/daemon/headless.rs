//! The headless driver: shutdown, restart and config reloads.

use std::fs;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{
    World, code, ended, group, kill, node, send, servers, until, until_true,
};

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
fn json_log_has_each_stage_and_warns_of_a_crash() {
    let crashing = group("bad", 1, r#"["sh", "-c", "exit 3"]"#);
    let world = World::new(&(servers("web", 1) + &crashing));
    let mut driver = world.spawn("driver", &["driver", "--json", "FILE"]);
    world.expect(0, &["wait", "--for", "driver", "FILE"]);
    world.expect(0, &["wait", "web", "FILE"]);
    until("a row gives the cause", || {
        world.expect(0, &["status", "bad"]).out.contains("  exit 3; ").then_some(())
    });

    send(&driver, Signal::HUP);
    assert_eq!(code(ended(&mut driver)), 143);

    let log = fs::read_to_string(world.dir().join("driver.err")).unwrap();
    let lines: Vec<Value> = log.lines().map(|line| line.parse().expect(line)).collect();
    let of = |subject: &'static str, kind: &'static str| {
        lines.iter().filter(move |line| {
            line["fields"]["subject"] == subject && line["fields"]["kind"] == kind
        })
    };
    let stages: Vec<_> =
        of("web-0", "stage").filter_map(|line| line["fields"]["message"].as_str()).collect();
    assert!(stages.join(" ").starts_with("new leasing leased starting joined running"), "{log}");
    assert_eq!(of("bad-0", "failure").next().expect(&log)["level"], "WARN");
}

#[test]
fn wait_for_a_stopped_group_fails_and_names_the_command_that_starts_it() {
    let mut world = World::new(&(servers("web", 2) + &servers("db", 1)));
    world.drive();
    world.until_state("converged");
    world.expect(0, &["stop", "web", "--yes"]);

    assert_eq!(world.expect(0, &["wait", "db"]).out, "db: 1 of 1 nodes ready\n");
    let refused = world.expect(72, &["wait", "web"]);
    assert!(refused.next().starts_with("levelhead start web"), "{refused:?}");
}

#[test]
fn driver_under_nohup_ignores_a_hangup() {
    let mut world = World::new(&servers("web", 1));
    world.run_under(vec!["nohup".to_owned()]);
    let mut driver = world.spawn("driver", &["driver", "FILE"]);
    world.expect(0, &["wait", "--for", "driver", "FILE"]);

    send(&driver, Signal::HUP);
    world.expect(0, &["scale", "web=2", "--yes", "--detach"]);
    world.expect(0, &["wait", "web"]);

    send(&driver, Signal::INT);
    assert_eq!(code(ended(&mut driver)), 130);
}

#[test]
fn watch_says_that_the_run_is_unsupervised_once_its_driver_is_killed() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    let mut watch = world.spawn("watch", &["watch"]);
    let printed = |name: &str| fs::read_to_string(world.dir().join(name)).unwrap();
    until_true("it watches", || printed("watch.out").contains("run converged"));

    world.end_driver(Signal::KILL);
    assert_eq!(code(ended(&mut watch)), 69);
    let error = fs::read_to_string(world.dir().join("watch.err")).unwrap();
    assert!(error.contains("unsupervised") && error.contains("levelhead driver -d"), "{error}");
}

#[test]
fn status_and_top_give_the_pid_of_a_process() {
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes", "FILE"]);
    let pid = world.pids()["web-0"];

    for verb in ["status", "top"] {
        assert_eq!(node(&world.json(&[verb]), "web-0")["pid"], pid, "{verb}");
        let table = world.expect(0, &[verb]).out;
        let row = table.lines().find(|row| row.starts_with("web-0")).unwrap();
        assert!(row.split_whitespace().any(|cell| cell == pid.to_string()), "{table}");
    }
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
    world.write(&(servers("web", 0) + &servers("api", 1)));
    until_true("one group is empty and another has come", || {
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
