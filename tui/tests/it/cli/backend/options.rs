//! The options of providers: a plan is bound to them, an open operation is not (R78, R85).

use rustix::process::Signal;

use crate::support::world::{World, group, unsettled, until_true};

/// One node at a provider with `options`.
fn under(options: &str) -> String {
    format!("[provider.process]\n{options}\n{}", group("web", 1, r#"["sleep", "86393"]"#))
}

/// R78, R85: an option that is changed or taken away makes a plan stale; one that is spelled otherwise does not.
#[test]
fn a_plan_is_good_under_its_own_options_alone() {
    let world = World::new(&under("log_max_bytes = 8192"));
    let shown = world.json(&["plan", "FILE"]);
    let apply = ["apply", "--confirm", shown["hash"].as_str().unwrap(), "FILE"];
    for other in ["log_max_bytes = 8193", ""] {
        world.write(&under(other));
        world.expect(70, &apply);
        assert!(world.leases().is_empty(), "{other}");
    }
    world.write(&under("log_max_bytes=8_192 # the same"));
    world.expect(0, &apply);
}

/// R78, R82: who makes a plan is no part of what it says of the providers.
#[test]
fn options_are_bound_alike_with_a_driver_and_without() {
    let mut world = World::new(&under("log_max_bytes = 8192"));
    let bound = |world: &World| {
        world.json(&["plan", "FILE"])["bound"]["capability"].as_str().unwrap().to_owned()
    };
    let without = bound(&world);
    world.drive();
    world.until_state("converged");
    assert_eq!(bound(&world), without);
}

/// R78: options may be what has to be mended before an operation can end.
#[test]
fn an_open_operation_is_recovered_under_other_options() {
    let file = |options| unsettled(&under(options));
    let mut world = World::new(&file(""));
    world.drive();
    until_true("the node runs", || world.alive().len() == 1);
    assert_eq!(world.end_driver(Signal::TERM), 143);
    world.write(&file("log_max_bytes = 8192"));
    world.expect(0, &["recovery", "rollback", "1", "--yes", "--file", "FILE"]);
    assert!(world.leases().is_empty());
}
