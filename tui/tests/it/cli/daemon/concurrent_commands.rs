//! Concurrent commands on one run. There is one driver at a time, other commands go through it, and
//! each plan hash applies once.

use std::{
    fs::File,
    io::{Read as _, Write as _},
    os::unix::net::UnixListener,
};

use rustix::fs::{FlockOperation, flock};
use serde_json::Value;

use crate::{
    cli::commands::lifecycle::counters,
    support::world::{World, code, ended, servers, until_true},
};

fn hash(plan: &Value) -> String {
    plan["hash"].as_str().unwrap().to_owned()
}

#[test]
fn second_driver_is_refused_and_the_owner_is_named() {
    let mut world = World::new(&servers("web", 1));
    let pid = world.drive();
    world.until_state("converged");
    let before = world.pids();
    let refused = world.expect(71, &["driver", "FILE"]);
    assert!(refused.err.contains(&pid.to_string()), "{refused:?}");
    assert!(refused.err.contains("running since 20"), "{refused:?}");
    assert_eq!(world.pids(), before);
    assert_eq!(world.status()["driver"]["pid"], pid);
}

#[test]
fn commands_go_through_a_running_driver() {
    let mut world = World::new(&servers("web", 1));
    let pid = world.drive();
    let fence = world.until_state("converged")["driver"]["fence"].clone();
    assert_eq!(world.json(&["plan", "FILE"])["empty"], true);
    world.expect(0, &["scale", "web=3", "--yes", "--file", "FILE"]);
    assert_eq!(world.pids().len(), 3);
    let view = world.status();
    assert_eq!(view["driver"]["pid"], pid);
    assert_eq!(view["driver"]["fence"], fence);
    assert_eq!(view["state"], "converged");
    let dry = world.json(&["scale", "web=2", "--dry-run", "--file", "FILE"]);
    assert_eq!((&dry["destroy"], &dry["unchanged"]), (&1.into(), &2.into()), "{dry}");
    assert_eq!(world.pids().len(), 3, "a dry run changes nothing");
    world.expect(0, &["scale", "web=2", "--confirm", &hash(&dry), "--file", "FILE"]);
    assert_eq!(world.pids().len(), 2);
    world.expect(0, &["down", "--yes", "FILE"]);
    assert!(world.alive().is_empty());
    until_true("no lease is left", || world.leases().is_empty());
}

#[test]
fn plan_hash_applies_only_once() {
    let world = World::new(&servers("web", 2));
    let plan = world.json(&["plan", "FILE"]);
    assert_eq!(plan["create"], 2);
    assert!(!world.state().join("journal.db").exists(), "a plan writes nothing");
    assert_eq!(world.expect(2, &["plan", "FILE", "--detailed-exitcode"]).code, 2);
    let hash = hash(&plan);
    assert_eq!(world.json(&["plan", "FILE"])["hash"], hash.as_str());
    world.expect(0, &["apply", "FILE", "--confirm", &hash]);
    let pids = world.pids();
    assert_eq!(pids.len(), 2);
    let written = counters(&world);
    // Applying the same plan again is a no-op.
    let again = world.expect(0, &["apply", "FILE", "--confirm", &hash]);
    assert!(again.err.contains("already succeeded"), "{again:?}");
    assert!(again.err.contains("nothing was changed"), "{again:?}");
    assert_eq!(world.pids(), pids);
    assert_eq!(counters(&world), written);
    // After another change, the used hash is refused.
    world.expect(0, &["scale", "web=1", "--yes", "--file", "FILE"]);
    let (pids, written) = (world.pids(), counters(&world));
    let up = ["scale", "web=2", "--confirm", &hash, "--file", "FILE"];
    let used = world.expect(70, &up);
    assert!(used.err.contains("applied only once"), "{used:?}");
    assert_eq!((world.pids(), counters(&world)), (pids, written));
}

#[test]
fn superseded_plan_is_refused() {
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes", "FILE"]);
    let stale = hash(&world.json(&["scale", "web=4", "--dry-run", "--file", "FILE"]));
    world.expect(0, &["scale", "web=2", "--yes", "--file", "FILE"]);
    let (pids, written) = (world.pids(), counters(&world));
    let refused = world.expect(70, &["scale", "web=4", "--confirm", &stale, "--file", "FILE"]);
    assert!(refused.err.contains("recent event: run: shape: change 2 by"), "{refused:?}");
    assert_eq!(world.pids(), pids);
    assert_eq!(counters(&world), written);
}

/// Covers both a saved plan and one that the driver printed.
#[test]
fn stale_plan_lists_what_changed() {
    let mut world = World::new(&servers("web", 2));
    world.drive();
    world.until_state("converged");
    world.expect(0, &["scale", "web=4", "--yes", "--file", "FILE"]);
    let kept = world.expect(0, &["plan", "FILE", "--reset", "--json"]).out;
    let path = world.dir().join("plan.json");
    std::fs::write(&path, kept).unwrap();
    let edit = ["scale", "web=3", "--file", "FILE"];
    let shown = hash(&world.json(&[&edit[..], &["--dry-run"]].concat()));
    world.expect(0, &["restart", "web-1", "--yes", "--file", "FILE"]);

    let file = path.to_str().unwrap();
    let of_kept = world.expect(70, &["apply", "FILE", "--reset", "--plan", file]);
    let of_shown = world.expect(70, &[&edit[..], &["--confirm", &shown]].concat());
    for refused in [of_kept, of_shown] {
        assert!(!refused.err.contains("fence"), "{refused:?}");
        for line in ["another change was applied", "web-1 was restarted"] {
            assert!(refused.err.contains(line), "{line}: {refused:?}");
        }
        assert!(!refused.err.contains("web-0"), "unchanged nodes are not listed: {refused:?}");
    }
    let done = world.expect(70, &["apply", "FILE", "--reset", "--plan", file, "--json"]);
    let error: Value = serde_json::from_str(done.err.lines().last().unwrap()).unwrap();
    assert!(error["error"]["details"].to_string().contains("web-1 was restarted"), "{error}");
}

/// Acts as a driver that sends `answers` in order, and drops the connection for each `None`.
fn answer_calls(listener: &UnixListener, answers: &[Option<String>]) {
    for answer in answers {
        let (mut stream, _) = listener.accept().unwrap();
        let mut asked = [0; 4096];
        assert!(stream.read(&mut asked).unwrap() > 0);
        let Some(body) = answer else { continue };
        let head = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close";
        write!(stream, "{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
    }
}

/// If the driver exits during a request, the command retries with the run's next owner.
#[test]
fn change_is_applied_once_when_the_driver_exits() {
    for dropped in [1, 3] {
        let world = World::new(&servers("web", 1));
        world.expect(0, &["up", "--yes", "FILE"]);
        let plan =
            world.expect(0, &["scale", "web=2", "--dry-run", "--json", "--file", "FILE"]).out;
        let lock = File::open(world.state().join("lock")).unwrap();
        flock(&lock, FlockOperation::LockExclusive).unwrap();
        let listener = UnixListener::bind(world.state().join("control.sock")).unwrap();
        let mut asking = world.spawn("asking", &["scale", "web=2", "--yes", "--file", "FILE"]);
        let health = || Some("{}".to_owned());
        let calls = [health(), Some(plan), health(), None];
        let mut calls = calls[..=dropped].to_vec();
        calls[dropped] = None;
        answer_calls(&listener, &calls);
        drop((lock, listener));
        assert_eq!(code(ended(&mut asking)), 0, "disconnected at call {dropped}");
        assert_eq!(world.pids().len(), 2);
        assert_eq!(world.events_of("shape", "run").len(), 2, "the change was made once");
    }
}

/// A child that the driver was spawning holds its lock and socket a moment longer. A request that
/// is cut off there was never accepted.
#[test]
fn command_takes_over_from_a_dying_driver() {
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes", "FILE"]);
    let lock = File::open(world.state().join("lock")).unwrap();
    flock(&lock, FlockOperation::LockExclusive).unwrap();
    let socket = world.state().join("control.sock");
    let listener = UnixListener::bind(&socket).unwrap();
    let mut asking = world.spawn("asking", &["scale", "web=2", "--yes", "--file", "FILE"]);
    drop(listener.accept().unwrap());
    drop((lock, listener));
    assert_eq!(code(ended(&mut asking)), 0);
    assert_eq!(world.pids().len(), 2);
}

/// The second command uses the first one's embedded driver, and takes over when that one gives up.
#[test]
fn second_command_continues_after_the_first_exits() {
    let world = World::new(&servers("web", 3));
    world.expect(0, &["up", "--yes", "FILE"]);
    let mut first = world.spawn("first", &["restart", "web", "--yes", "--file", "FILE"]);
    until_true("the first one is accepted", || world.status()["generation"] == 2);
    world.expect(0, &["scale", "web=6", "--yes", "--file", "FILE"]);
    assert_eq!(world.pids().len(), 6);
    let first = code(ended(&mut first));
    assert!(first == 73 || first == 0, "{first}");
}
