//! Provider options are part of a plan's hash, but do not bind an open operation.

use rustix::process::Signal;

use crate::support::world::{World, group, unsettled, until_true};

/// One node at a provider with `options`.
fn with_options(options: &str) -> String {
    format!("[provider.process]\n{options}\n{}", group("web", 1, r#"["sleep", "86393"]"#))
}

/// Changing or removing an option makes a plan stale. Respelling it does not.
#[test]
fn changed_options_make_a_plan_stale() {
    let world = World::new(&with_options("log_max_bytes = 8192"));
    let shown = world.json(&["plan", "FILE"]);
    let apply = ["apply", "--confirm", shown["hash"].as_str().unwrap(), "FILE"];
    for other in ["log_max_bytes = 8193", ""] {
        world.write(&with_options(other));
        world.expect(70, &apply);
        assert!(world.leases().is_empty(), "{other}");
    }
    world.write(&with_options("log_max_bytes=8_192 # the same"));
    world.expect(0, &apply);
}

#[test]
fn options_hash_the_same_with_and_without_a_driver() {
    let mut world = World::new(&with_options("log_max_bytes = 8192"));
    let bound = |world: &World| {
        world.json(&["plan", "FILE"])["bound"]["capability"].as_str().unwrap().to_owned()
    };
    let without = bound(&world);
    world.drive();
    world.until_state("converged");
    assert_eq!(bound(&world), without);
}

/// The options may need fixing before an operation can finish.
#[test]
fn open_operation_recovers_with_changed_options() {
    let file = |options| unsettled(&with_options(options));
    let mut world = World::new(&file(""));
    world.drive();
    until_true("the node runs", || world.alive().len() == 1);
    assert_eq!(world.end_driver(Signal::TERM), 143);
    world.write(&file("log_max_bytes = 8192"));
    world.expect(0, &["recovery", "rollback", "1", "--yes", "--file", "FILE"]);
    assert!(world.leases().is_empty());
}
