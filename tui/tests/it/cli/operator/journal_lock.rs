//! Another program holds the journal's write lock.

use std::fs;

use rusqlite::Connection;

use crate::support::world::{World, group, kill, until_true};

fn lock(world: &World) -> Connection {
    let shell = Connection::open(world.state().join("journal.db")).unwrap();
    shell.execute_batch("BEGIN IMMEDIATE").unwrap();
    shell
}

#[test]
fn driver_waits_for_the_lock_and_then_goes_on() {
    let mut world = World::new(&group("web", 1, r#"["sleep", "600"]"#));
    world.drive();
    world.until_state("converged");
    let (shell, old) = (lock(&world), world.pids()["web-0"]);
    kill(old);
    until_true("the driver has waited out one timeout", || {
        let log = fs::read_to_string(world.dir().join("driver-0.err")).unwrap();
        log.contains("another program has locked the journal")
    });
    drop(shell);
    until_true("the node is replaced", || {
        world.alive().get("web-0").is_some_and(|pids| !pids.contains(&old))
    });
}

#[test]
fn command_names_the_lock_as_the_cause() {
    let world = World::new(&group("web", 1, r#"["sleep", "600"]"#));
    world.expect(0, &["up", "FILE", "--yes"]);
    let _shell = lock(&world);
    let refused = world.expect(66, &["scale", "web=2", "--file", "FILE", "--yes"]);
    assert!(refused.next().contains("locked the journal"), "{refused:?}");
}
