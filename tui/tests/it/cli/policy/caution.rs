//! A bad release is caught without a probe, and a canary pauses an update.

use std::fs;

use crate::support::world::World;

fn declare(world: &World, version: u32, update: &str) {
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[group.worker]\ncount = 3\nboot.command = 'sh worker.sh'\n\
         boot.env.VERSION = {version}\nboot.settle = '50ms'\npolicy.stable = '30m'\n\
         [group.worker.policy.update]\n{update}\n",
        world.uuid()
    ));
}

#[test]
fn node_that_dies_soon_after_it_is_ready_replaces_nothing() {
    let world = World::new("");
    let script = "test $VERSION = 1 && exec sleep 86400; sleep 1; echo no such module >&2; exit 1";
    fs::write(world.dir().join("worker.sh"), script).unwrap();
    declare(&world, 1, "max_surge = 1");
    world.expect(0, &["up", "--yes"]);
    let before = world.pids();
    declare(&world, 2, "max_surge = 1");
    let failed = world.expect(72, &["up", "--yes"]);
    assert!(failed.err.contains("no such module"), "{failed:?}");
    assert_eq!(world.pids(), before);
}

#[test]
fn canary_waits_for_resume() {
    let world = World::new("");
    fs::write(world.dir().join("worker.sh"), "exec sleep 86400").unwrap();
    let update = "canary = 1\nmax_unavailable = 3\nobservation = '0s'";
    declare(&world, 1, update);
    world.expect(0, &["up", "--yes"]);
    let before = world.pids();
    let replaced = || world.pids().iter().filter(|(slot, pid)| before[*slot] != **pid).count();
    declare(&world, 2, update);
    let paused = world.expect(72, &["up", "--yes"]);
    assert!(paused.next().contains("resume"), "{paused:?}");
    assert!(paused.err.contains("check the canary of 1 new node"), "{paused:?}");
    let again = world.expect(72, &["up", "--yes"]);
    assert_eq!(replaced(), 1);
    let undo = again.err.lines().find_map(|line| line.split_once("instead of resuming it: "));
    let plan = world.paste(&format!("{} --dry-run", undo.unwrap().1));
    assert!(plan.out.contains("1 to replace"), "{plan:?}");
    world.expect(0, &["resume", "worker", "--yes"]);
    assert_eq!(replaced(), 3);
    let back = world.expect(0, &["rollback", "--yes"]);
    assert!(!back.out.contains("pauses"), "{back:?}");
    declare(&world, 3, "canary = 3");
    assert!(world.expect(0, &["plan"]).out.contains("this update does not pause"));
}
