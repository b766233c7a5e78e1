//! A node that the journal does not know: told with what a person needs to end it, kept from harm, and in nobody's way
//! (C4, R150, P7).

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::world::{World, group, kill, node, until, until_true};

/// Three nodes with a driver, and a fourth that runs without a record and is of a generation that nobody knows any more.
fn strayed() -> (World, i32) {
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

/// A driver that starts lists anew, whatever the period of its provider.
fn drive_again(world: &mut World) {
    assert_eq!(world.end_driver(Signal::TERM), 143);
    world.drive();
}

/// P7: an orphan is told with its process and its directory, by `status` and `explain`, with a driver and without one.
#[test]
fn an_orphan_is_told_with_its_process_and_its_place() {
    let (mut world, stray) = strayed();
    let dir = world.state().join("providers/process/web-3.1").canonicalize().unwrap();
    let place = format!("process {stray}, directory {}", dir.display());
    let told = |world: &World| {
        assert_eq!(orphan(world)["place"], json!(place));
        for words in [&["status", "FILE"][..], &["explain", "web-3", "--file", "FILE"]] {
            let shown = world.expect(0, words).out;
            assert!(shown.contains(&stray.to_string()), "{words:?}: {shown}");
            assert!(shown.contains("web-3.1"), "{words:?}: {shown}");
            assert!(!shown.contains("next step: "), "{words:?}: {shown}");
        }
    };
    told(&world);
    assert_eq!(world.end_driver(Signal::TERM), 143);
    told(&world);
    assert_eq!(world.pids()["web-3"], stray, "it is left alone");
    // What a driver told of no more is not told without one.
    kill(stray);
    std::fs::remove_dir_all(dir).unwrap();
    world.drive();
    world.until_state("converged");
    assert_eq!(world.end_driver(Signal::TERM), 143);
    assert_eq!(world.status()["orphans"], json!([]));
    world.expect(65, &["explain", "web-3", "--file", "FILE"]);
}

/// R150, C4: under the name of an orphan nothing is made and nothing fails; the rest of the group goes on, and a person
/// is told what to end. Once it has ended it counts no more, and once it is removed its name is free.
#[test]
fn the_name_of_an_orphan_is_waited_for() {
    let (mut world, stray) = strayed();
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
    assert_eq!(ended["groups"][0]["orphans"], 0, "it takes no place");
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

/// C4, R150: an orphan that was removed by hand is in the way of no verb that comes after.
#[test]
fn a_verb_beside_a_driver_sees_that_an_orphan_is_gone() {
    let (world, stray) = strayed();
    let held = world.expect(72, &["up", "--yes", "FILE"]);
    assert!(held.err.contains("orphaned: web: process has orphaned resources"), "{held:?}");
    remove(&world, stray);
    world.expect(0, &["up", "--yes", "FILE"]);
}

/// C4: a driver that nobody asks sees it as well, long before the period of its provider is over.
#[test]
fn a_provider_that_holds_an_orphan_is_listed_sooner() {
    let (world, stray) = strayed();
    let listed = |view: Value| view["providers"][0]["listed_at"].as_u64().unwrap();
    let before = listed(world.status());
    remove(&world, stray);
    assert!(listed(world.until_state("converged")) - before < 60_000);
}

/// P7, C4, C18: without a driver every verb gives the same reason where an orphan keeps an update from moving.
#[test]
fn an_orphan_that_was_told_of_is_a_reason_without_a_driver() {
    let (mut world, _) = strayed();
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

/// R196, P3: plan, exit code and deed agree on an orphan that is the very attempt which its slot gets.
#[test]
fn an_orphan_that_is_the_attempt_of_a_new_slot_is_adopted_as_planned() {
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

/// R150, R163, P3: what was made of another revision runs on as an orphan, and its slot gets a node once it is gone.
#[test]
fn an_orphan_of_another_revision_is_not_taken_for_the_wanted_one() {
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

/// R196: what was started after a backup is ended by `stop`, and starts again on its lease, although the lost journal
/// had used the number of that session.
#[test]
fn a_workload_that_a_restored_journal_does_not_know_is_stopped() {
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
