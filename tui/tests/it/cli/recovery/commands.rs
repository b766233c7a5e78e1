//! `levelhead recovery`: listing, showing, resuming, rolling back and releasing operations, with
//! and without a driver.

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, group, node, until_true};

const BEFORE: &str = r#"["sleep", "86398"]"#;
const AFTER: &str = r#"["sleep", "86399"]"#;

/// Three nodes whose replacements are each observed for `observation`.
fn web(command: &str, observation: &str) -> String {
    let update =
        format!("[group.web.policy.update]\nmax_surge = 1\nobservation = \"{observation}\"\n");
    format!("{}{update}", group("web", 3, command))
}

/// A run whose driver was killed during an update, with one candidate under observation.
fn interrupted_update() -> World {
    let mut world = World::new(&web(BEFORE, "1m"));
    world.drive();
    world.until_state("converged");
    world.write(&web(AFTER, "1m"));
    until_true("a candidate is observed", || {
        node(&world.status(), "web-0")["second"]["stage"] == "handed-off"
    });
    world.until_written();
    world.end_driver(Signal::KILL);
    world
}

fn listed(world: &World) -> Value {
    world.json(&["recovery", "--file", "FILE"])
}

/// The number of the only open operation.
fn only(world: &World) -> String {
    let view = listed(world);
    let open = view["operations"].as_array().unwrap();
    assert_eq!(open.len(), 1, "{view}");
    open[0]["id"].to_string()
}

fn shown(world: &World, id: &str) -> Value {
    world.json(&["recovery", "show", id, "--file", "FILE"])
}

/// The output has the class, lane, owner, fence, goal, rollback target and every step.
#[test]
fn open_operations_are_listed_and_shown() {
    let world = interrupted_update();
    let id = only(&world);
    let view = listed(&world);
    assert_eq!(view["owner"]["drives"], false, "{view}");
    let one = &view["operations"][0];
    assert_eq!((one["group"].as_str(), one["direction"].as_str()), (Some("web"), Some("forward")));
    assert!(one["back_to"].as_str().unwrap().starts_with("3 nodes of revision "), "{one}");
    assert_eq!(one["modes"], serde_json::json!(["resume", "rollback", "release"]));
    assert_eq!(one["checkpoint"]["lane"], "complete", "{one}");
    let steps = one["steps"].as_array().unwrap();
    let made = steps.iter().find(|step| step["action"] == "CreateLease").unwrap();
    assert_eq!((made["inverse"].as_str(), made["nth"].as_u64()), (Some("DestroyLease"), Some(1)));
    assert_eq!(made["checkpoint"]["class"], "verification");
    assert_eq!(shown(&world, &id)["steps"], one["steps"]);
    let text = world.expect(0, &["recovery", "show", &id, "--file", "FILE"]).out;
    for part in
        ["operation ", "checkpoint web-0:verified: class verification", "undone by DestroyLease"]
    {
        assert!(text.contains(part), "{text}");
    }
    let missing = world.expect(65, &["recovery", "show", "999", "--file", "FILE"]);
    assert!(missing.err.contains("operation 999 does not exist"), "{missing:?}");
    world.expect(64, &["recovery", "show", "web", "--file", "FILE"]);
}

/// The dry run writes nothing and prints a working command. A wrong hash exits with 70. The old
/// nodes are not touched.
#[test]
fn rollback_works_without_a_driver() {
    let world = interrupted_update();
    let id = only(&world);
    let before = world.alive();
    let rollback = ["recovery", "rollback", &id, "--file", "FILE"];
    let dry = world.expect(0, &[&rollback[..], &["--dry-run"]].concat());
    assert!(dry.out.contains("web-0  (kept; its surge replacement is removed"), "{dry:?}");
    assert_eq!(only(&world), id);
    let wrong = "0".repeat(64);
    let refused = world.expect(70, &[&rollback[..], &["--confirm", &wrong]].concat());
    assert!(refused.err.contains("nothing was changed"), "{refused:?}");
    assert_eq!(world.alive(), before);
    let next = dry.out.lines().find_map(|line| line.strip_prefix("next: ")).unwrap();
    let done = world.paste(next);
    assert_eq!(done.code, 0, "{done:?}");
    let after = world.pids();
    assert!(after.iter().all(|(slot, pid)| before[slot].contains(pid)), "{before:?} {after:?}");
    let view = shown(&world, &id);
    assert_eq!(
        (view["status"].as_str(), view["restored"].as_bool()),
        (Some("compensated"), Some(true))
    );
    assert_eq!(world.paste(next).code, 65, "it is no longer open");
    let command = &world.status()["groups"][0]["command"];
    assert_eq!(command, &serde_json::json!(["sleep", "86398"]));
}

/// This holds with and without a driver.
#[test]
fn resume_continues_the_same_operation() {
    let world = interrupted_update();
    let id = only(&world);
    world.write(&web(AFTER, "100ms"));
    let resume = ["recovery", "resume", &id, "--file", "FILE"];
    // On a busy machine, a short timeout ends the command before the driver has accepted it.
    let was_accepted = ["1s", "4s", "16s"].into_iter().any(|timeout| {
        let hash = world.json(&[&resume[..], &["--dry-run"]].concat())["hash"].take();
        let confirm = ["--confirm", hash.as_str().unwrap(), "--timeout", timeout];
        world.expect(75, &[&resume[..], &confirm].concat()).err.contains("not converged")
    });
    assert!(was_accepted);
    assert_eq!(only(&world), id, "it is the same operation");
}

#[test]
fn rollback_works_through_a_driver() {
    let mut world = interrupted_update();
    let before = world.alive();
    world.drive();
    let id = only(&world);
    assert_eq!(listed(&world)["owner"]["drives"], true);
    world.expect(0, &["recovery", "rollback", &id, "--yes", "--file", "FILE"]);
    let after = world.pids();
    assert!(after.iter().all(|(slot, pid)| before[slot].contains(pid)), "{before:?} {after:?}");
    until_true("it is closed", || shown(&world, &id)["status"] == "compensated");
    let again = world.expect(65, &["recovery", "resume", &id, "--yes", "--file", "FILE"]);
    assert!(again.err.contains("is not open"), "{again:?}");
}

/// The second confirmation gets the same error for every kind of action.
#[test]
fn repeated_confirmation_reports_a_closed_operation() {
    let mut world = interrupted_update();
    world.drive();
    assert_eq!(world.end_driver(Signal::TERM), 143);
    // The driver exited cleanly, so its operation can be taken over and both commands are offered.
    let shown = world.expect(0, &["ownership", "status", "--file", "FILE"]);
    for target in ["--to resume", "--to rollback"] {
        assert!(shown.out.lines().any(|line| line.contains(target)), "{target}: {shown:?}");
    }
    world.drive();
    let id = only(&world);
    let release = ["recovery", "release", &id, "--file", "FILE"];
    let dry = world.expect(0, &[&release[..], &["--dry-run"]].concat());
    let next = dry.out.lines().find_map(|line| line.strip_prefix("next: ")).unwrap();
    assert_eq!(world.paste(next).code, 0);
    let again = world.paste(next);
    assert_eq!(again.code, 65, "{again:?}");
    assert!(again.err.contains("is not open"), "{again:?}");
}

/// No node is touched. The next driver plans the remaining work again.
#[test]
fn release_closes_the_operation_as_it_is() {
    let mut world = interrupted_update();
    let (id, before) = (only(&world), world.alive());
    world.expect(71, &["recovery", "release", &id, "--file", "FILE"]);
    let dry = world.expect(0, &["recovery", "release", &id, "--dry-run", "--file", "FILE"]);
    let next = dry.out.lines().find_map(|line| line.strip_prefix("next: ")).unwrap();
    assert_eq!(world.paste(next).code, 0);
    // A second confirmation gets the usual error for a closed operation.
    let again = world.paste(next);
    assert_eq!(again.code, 65, "{again:?}");
    assert!(again.err.contains("is not open"), "{again:?}");
    assert_eq!(world.alive(), before);
    assert_eq!(shown(&world, &id)["status"], "interrupted");
    world.expect(0, &["recovery", "--file", "FILE"]);
    world.write(&web(AFTER, "100ms"));
    world.drive();
    let newer = (id.parse::<u64>().unwrap() + 1).to_string();
    until_true("another operation goes on", || {
        world.run(&["recovery", "show", &newer, "--file", "FILE"]).code == 0
    });
}

#[test]
fn an_unknown_checkpoint_has_its_code_and_a_command_that_works() {
    let world = interrupted_update();
    let id = only(&world);
    let db = rusqlite::Connection::open(world.state().join("journal.db")).unwrap();
    db.execute("UPDATE operation SET checkpoint = 'half-done' WHERE id = ?1", [&id]).unwrap();
    drop(db);
    let refused = world.expect(71, &["recovery", "resume", &id, "--yes"]).err;
    assert!(refused.contains("rollback.planning-incomplete"), "{refused}");

    let operation = &listed(&world)["operations"][0];
    let hold = &operation["hold_details"][0];
    assert_eq!(
        (&hold["subject"], &hold["code"]),
        (&"web".into(), &"rollback.planning-incomplete".into())
    );
    let command = operation["commands"][0].as_str().unwrap();
    assert!(command.contains(&format!("recovery release {id}")), "{operation}");
    assert_eq!(world.paste(&format!("{command} --yes")).code, 0);
}
