//! Kills the driver at many points of `up`, `down`, an update and a rollback. The next start must
//! recover.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    thread,
    time::{Duration, Instant},
};

use crate::support::{
    sweep::requested_points,
    world::{TIMEOUT, World, group, servers, until_true},
};

/// The default number of kill points.
const POINTS_DEFAULT: u32 = 6;
const NODES: u32 = 20;

/// Runs `words` and kills the command after `after`. Returns false if it exited first.
fn kill_after(world: &World, words: &[&str], after: Duration) -> bool {
    let mut child = world.spawn("broken-off", words);
    let moment = Instant::now() + after;
    while Instant::now() < moment {
        if child.try_wait().unwrap().is_some() {
            return false;
        }
        thread::sleep(Duration::from_millis(1));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    true
}

fn timed(world: &World, words: &[&str]) -> Duration {
    let begun = Instant::now();
    world.expect(0, words);
    begun.elapsed()
}

/// The journal's events for `slot`, one per line.
fn slot_events(world: &World, slot: &str) -> String {
    let mut lines = String::new();
    for event in world.events().iter().filter(|event| event["subject"] == slot) {
        writeln!(lines, "{} {} {}", event["at"], event["kind"], event["text"]).unwrap();
    }
    lines
}

/// Checks recovery from an interrupted `up`: live nodes are adopted, and none is duplicated or
/// missing.
fn assert_up_recovers(world: &World, point: u32) {
    let lived: BTreeMap<String, Vec<i32>> = world.alive();
    world.expect(0, &["up", "--yes", "FILE"]);
    let pids = world.pids();
    assert_eq!(pids.len(), NODES as usize, "point {point}: {pids:?}");
    for (slot, before) in lived {
        let now = [pids[&slot]];
        assert_eq!(
            before,
            now,
            "point {point}: {slot} was not adopted: {}",
            slot_events(world, &slot)
        );
    }
    until_true("each node has one lease", || leases(world) == NODES);
}

/// Counts the leases. An interrupted creation leaves a hidden directory, which does not count.
fn leases(world: &World) -> u32 {
    let named = world.leases().into_iter().filter(|name| !name.starts_with('.'));
    u32::try_from(named.count()).unwrap()
}

fn assert_down_recovers(world: &World, point: u32) {
    world.expect(0, &["down", "--yes", "FILE"]);
    assert!(world.alive().is_empty(), "point {point}: {:?}", world.alive());
    until_true("no lease is left", || world.leases().is_empty());
}

#[test]
fn killed_up_and_down_duplicate_and_lose_nothing() {
    let world = World::new(&servers("web", NODES));
    let (up, down) = (["up", "--yes", "FILE"], ["down", "--yes", "FILE"]);
    let (mut up_takes, mut down_takes) = (timed(&world, &up), timed(&world, &down));
    assert!(up_takes < TIMEOUT && down_takes < TIMEOUT);
    let points = requested_points().unwrap_or(POINTS_DEFAULT);
    let mut killed = 0;
    for point in 0..points {
        let kill = |words: &[&str], takes: &mut Duration| {
            let begun = Instant::now();
            let in_time = kill_after(&world, words, *takes * (2 * point + 1) / (2 * points));
            if !in_time {
                // The machine is faster now than when it was measured.
                *takes = begun.elapsed();
            }
            u32::from(in_time)
        };
        killed += kill(&up, &mut up_takes);
        assert_up_recovers(&world, point);
        killed += kill(&down, &mut down_takes);
        assert_down_recovers(&world, point);
    }
    assert!(killed >= points, "only {killed} of {} kills came in time", 2 * points);
}

/// The node count for the update sweep. It is small because each point runs an update and a
/// rollback.
const UPDATED: u32 = 4;
/// The default number of kill points for updates and for rollbacks.
const UPDATES_DEFAULT: u32 = 3;

/// The config for the update sweep, in one of two revisions.
fn revision(nth: u32) -> String {
    let command = format!(r#"["sleep", "8639{nth}"]"#);
    let nodes = group("web", UPDATED, &command);
    format!("{nodes}[group.web.policy.update]\nmax_surge = 2\n")
}

/// The open operation of the group, if there is one.
fn open(world: &World) -> Option<String> {
    let view = world.json(&["recovery", "--file", "FILE"]);
    let open = view["operations"].as_array().unwrap();
    open.iter().find(|one| one["group"] == "web").map(|one| one["id"].to_string())
}

/// The command of the live config, once the run has converged.
fn runs(world: &World) -> String {
    assert_eq!(world.pids().len(), UPDATED as usize);
    until_true("each node has one lease", || leases(world) == UPDATED);
    world.status()["groups"][0]["command"][1].as_str().unwrap().to_owned()
}

/// Kills a command once `is_due`. Returns false if it has ended before that.
fn kill_once(world: &World, words: &[&str], is_due: impl Fn() -> bool) -> bool {
    let mut child = world.spawn("broken-off", words);
    until_true("the kill is due or its command ends", || {
        is_due() || child.try_wait().unwrap().is_some()
    });
    child.kill().unwrap();
    child.wait().unwrap().code().is_none()
}

/// Both the update and its `recovery rollback` are killed. The next driver must continue the
/// rollback and never resume the update.
#[test]
fn killed_updates_and_rollbacks_lose_nothing() {
    let points = requested_points().map_or(UPDATES_DEFAULT, |points| points / 4 + 1);
    let world = World::new(&revision(0));
    let up = ["up", "--yes", "FILE"];
    world.expect(0, &up);
    world.write(&revision(1));
    let takes = timed(&world, &up);
    let (mut killed, mut back) = (0, 0);
    // If the load changes, all timed kills can miss the update. Further points then wait for it.
    for point in 0..points + UPDATES_DEFAULT {
        if point >= points && back > 0 {
            break;
        }
        let after = takes * (2 * (point % points) + 1) / (2 * points);
        let (old, new) = (1 + point % 2, 2 - point % 2);
        world.write(&revision(old));
        world.expect(0, &up);
        world.write(&revision(new));
        killed += u32::from(if point < points {
            kill_after(&world, &up, after)
        } else {
            kill_once(&world, &up, || leases(&world) > UPDATED)
        });
        let Some(id) = open(&world) else { continue };
        let rollback = ["recovery", "rollback", &id, "--yes", "--file", "FILE"];
        killed += u32::from(kill_after(&world, &rollback, after));
        let shown = || world.json(&["recovery", "show", &id, "--file", "FILE"]);
        if shown()["direction"] == "forward" && open(&world).is_some() {
            // That kill came before the rollback began, so the next one waits for it.
            kill_once(&world, &rollback, || shown()["direction"] != "forward");
        }
        if shown()["direction"] == "forward" {
            continue;
        }
        back += 1;
        if open(&world).is_some() {
            let resumed = world.run(&["recovery", "resume", &id, "--yes", "--file", "FILE"]);
            // A rollback with no step left may end before its plan is confirmed.
            let has_ended = resumed.err.contains("is not open");
            assert!(resumed.code == 0 || has_ended, "point {point}: {resumed:?}");
        }
        assert_eq!(shown()["status"], "compensated", "point {point}: {}", shown());
        assert_eq!(runs(&world), format!("8639{old}"), "point {point}");
        let steps = shown()["steps"].as_array().unwrap().clone();
        let turned = steps.iter().position(|step| step["direction"] == "rollback");
        let after = turned.map_or(&[][..], |at| &steps[at..]);
        assert!(after.iter().all(|step| step["direction"] == "rollback"), "point {point}");
    }
    assert!(killed > 0 && back > 0, "{killed} kills came in time, {back} went back");
}
