//! Every mutating command has a dry run that changes nothing and prints a hash. That hash applies
//! exactly the printed plan, once.

use std::fs;

use serde_json::Value;

use super::lifecycle::counters;
use crate::support::{
    processes::PidsBySlot,
    world::{World, kill, node, servers, until_true},
};

/// A job that completes immediately.
const SETUP: &str = "[group.setup]\nkind = \"job\"\ncount = 1\n\
                     [group.setup.boot]\ncommand = [\"true\"]\nsettle = \"20ms\"\n";

/// A hash that no plan has.
const NO_PLAN: &str = "0000000000000000000000000000000000000000000000000000000000000000";

/// The state that is compared to detect whether a command changed anything.
fn observable_state(world: &World) -> (PidsBySlot, Vec<String>, Option<String>) {
    let journal = world.state().join("journal.db").exists().then(|| counters(world));
    (world.alive(), world.leases(), journal)
}

/// Dry-runs `words`, tries a wrong hash, then runs the printed command. Returns the plan.
fn confirmed(world: &World, words: &[&str], file: &[&str]) -> Value {
    let before = observable_state(world);
    let with = |more: &[&'static str]| [words, more, file].concat();
    let plan = world.json(&with(&["--dry-run"]));
    let shown = world.expect(0, &with(&["--dry-run"]));
    let wrong = world.expect(70, &with(&["--confirm", NO_PLAN]));
    assert!(wrong.err.contains("the hash does not match the current plan"), "{wrong:?}");
    let asked = world.expect(71, &with(&[]));
    assert_eq!(
        observable_state(world),
        before,
        "{words:?} changed something before it was confirmed"
    );

    let next = shown.out.lines().find_map(|line| line.strip_prefix("next: "));
    let next = next.unwrap_or_else(|| panic!("{words:?} leads on: {shown:?}"));
    let hash = plan["hash"].as_str().unwrap();
    let leads = format!("levelhead {} --confirm {hash:.12} ", words.join(" "));
    assert!(next.starts_with(&leads), "{next} against {leads}");
    assert!(
        asked.err.contains(next),
        "without a terminal, the command to confirm is printed: {asked:?}"
    );
    let done = world.paste(next);
    assert_eq!(done.code, 0, "{next}: {done:?}");
    plan
}

#[test]
fn every_command_applies_the_plan_of_its_dry_run() {
    let world = World::new(&format!("{}{SETUP}", servers("web", 2)));
    let named: &[&str] = &["--file", "FILE"];
    let count = |plan: &Value, what: &str| plan[what].as_u64();

    let up = confirmed(&world, &["up", "--once"], &["FILE"]);
    assert_eq!(count(&up, "create"), Some(3));
    let first = world.pids();
    assert_eq!(first.len(), 2);

    let stop = confirmed(&world, &["stop", "web"], named);
    assert_eq!((count(&stop, "stop"), world.alive().len()), (Some(2), 0));
    confirmed(&world, &["start", "web-1"], named);
    assert_eq!(world.pids().keys().collect::<Vec<_>>(), ["web-1"]);
    confirmed(&world, &["start", "web"], named);
    let started = world.pids();
    let restart = confirmed(&world, &["restart", "web-0"], named);
    assert_eq!(count(&restart, "restart"), Some(1));
    let restarted = world.pids();
    assert_ne!(restarted["web-0"], started["web-0"]);
    assert_eq!(restarted["web-1"], started["web-1"]);

    let scale = confirmed(&world, &["scale", "web=3"], named);
    assert_eq!((count(&scale, "create"), world.pids().len()), (Some(1), 3));
    let run = confirmed(&world, &["run", "setup"], named);
    assert_eq!(count(&run, "restart"), Some(1));
    assert_eq!(node(&world.status(), "setup-0")["attempt"], 2);
    let rm = confirmed(&world, &["rm", "setup"], named);
    assert_eq!(count(&rm, "destroy"), Some(1));
    assert_eq!(world.status()["groups"].as_array().unwrap().len(), 1);

    let up = confirmed(&world, &["up", "--once"], &["FILE"]);
    assert_eq!((count(&up, "create"), count(&up, "destroy")), (Some(1), Some(0)));
    let down = confirmed(&world, &["down"], &["FILE"]);
    assert_eq!(count(&down, "destroy"), Some(4));
    assert!(world.alive().is_empty() && world.leases().is_empty());
}

/// The operations, steps and events in the journal, without timestamps.
fn journaled(world: &World) -> [Vec<Value>; 3] {
    let timeless = |line: &str| {
        let mut row: Value = serde_json::from_str(line).unwrap();
        let is_time = |key: &str| matches!(key, "at" | "pass") || key.ends_with("_at");
        row.as_object_mut().unwrap().retain(|key, _| !is_time(key));
        row
    };
    ["operations", "steps", "events"].map(|table| {
        world
            .expect(0, &["journal", "inspect", table, "--json"])
            .out
            .lines()
            .map(timeless)
            .collect()
    })
}

/// The rows match down to their identities and idempotency keys.
#[test]
fn apply_and_up_journal_the_same_rows() {
    let world = World::new(&servers("web", 1));
    let shown = world.json(&["plan", "FILE"]);
    let [by_apply, by_up] = ["apply", "up"].map(|verb| {
        world.expect(0, &[verb, "--confirm", shown["hash"].as_str().unwrap(), "FILE"]);
        let rows = journaled(&world);
        world.expect(0, &["down", "--yes", "FILE"]);
        fs::remove_dir_all(world.state()).unwrap();
        rows
    });
    assert!(by_apply.iter().all(|rows| !rows.is_empty()), "{by_apply:?}");
    assert_eq!(by_apply, by_up);
}

/// `plan` and `up --dry-run` print the same plan. Once `up` has applied it, `apply` cannot.
#[test]
fn up_combines_plan_and_apply() {
    let world = World::new(&servers("web", 1));
    let shown = world.json(&["up", "--dry-run", "FILE"]);
    assert_eq!(shown, world.json(&["plan", "FILE"]));
    let hash = shown["hash"].as_str().unwrap();
    world.expect(64, &["up", "--dry-run", "--confirm", hash, "FILE"]);
    world.expect(64, &["up", "--confirm", hash, "--yes", "FILE"]);
    assert!(!world.state().join("journal.db").exists(), "nothing was started");
    world.expect(0, &["up", "--confirm", hash, "FILE"]);
    let before = observable_state(&world);
    let again = world.expect(0, &["apply", "--confirm", hash, "FILE"]);
    assert!(again.err.contains("already succeeded"), "{again:?}");
    assert_eq!(observable_state(&world), before);
}

#[test]
fn stale_up_and_down_plans_are_refused() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    let hash = |words: &[&str]| world.json(words)["hash"].as_str().unwrap().to_owned();
    let down = hash(&["down", "--dry-run", "FILE"]);
    world.expect(0, &["scale", "web=2", "--yes", "--file", "FILE"]);
    let up = hash(&["up", "--dry-run", "FILE"]);
    world.expect(0, &["stop", "web-1", "--yes", "--file", "FILE"]);
    world.until_written();
    let before = observable_state(&world);
    for words in [["down", "--confirm", &down, "FILE"], ["up", "--confirm", &up, "FILE"]] {
        let refused = world.expect(70, &words);
        assert!(refused.err.contains("another change was applied"), "{refused:?}");
    }
    assert_eq!(observable_state(&world), before);
    world.expect(64, &["down", "--dry-run", "--confirm", &down, "FILE"]);
    world.expect(64, &["down", "--confirm", &down, "--yes", "FILE"]);
    assert_eq!(observable_state(&world), before);
}

/// An offline plan is marked as such in text and JSON, ignores later changes, and cannot be
/// applied.
#[test]
fn offline_plan_inspects_nothing() {
    let world = World::new(&servers("web", 2));
    world.expect(0, &["up", "--yes", "FILE"]);
    kill(world.pids()["web-1"]);
    until_true("the node is gone", || world.alive().len() == 1);
    let before = observable_state(&world);
    let unseen = world.json(&["plan", "--offline", "FILE"]);
    assert_eq!((&unseen["offline"], &unseen["empty"]), (&Value::Bool(true), &Value::Bool(true)));
    let seen = world.json(&["plan", "FILE"]);
    assert_eq!((&seen["offline"], &seen["empty"]), (&Value::Bool(false), &Value::Bool(false)));
    let reported = world.expect(0, &["plan", "--offline", "FILE"]);
    assert!(reported.out.contains("offline: based on the journal only"), "{reported:?}");
    assert!(!reported.out.contains("--confirm"), "{reported:?}");
    world.write(&servers("web", 3));
    let wider = world.json(&["plan", "--offline", "FILE"]);
    assert_eq!(wider["create"], 1);
    fs::write(world.dir().join("kept.json"), wider.to_string()).unwrap();
    let kept = world.dir().join("kept.json").display().to_string();
    let refused = world.expect(65, &["apply", "--plan", &kept, "FILE"]);
    assert!(refused.err.contains("made with --offline"), "{refused:?}");
    world.expect(64, &["plan", "--offline", "--attach", "nowhere.sock", "FILE"]);
    assert_eq!(observable_state(&world), before);
}
