//! `journal repair` on the journal of running nodes.

use rustix::process::Signal;

use super::corruption::corrupt;
use crate::support::world::{World, servers};

fn repair(world: &World, code: i32) -> String {
    let shown = world.json(&["journal", "repair"]);
    world.expect(code, &["journal", "repair", "--confirm", shown["hash"].as_str().unwrap()]).out
}

#[test]
fn damaged_records_are_rebuilt_without_restarting_a_node() {
    let mut world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes", "FILE"]);
    // These nodes are of a later generation, so an empty journal would not adopt them.
    world.write(&servers("web", 3));
    world.expect(0, &["up", "--yes", "FILE"]);
    let pids = world.pids();
    assert!(world.expect(0, &["journal", "repair"]).out.contains("nothing to repair"));

    corrupt(&world, "UPDATE record SET record = x'00' WHERE slot = 'web-1'");
    corrupt(&world, "UPDATE ownership SET sum = 1 WHERE slot = 'web-2'");
    world.expect(70, &["journal", "repair", "--confirm", &"0".repeat(64)]);
    world.expect(73, &["journal", "verify"]);
    let done = repair(&world, 0);
    let backup = done.lines().find_map(|line| line.strip_prefix("the backup is ")).unwrap();
    assert!(world.expect(73, &["journal", "verify", backup]).out.contains("web-1"));

    world.drive();
    world.until_state("converged");
    assert_eq!(world.pids(), pids);
    world.expect(71, &["journal", "repair"]);
    world.end_driver(Signal::TERM);
    // An adopted node gets its ownership row when a driver next takes over.
    world.drive();
    world.until_state("converged");
    world.expect(0, &["journal", "verify"]);
    let owned = world.expect(0, &["journal", "export"]).out;
    assert_eq!(owned.lines().filter(|line| line.contains("\"ownership\"")).count(), 3, "{owned}");
}

#[test]
fn damage_that_inspection_cannot_recover_is_left_for_a_restore() {
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes", "FILE"]);
    corrupt(&world, "UPDATE record SET record = x'7b7d', sum = NULL");
    let refused = world.expect(71, &["journal", "repair"]).err;
    assert!(refused.contains("journal restore BACKUP"), "{refused}");

    corrupt(&world, "UPDATE record SET sum = 1");
    corrupt(&world, "UPDATE operation SET checkpoint = 'half-done'");
    let done = repair(&world, 73);
    assert!(
        done.contains("repair  record web-0") && done.contains("left    operation 1"),
        "{done}"
    );

    corrupt(
        &world,
        "UPDATE shape SET sum = 1 WHERE generation = (SELECT max(generation) FROM shape)",
    );
    let refused = world.expect(66, &["journal", "repair"]).err;
    assert!(refused.contains("journal restore BACKUP"), "{refused}");
}
