//! Declared provider capacity is checked before the first effect, enforced while nodes change, and
//! recorded in the journal.

use rustix::process::Signal;

use crate::support::world::{World, node, servers, until, until_true};

fn with_capacity(nodes: u32, groups: &str) -> String {
    format!("[provider.process.capacity]\nnodes = {nodes}\n{groups}")
}

/// The error gives the requested and free amounts, and the groups that use the rest.
#[test]
fn plan_over_capacity_is_refused_before_any_effect() {
    let mut world = World::new(&with_capacity(3, &(servers("db", 1) + &servers("web", 1))));
    world.drive();
    world.until_state("converged");
    let before = world.leases();
    let done = world.expect(71, &["scale", "web=3", "--yes", "--file", "FILE"]);
    for words in ["3 nodes requested", "2 of 3 free", "used by db (1)", "nothing was changed"] {
        assert!(done.err.contains(words), "{words}: {done:?}");
    }
    assert_eq!(world.leases(), before);
    world.expect(0, &["scale", "web=2", "--yes", "--file", "FILE"]);
    let owned = world.json(&["ownership", "status", "--file", "FILE"]);
    let owned = owned["owned"].as_array().unwrap();
    assert_eq!(owned.len(), 3);
    // The journal has an admission record for each lease.
    assert!(owned.iter().all(|row| row["admission"]["capacity"]["nodes"] == 3), "{owned:?}");
    assert_eq!(world.end_driver(Signal::TERM), 143);
}

#[test]
fn file_over_capacity_is_refused_with_its_location() {
    let world = World::new(&with_capacity(2, &(servers("db", 1) + &servers("web", 2))));
    let done = world.expect(65, &["validate", "FILE"]);
    assert!(done.err.contains("group `web`") && done.err.contains("1 of 2 free"), "{done:?}");
    assert!(done.err.contains("count = 2"), "{done:?}");
    world.expect(65, &["up", "--yes", "FILE"]);
    assert!(world.leases().is_empty());
}

/// The node reports why it waits, and capacity is never exceeded.
#[test]
fn lease_waits_for_free_capacity() {
    let mut world = World::new("");
    let stubborn = format!(
        "[group.old]\ncount = 2\n[group.old.boot]\nstop_grace = \"50s\"\nsettle = \"50ms\"\n\
         command = [\"sh\", \"-c\", \"trap '' TERM; : > {0}/$LEVELHEAD_SLOT; \
         until [ -e {0}/go ]; do sleep 0.05; done\"]\n",
        world.dir().display()
    );
    world.write(&with_capacity(2, &stubborn));
    world.drive();
    world.until_state("converged");
    for slot in ["old-0", "old-1"] {
        until_true("it ignores SIGTERM", || world.dir().join(slot).exists());
    }
    let replaced = stubborn.replace("count = 2", "count = 0") + &servers("new", 2);
    world.write(&with_capacity(2, &replaced));
    let why = until("a new node waits for room", || {
        let view = world.status();
        let reason = node(&view, "new-0")["reason"].as_str().unwrap_or_default().to_owned();
        reason.contains("no capacity").then_some(reason)
    });
    assert!(why.contains("1 nodes requested, 0 of 2 free; used by old (2)"), "{why}");
    std::fs::write(world.dir().join("go"), "").unwrap();
    until_true("the new nodes have taken the place of the old ones", || {
        // Released leases may not have been cleaned up yet.
        let mut leases = world.leases();
        leases.retain(|name| !name.starts_with('.'));
        assert!(leases.len() <= 2, "{leases:?}");
        let view = world.status();
        view["state"] == "converged" && view["ready"] == 2 && view["want"] == 2
    });
    assert_eq!(world.end_driver(Signal::TERM), 143);
}

#[test]
fn surge_over_capacity_is_named_as_the_cause() {
    let file = with_capacity(2, &servers("web", 2)) + "update = { max_surge = 1 }\n";
    let world = World::new(&file);
    world.expect(0, &["up", "--yes"]);
    world.write(&file.replace("settle", "env = { NEW = \"1\" }\nsettle"));
    let done = world.expect(71, &["up", "--yes"]);
    assert!(done.err.contains("3 nodes at once, 1 of them as surge"), "{done:?}");
    assert!(done.next().contains("max_surge"), "{done:?}");
}
