//! Unreadable journal rows are reported, harm no node, and are repaired by the suggested command.

use rustix::process::Signal;

use crate::support::world::{World, group, node, until_true};

/// Three nodes whose driver was killed during an update, with one candidate under observation.
fn interrupted_update() -> World {
    let web = |seconds: u32| {
        let update = "[group.web.policy.update]\nmax_surge = 1\nobservation = \"1m\"\n";
        format!("{}{update}", group("web", 3, &format!("[\"sleep\", \"{seconds}\"]")))
    };
    let mut world = World::new(&web(86_396));
    world.drive();
    world.until_state("converged");
    world.write(&web(86_397));
    until_true("a candidate is observed", || {
        node(&world.status(), "web-0")["second"]["stage"] == "handed-off"
    });
    world.until_written();
    world.end_driver(Signal::KILL);
    world
}

/// Modifies the journal directly with `sql`.
pub(super) fn corrupt(world: &World, sql: &str) {
    let db = rusqlite::Connection::open(world.state().join("journal.db")).unwrap();
    assert_eq!(db.execute(sql, []).unwrap(), 1, "{sql}");
}

/// The operation is listed, and actions on it are refused with a suggested command. That command
/// closes it without touching a node, which leaves the journal healthy.
#[test]
fn unreadable_operation_is_closed_by_the_suggested_command() {
    for (damage, why) in [
        ("direction = 'sideways'", "`sideways` is not a direction"),
        ("checkpoint = 'half-done'", "checkpoint `half-done` is not known"),
    ] {
        let world = interrupted_update();
        let alive = world.alive();
        corrupt(&world, &format!("UPDATE operation SET {damage} WHERE status = 'active'"));
        let bad = world.expect(73, &["journal", "verify"]).out;
        assert!(bad.contains("degraded       operation  2") && bad.contains(why), "{bad}");
        for words in [&["recovery"][..], &["recovery", "show", "2"]] {
            let shown = world.expect(0, &[words, &["--file", "FILE"]].concat()).out;
            assert!(shown.contains(why), "{shown}");
            assert!(shown.contains("  actions: release\n"), "nothing else: {shown}");
        }
        let shown = world.json(&["recovery", "show", "2", "--file", "FILE"]);
        assert_eq!(shown["modes"], serde_json::json!(["release"]), "{shown}");
        for verb in ["resume", "rollback"] {
            let words = ["recovery", verb, "2", "--dry-run", "--file", "FILE"];
            let refused = world.expect(71, &words);
            assert!(refused.err.contains("recovery release 2"), "{refused:?}");
        }
        let release = ["recovery", "release", "2", "--dry-run", "--file", "FILE"];
        let dry = world.expect(0, &release).out;
        let wrong = ["recovery", "release", "2", "--confirm", &"0".repeat(64), "--file", "FILE"];
        let refused = world.expect(70, &wrong);
        assert!(refused.err.contains("nothing was changed"), "{refused:?}");
        assert_eq!(world.expect(73, &["journal", "verify"]).out, bad, "neither wrote anything");
        let next = dry.lines().find_map(|line| line.strip_prefix("next: ")).unwrap();
        let done = world.paste(next);
        assert_eq!(done.code, 0, "{done:?}");
        assert_eq!(world.alive(), alive, "no node was touched");
        let left = world.json(&["recovery", "--file", "FILE"]);
        assert_eq!(
            (&left["operations"], &left["unread"]),
            (&serde_json::json!([]), &serde_json::json!([]))
        );
        let closed = world.json(&["recovery", "show", "2", "--file", "FILE"]);
        assert_eq!(closed["status"], "interrupted", "{closed}");
        world.expect(0, &["journal", "verify"]);
    }
}

/// The row is reported and skipped, and does not stop the driver.
#[test]
fn corrupt_ownership_row_is_rebuilt_by_the_next_driver() {
    let mut world = World::new(&group("web", 2, r#"["sleep", "86395"]"#));
    world.expect(0, &["up", "--yes", "FILE"]);
    let pids = world.pids();
    corrupt(&world, "UPDATE ownership SET sum = sum + 1 WHERE slot = 'web-1'");
    let bad = world.expect(73, &["journal", "verify"]).out;
    assert!(bad.contains("degraded       ownership  web-1"), "{bad}");
    let status = ["ownership", "status", "--file", "FILE"];
    let shown = world.expect(0, &status);
    assert!(shown.out.contains("web-0 ") && !shown.out.contains("web-1 "), "{shown:?}");
    let view = world.json(&status);
    assert_eq!(view["unreadable"][0]["slot"], "web-1", "{view}");
    world.drive();
    let view = world.json(&status);
    let slots: Vec<_> = view["owned"].as_array().unwrap().iter().map(|row| &row["slot"]).collect();
    assert_eq!(slots, ["web-0", "web-1"], "{view}");
    assert_eq!(view["unreadable"], serde_json::json!([]));
    world.expect(0, &["journal", "verify"]);
    world.until_state("converged");
    assert_eq!(world.pids(), pids);
    assert_eq!(world.end_driver(Signal::TERM), 143);
}
