//! Orphans, which are nodes that the journal does not know, are reported and left running, and do
//! not block other nodes.

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::world::{World, group, kill, node, until, until_true};

/// Three nodes with a driver, and a fourth that has no record and belongs to an unknown generation.
fn run_with_orphan() -> (World, i32) {
    let mut world = World::new(&group("web", 3, r#"["sleep", "86391"]"#));
    world.expect(0, &["up", "--yes", "FILE"]);
    world.expect(0, &["journal", "backup", "three.db"]);
    for count in ["web=4", "web=3", "web=4"] {
        world.expect(0, &["scale", count, "--yes", "--file", "FILE"]);
    }
    let stray = world.pids()["web-3"];
    let shown = world.json(&["journal", "restore", "three.db"]);
    let hash = shown["hash"].as_str().unwrap();
    world.expect(0, &["journal", "restore", "three.db", "--confirm", hash]);
    world.drive();
    until_true("the orphan is seen", || !orphan(&world).is_null());
    (world, stray)
}

fn orphan(world: &World) -> Value {
    world.status()["orphans"][0].clone()
}

/// Restarts the driver, which forces a new listing regardless of the provider's interval.
fn drive_again(world: &mut World) {
    assert_eq!(world.end_driver(Signal::TERM), 143);
    world.drive();
}

/// Covers `status` and `explain`, with and without a driver.
#[test]
fn orphan_is_reported_with_its_pid_and_directory() {
    let (mut world, stray) = run_with_orphan();
    let dir = world.state().join("providers/process/web-3.1").canonicalize().unwrap();
    let place = format!("process {stray}, directory {}", dir.display());
    let reported = |world: &World| {
        assert_eq!(orphan(world)["place"], json!(place));
        for words in [&["status", "FILE"][..], &["explain", "web-3", "--file", "FILE"]] {
            let shown = world.expect(0, words).out;
            assert!(shown.contains(&stray.to_string()), "{words:?}: {shown}");
            assert!(shown.contains("web-3.1"), "{words:?}: {shown}");
            assert!(!shown.contains("next step: "), "{words:?}: {shown}");
        }
    };
    reported(&world);
    assert_eq!(world.end_driver(Signal::TERM), 143);
    reported(&world);
    assert_eq!(world.pids()["web-3"], stray, "it is left untouched");
    // Once a driver has seen the orphan go, it is not reported without a driver either.
    kill(stray);
    std::fs::remove_dir_all(dir).unwrap();
    world.drive();
    world.until_state("converged");
    assert_eq!(world.end_driver(Signal::TERM), 143);
    assert_eq!(world.status()["orphans"], json!([]));
    world.expect(65, &["explain", "web-3", "--file", "FILE"]);
}

/// The slot waits without failing, and the rest of the group continues. An exited orphan no longer
/// counts, and removing it frees the name.
#[test]
fn slot_waits_while_an_orphan_has_its_name() {
    let (mut world, stray) = run_with_orphan();
    let done = world.run(&["scale", "web=5", "--yes", "--file", "FILE"]);
    assert_eq!(done.code, 72, "{done:?}");
    assert!(done.err.contains("its name is taken by orphan web-3.1"), "{done:?}");
    assert!(world.pids().contains_key("web-4"), "the next one is made");
    assert_eq!(world.pids()["web-3"], stray);
    assert_eq!(world.events_of("failure", "web-3"), Vec::<Value>::new());

    kill(stray);
    drive_again(&mut world);
    let ended = until("it is seen to have ended", || {
        let view = world.status();
        (view["orphans"][0]["ended"] == true).then_some(view)
    });
    assert_eq!(ended["groups"][0]["orphans"], 0, "an exited orphan is not counted");
    let why = node(&ended, "web-3")["reason"].to_string();
    assert!(why.contains("exited process"), "{why}");

    std::fs::remove_dir_all(world.state().join("providers/process/web-3.1")).unwrap();
    drive_again(&mut world);
    world.until_state("converged");
    assert_eq!(world.pids().len(), 5);
}

fn remove(world: &World, stray: i32) {
    kill(stray);
    until_true("it has ended", || !world.alive().contains_key("web-3"));
    std::fs::remove_dir_all(world.state().join("providers/process/web-3.1")).unwrap();
}

#[test]
fn command_notices_a_removed_orphan() {
    let (world, stray) = run_with_orphan();
    let held = world.expect(72, &["up", "--yes", "FILE"]);
    assert!(held.err.contains("orphaned: web: process has orphaned resources"), "{held:?}");
    remove(&world, stray);
    world.expect(0, &["up", "--yes", "FILE"]);
}

/// An idle driver notices the removal long before the provider's normal listing interval.
#[test]
fn provider_with_an_orphan_is_listed_sooner() {
    let (world, stray) = run_with_orphan();
    let listed = |view: Value| view["providers"][0]["listed_at"].as_u64().unwrap();
    let before = listed(world.status());
    remove(&world, stray);
    assert!(listed(world.until_state("converged")) - before < 60_000);
}

#[test]
fn orphan_blocking_an_update_is_reported_without_a_driver() {
    let (mut world, _) = run_with_orphan();
    assert_eq!(world.end_driver(Signal::TERM), 143);
    world.write(&group("web", 3, r#"["sleep", "86392"]"#));
    world.expect(72, &["up", "--yes", "FILE"]);
    for words in ["status FILE", "explain web-0 --file FILE", "plan FILE", "plan --offline FILE"] {
        let shown = world.expect(0, &words.split(' ').collect::<Vec<_>>()).out;
        assert!(
            shown.contains("no room in its group") && !shown.contains("terminating: "),
            "{shown}"
        );
    }
}

/// The plan, the exit code and the outcome must agree.
#[test]
fn orphan_matching_a_new_slot_is_adopted() {
    for driven in [true, false] {
        let mut world = World::new(&group("web", 1, r#"["sleep", "86391"]"#));
        let scale = |how| ["scale", "web=2", how, "--file", "FILE"];
        world.expect(0, &["up", "--yes", "FILE"]);
        world.expect(0, &["journal", "backup", "one.db"]);
        world.expect(0, &scale("--yes"));
        let pids = world.pids();
        let shown = world.json(&["journal", "restore", "one.db"]);
        let hash = shown["hash"].as_str().unwrap();
        world.expect(0, &["journal", "restore", "one.db", "--confirm", hash]);
        if driven {
            world.drive();
            until_true("the orphan is seen", || !orphan(&world).is_null());
        }
        let plan = world.expect(0, &scale("--dry-run")).out;
        assert!(plan.contains("is adopted") && !plan.contains("waits"), "{plan}");
        world.expect(0, &scale("--yes"));
        assert_eq!((world.pids(), orphan(&world)), (pids, Value::Null));
    }
}

/// It keeps running as an orphan, and its slot gets a node once it is gone.
#[test]
fn orphan_of_another_revision_is_not_adopted() {
    let world = World::new(&group("web", 1, r#"["sleep", "86391"]"#));
    world.expect(0, &["up", "--yes", "FILE"]);
    let pids = world.pids();
    let shown = world.json(&["journal", "quarantine"]);
    world.expect(0, &["journal", "quarantine", "--confirm", shown["hash"].as_str().unwrap()]);
    world.write(&group("web", 1, r#"["sleep", "86392"]"#));
    let plan = world.expect(0, &["plan", "FILE"]).out;
    assert!(plan.contains("another revision") && !plan.contains("is adopted"), "{plan}");
    world.expect(72, &["up", "--yes", "FILE"]);
    assert_eq!(orphan(&world)["slot"], "web-0");
    world.expect(72, &["up", "--yes", "FILE"]);
    assert_eq!(world.pids(), pids);
    kill(pids["web-0"]);
    until_true("it has ended", || world.alive().is_empty());
    std::fs::remove_dir_all(world.state().join("providers/process/web-0.1")).unwrap();
    world.expect(0, &["up", "--yes", "FILE"]);
    let command = std::fs::read_to_string(format!("/proc/{}/cmdline", world.pids()["web-0"]));
    assert!(command.unwrap().contains("86392"));
}

/// The workload started after the backup. It can be started again on its lease, although the lost
/// journal had already used that session number.
#[test]
fn stop_covers_a_workload_unknown_to_the_restored_journal() {
    let world = World::new(&group("web", 1, r#"["sleep", "86391"]"#));
    let verb = |verb| world.expect(0, &[verb, "web", "--yes", "--file", "FILE"]);
    world.expect(0, &["up", "--yes", "FILE"]);
    verb("stop");
    world.expect(0, &["journal", "backup", "off.db"]);
    verb("start");
    verb("restart");
    let shown = world.json(&["journal", "restore", "off.db"]);
    world
        .expect(0, &["journal", "restore", "off.db", "--confirm", shown["hash"].as_str().unwrap()]);
    verb("stop");
    assert!(world.alive().is_empty());
    verb("start");
    assert!(world.state().join("providers/process/web-0.1").exists());
}

/// A power loss can undo the removal of a lease, and the creation of the next one.
#[test]
fn lease_whose_removal_was_undone_goes_and_leaves_its_data_to_the_next() {
    let file = |version: u32| {
        let command =
            format!(r#"["sh", "-c", "echo {version} >>{{data}}/starts; exec sleep 86391"]"#);
        group("web", 1, &command)
    };
    let world = World::new(&file(1));
    world.expect(0, &["up", "--yes", "FILE"]);
    let (leases, saved) = (world.state().join("providers/process"), world.dir().join("saved"));
    let mut copy = std::process::Command::new("cp");
    assert!(copy.arg("-a").arg(leases.join("web-0.1")).arg(&saved).status().unwrap().success());
    world.write(&file(2));
    world.expect(0, &["up", "--yes", "FILE"]);

    kill(world.pids()["web-0"]);
    until_true("it has ended", || world.alive().is_empty());
    until_true("its lease is gone", || std::fs::remove_dir_all(leases.join("web-0.2")).is_ok());
    std::fs::rename(saved, leases.join("web-0.1")).unwrap();

    let mut world = world;
    world.drive();
    until_true("a third node has the slot's data", || {
        std::fs::read_to_string(leases.join("data/web-0/starts")).unwrap() == "1\n2\n2\n"
    });
    world.until_state("converged");
    assert!(orphan(&world).is_null() && !leases.join("web-0.1").exists());
}
