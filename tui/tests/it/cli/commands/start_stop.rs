//! `stop`, `start`, `restart`, `rm` and `run`: each is planned, confirmed, and survives a driver
//! restart.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, node, servers, until, until_true};

/// A group of one job that runs `script`.
fn job(name: &str, script: &str) -> String {
    format!(
        "[group.{name}]\ncount = 1\nkind = \"job\"\n[group.{name}.boot]\n\
         command = [\"sh\", \"-c\", \"{script}\"]\nsettle = \"100ms\"\n\
         [group.{name}.policy]\nstable = \"30m\"\n\
         [group.{name}.policy.restart]\nattempts = 2\ninitial = \"50ms\"\njitter = 0\n"
    )
}

fn ports(view: &Value) -> BTreeMap<String, String> {
    let nodes = view["nodes"].as_array().unwrap().iter();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    nodes.map(|node| (text(&node["slot"]), text(&node["endpoint"]))).collect()
}

/// The largest number of workloads that were down at once, according to the journal.
fn max_unavailable(world: &World) -> usize {
    let mut away = BTreeSet::new();
    let mut most = 0;
    for event in world.events() {
        let (slot, text) = (event["subject"].to_string(), event["text"].as_str().unwrap());
        if text.ends_with("handed-off -> endpoint-known") {
            away.insert(slot);
        } else if text.ends_with("-> handed-off") {
            away.remove(&slot);
        }
        most = most.max(away.len());
    }
    most
}

/// A stopped group keeps its leases and ports, also across drivers.
#[test]
fn stopped_group_stays_stopped_until_started() {
    let mut world = World::new(&servers("web", 2));
    world.expect(0, &["up", "--yes", "FILE"]);
    let (ports_before, leases) = (ports(&world.status()), world.leases());

    let shown = world.json(&["stop", "web", "--dry-run", "--file", "FILE"]);
    assert_eq!((shown["stop"].as_u64(), shown["steps"].as_array().unwrap().len()), (Some(2), 2));
    assert_eq!(world.alive().len(), 2, "a dry run changes nothing");
    let hash = shown["hash"].as_str().unwrap();
    world.expect(0, &["stop", "web", "--confirm", hash, "--file", "FILE"]);
    assert!(world.alive().is_empty());
    assert_eq!(world.leases(), leases);
    let again = world.expect(0, &["stop", "web", "--confirm", hash, "--file", "FILE"]);
    assert!(again.err.contains("already succeeded"), "{again:?}");

    // Live edits survive a driver restart, so the new driver starts nothing.
    world.drive();
    let view = world.until_state("converged");
    assert_eq!(node(&view, "web-0")["stage"], "endpoint-known");
    assert_eq!(node(&view, "web-0")["reason"], "stopped on request");
    assert_eq!((view["groups"][0]["off"].as_u64(), view["want"].as_u64()), (Some(2), Some(0)));
    let reported = world.expect(0, &["status", "FILE"]).out;
    assert!(
        reported.contains("web: 0 stopped in ") && reported.contains(", 2 stopped live"),
        "the loser is named: {reported}"
    );
    assert!(world.alive().is_empty());
    world.expect(0, &["start", "web-1", "--yes", "--file", "FILE"]);
    assert_eq!(world.pids().keys().collect::<Vec<_>>(), ["web-1"]);
    world.end_driver(Signal::TERM);
    world.expect(0, &["start", "web", "--yes", "--file", "FILE"]);
    assert_eq!(world.pids().keys().collect::<Vec<_>>(), ["web-0", "web-1"]);
    let again = world.expect(0, &["start", "web", "--yes", "--file", "FILE"]).err;
    assert!(again.contains("not stopped: web") && !again.contains("converged"), "{again}");
    assert_eq!((ports(&world.status()), world.leases()), (ports_before, leases));
    let view = world.status();
    assert!(["web-0", "web-1"].iter().all(|slot| node(&view, slot)["attempt"] == 1), "{view}");
}

#[test]
fn restart_handles_one_node_at_a_time() {
    let world = World::new(&servers("web", 3));
    world.expect(0, &["up", "--yes", "FILE"]);
    let (before, leases) = (world.pids(), world.leases());
    world.expect(0, &["restart", "web", "--yes", "--file", "FILE"]);
    assert_eq!(max_unavailable(&world), 1, "one at a time");
    let after = world.pids();
    assert!(before.iter().all(|(slot, pid)| after[slot] != *pid), "{before:?} {after:?}");
    assert_eq!(world.leases(), leases);

    world.expect(0, &["restart", "web-1", "--yes", "--file", "FILE"]);
    let now = world.pids();
    let changed: Vec<_> =
        after.iter().filter(|(s, pid)| now[*s] != **pid).map(|(s, _)| s).collect();
    assert_eq!(changed, ["web-1"]);
    let up = world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(world.pids(), now, "applying the file restarts nothing: {up:?}");
}

/// The next driver finishes the restart. Each node restarts once, one at a time.
#[test]
fn restart_survives_a_killed_driver() {
    let mut world = World::new(&servers("web", 3));
    world.drive();
    world.until_state("converged");
    let before = world.pids();
    world.expect(0, &["restart", "web", "--yes", "--detach", "--file", "FILE"]);
    until_true("the first node has restarted", || {
        world.alive().get("web-0").is_some_and(|pids| !pids.contains(&before["web-0"]))
    });
    world.end_driver(Signal::KILL);
    assert!(world.alive().values().all(|pids| pids.len() == 1), "{:?}", world.alive());
    world.drive();
    world.until_state("converged");
    let after = world.pids();
    assert!(before.iter().all(|(slot, pid)| after[slot] != *pid), "{before:?} {after:?}");
}

#[test]
fn removed_group_returns_when_the_file_is_applied() {
    let world = World::new(&format!("{}{}", servers("web", 1), servers("api", 2)));
    world.expect(0, &["up", "--yes", "FILE"]);
    let before = world.pids();
    let shown = world.expect(0, &["rm", "api", "--dry-run", "--file", "FILE"]);
    assert!(shown.out.contains("next: levelhead rm api --confirm "), "{shown:?}");
    world.expect(0, &["rm", "api", "--yes", "--file", "FILE"]);
    assert_eq!(
        world.pids().into_iter().collect::<Vec<_>>(),
        [("web-0".to_owned(), before["web-0"])]
    );
    let view = world.status();
    assert_eq!(view["groups"].as_array().unwrap().len(), 1);
    assert_eq!(view["file"]["differs"], serde_json::json!([["api", 2, 0]]));
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(world.pids().len(), 3);
    for (words, code) in [
        (&["stop", "wub", "--yes", "--file", "FILE"][..], 65),
        (&["restart", "web-7", "--yes", "--file", "FILE"], 65),
        (&["run", "web", "--yes", "--file", "FILE"], 65),
        (&["rm", "wub", "--yes", "--file", "FILE"], 65),
        (&["stop", "web", "--file", "FILE"], 71),
        (&["stop", "--yes", "--file", "FILE"], 64),
    ] {
        world.expect(code, words);
    }
}

/// A job that exits with 0 is complete. Running it again uses a new attempt.
#[test]
fn completed_job_reruns_only_on_request() {
    let mut world = World::new(&job("setup", "echo ran >> count"));
    let ran = |world: &World| {
        fs::read_to_string(world.dir().join("count")).unwrap_or_default().lines().count()
    };
    world.expect(0, &["up", "--yes", "FILE"]);
    let view = world.status();
    let setup = node(&view, "setup-0");
    assert_eq!(
        (setup["completed"].as_bool(), setup["stage"].as_str()),
        (Some(true), Some("dormant"))
    );
    assert_eq!(setup["reason"], "completed successfully");
    assert_eq!(view["groups"][0]["completed"], 1);
    assert_eq!(ran(&world), 1);
    world.expect(0, &["up", "--yes", "FILE"]);
    world.drive();
    world.until_state("converged");
    assert_eq!(ran(&world), 1, "a completed job is not rerun");

    world.expect(0, &["run", "setup", "--yes", "--file", "FILE"]);
    assert_eq!(ran(&world), 2);
    assert_eq!(node(&world.status(), "setup-0")["attempt"], 2);
    assert!(world.alive().is_empty());
}

/// A job stays in progress past its stable interval, and its dependents start when it completes.
#[test]
fn dependents_wait_for_a_long_job() {
    let setup = job("setup", "sleep 1").replace("30m", "100ms");
    let web = servers("web", 1).replacen('\n', "\nafter = { setup = \"completed\" }\n", 1);
    let world = World::new(&format!("{setup}{web}"));
    let up = world.expect(0, &["up", "--yes", "FILE"]);
    assert!(up.err.contains("converged: 2 of 2 nodes ready"), "{up:?}");
    assert_eq!(world.pids().keys().collect::<Vec<_>>(), ["web-0"]);
}

/// The job is retried up to its limit and then held. It completes once it is fixed.
#[test]
fn failing_job_is_held() {
    let world = World::new(&job("setup", "exit 3"));
    let up = world.expect(72, &["up", "--yes", "FILE"]);
    let view = world.status();
    let setup = node(&view, "setup-0");
    assert_eq!(
        (setup["hold"].as_str(), setup["failures"].as_u64()),
        (Some("restart.crash-loop"), Some(2))
    );
    assert!(up.err.contains("exited with status 3"), "{up:?}");
    world.write(&job("setup", "exit 0"));
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(node(&world.status(), "setup-0")["completed"], true);
}

/// The job keeps its lease while it is held, and a release runs it again.
#[test]
fn job_with_unknown_exit_status_is_held() {
    let mut world = World::new(&job("setup", "until [ -e go ]; do sleep 0.05; done"));
    world.drive();
    until_true("the job runs", || world.alive().len() == 1);
    until_true("it is ready", || node(&world.status(), "setup-0")["ready"] == true);
    let lease = world.leases();
    world.end_driver(Signal::KILL);
    // The shim would record the exit status.
    crate::support::world::kill(
        crate::cli::supervision::parent_of(world.pids()["setup-0"]).unwrap(),
    );
    fs::write(world.dir().join("go"), "").unwrap();
    until_true("the job is over", || world.alive().is_empty());
    world.drive();
    let view = world.until_state("held");
    assert_eq!(node(&view, "setup-0")["hold"], "job.exit-unknown", "{view}");
    assert_eq!(world.leases(), lease);
    let shown = world.expect(0, &["release", "setup-0", "--file", "FILE"]);
    let hash = shown.out.split("--confirm ").nth(1).unwrap();
    let hash = hash.split_whitespace().next().unwrap().to_owned();
    world.expect(0, &["release", "setup-0", "--confirm", &hash, "--file", "FILE"]);
    let view = until("the job is complete", || {
        let view = world.status();
        (view["state"] == "converged").then_some(view)
    });
    assert_eq!(node(&view, "setup-0")["attempt"], 2);
}
