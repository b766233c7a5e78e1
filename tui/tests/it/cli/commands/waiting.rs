//! Commands stop waiting when an operator must act. They list the outstanding work and suggest
//! commands that can be pasted.

use serde_json::Value;

use crate::support::world::{Done, World, group, node, unsettled, until, until_true};

const BEFORE: &str = r#"["sleep", "86398"]"#;
const AFTER: &str = r#"["sleep", "86399"]"#;

fn web(command: &str, update: &str) -> String {
    let restart = "[group.web.policy.restart]\nattempts = 2\ninitial = \"10ms\"\ncap = \"20ms\"\n";
    format!("{}{restart}[group.web.policy.update]\n{update}", group("web", 3, command))
}

/// A run whose update is paused after its first node.
fn paused() -> World {
    // Delay the second node long enough for the pause to arrive.
    let slowly = "observation = \"4m\"\n";
    let mut world = World::new(&web(BEFORE, slowly));
    world.drive();
    world.until_state("converged");
    world.write(&web(AFTER, slowly));
    until_true("the first one goes", || world.status()["nodes"][0]["attempt"] == 2);
    world.expect(0, &["update", "web", "--pause", "--yes", "--file", "FILE"]);
    until_true("it is ready", || node(&world.status(), "web-0")["ready"] == true);
    let generation = world.status()["generation"].clone();
    world.write(&web(AFTER, ""));
    until_true("only the pause keeps the others", || {
        let view = world.status();
        view["generation"] != generation && view["state"] == "held"
    });
    world
}

/// The suggested `next:` commands in the output.
fn printed(done: &Done) -> Vec<String> {
    let next = |line: &str| line.strip_prefix("next: ").map(str::to_owned);
    done.err.lines().chain(done.out.lines()).filter_map(next).collect()
}

/// The command exits with 72, lists the outstanding nodes, and suggests how to resume.
#[test]
fn command_does_not_wait_for_a_paused_update() {
    let world = paused();
    let up = world.expect(72, &["up", "--yes", "--timeout", "80s", "FILE"]);
    let reported = "outstanding: web-1 and 1 more: outdated; the update is paused";
    assert!(up.err.contains(reported), "{up:?}");
    let next = printed(&up);
    assert!(next[0].starts_with("levelhead update web --resume --file "), "{next:?}");
    let plan = world.expect(0, &["plan", "FILE"]);
    assert!(!plan.out.contains("replaces"), "{plan:?}");
    let pasted = world.paste(&format!("{} --yes", next[0]));
    assert_eq!(pasted.code, 0, "{pasted:?}");
    assert!(node(&world.status(), "web-2")["attempt"] == 2);
}

/// The node keeps its attempt and revision, and the plan says so.
#[test]
fn restart_during_a_pause_keeps_the_revision() {
    let world = paused();
    let (view, pids) = (world.status(), world.pids());
    let rows = |view: &Value| node(view, "web-2")["attempt"].clone();
    let dry = world.expect(0, &["restart", "web-2", "--dry-run", "--file", "FILE"]);
    assert!(dry.out.contains("restart web-2  (restarted at its old revision"), "{dry:?}");
    world.expect(0, &["restart", "web-2", "--yes", "--file", "FILE"]);
    assert_eq!(rows(&world.status()), rows(&view));
    assert_ne!(world.pids()["web-2"], pids["web-2"]);
    let explained = world.json(&["explain", "web-2", "--file", "FILE"]);
    let blocker = &explained[0]["blockers"][0];
    let way_out = blocker["way_out"].as_str().unwrap();
    assert!(way_out.contains("--state-dir") && way_out.contains("--file"), "{explained}");
}

/// The pause is mentioned, but does not fail a command that finished its own work.
#[test]
fn stop_and_start_succeed_during_a_pause() {
    let world = paused();
    for verb in ["stop", "start"] {
        let done = world.expect(0, &[verb, "web", "--yes", "--file", "FILE"]);
        assert!(done.err.contains("done: ") && done.err.contains("is paused"), "{done:?}");
    }
}

/// Scaling down and stopping still work, and so does the suggested command.
#[test]
fn stalled_update_blocks_no_other_change() {
    // A node counts as ready until its exit is noticed. Do not replace another node in that time.
    let update = "on_failure = \"hold\"\nobservation = \"4m\"\n";
    let mut world = World::new(&web(BEFORE, update));
    world.drive();
    world.until_state("converged");
    world.write(&web(r#"["false"]"#, update));
    let held = |view: &Value| {
        view["holds"].as_array().unwrap().iter().any(|hold| hold["subject"] == "web")
    };
    until_true("the update is held", || held(&world.status()));
    let up = world.expect(72, &["up", "--yes", "--timeout", "80s", "FILE"]);
    assert!(up.err.contains("hold web: update.stalled"), "{up:?}");
    world.expect(72, &["stop", "web-1", "--yes", "--file", "FILE"]);
    until_true("it rests", || node(&world.status(), "web-1")["stage"] == "endpoint-known");
    world.expect(72, &["scale", "web=2", "--yes", "--file", "FILE"]);
    until_true("one node is gone", || node(&world.status(), "web-2").is_null());
    let next = until("the release command is printed", || {
        let up = world.run(&["start", "web-1", "--yes", "--file", "FILE"]);
        printed(&up).into_iter().find(|next| next.starts_with("levelhead release web --confirm"))
    });
    // A wrong hash is answered with the complete correct command.
    let wrong = "0".repeat(64);
    let stale = world.expect(70, &["release", "web", "--confirm", &wrong, "--file", "FILE"]);
    assert!(stale.err.contains(&next), "{next}: {stale:?}");
    let pasted = world.paste(&next);
    assert_eq!(pasted.code, 0, "{pasted:?}");
    assert!(pasted.out.contains("released web"), "{pasted:?}");
}

#[test]
fn status_shows_that_the_file_differs_after_a_rollback() {
    let world = World::new(&web(BEFORE, "max_surge = 1\n"));
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(world.status()["file"]["revised"], Value::Array(Vec::new()));
    world.write(&unsettled(&web(r#"["false"]"#, "max_surge = 1\n")));
    world.expect(72, &["up", "--yes", "FILE"]);
    let view = world.status();
    assert_eq!(view["file"]["revised"][0][0], "web", "{view}");
    assert_eq!(view["file"]["revised"][0][2], view["groups"][0]["revision"]);
    let shown = world.expect(0, &["status", "FILE"]);
    assert!(shown.out.contains("web: revision "), "{shown:?}");
    let explained = world.expect(0, &["explain", "web-0", "--file", "FILE"]);
    assert!(explained.err.contains("no driver is running"), "{explained:?}");
}

/// An unknown group lists the existing ones. Running a stopped job suggests `start`.
#[test]
fn refusals_suggest_an_alternative() {
    let job = "[group.setup]\ncount = 1\nkind = \"job\"\npower = \"off\"\n\
               [group.setup.boot]\ncommand = [\"true\"]\n";
    let world = World::new(&format!("{}{job}", group("web", 1, BEFORE)));
    world.expect(0, &["up", "--yes", "FILE"]);
    let unknown = world.expect(65, &["update", "nope", "--pause", "--yes", "--file", "FILE"]);
    assert!(unknown.err.contains("the groups are: setup, web"), "{unknown:?}");
    let off = world.expect(65, &["run", "setup", "--yes", "--file", "FILE"]);
    assert!(off.err.contains("`setup` is stopped"), "{off:?}");
    assert!(off.err.contains("`levelhead start setup --file "), "{off:?}");
}

/// `resume` and `rollback` are planned and confirmed like the flags of `update`. A pause never
/// expires.
#[test]
fn resume_and_rollback_are_subcommands() {
    let world = paused();
    world.until_state("held");
    assert!(node(&world.status(), "web-2")["due"].is_null());
    let hash = |words: &[&str]| {
        world.json(&[words, &["web", "--dry-run", "--file", "FILE"]].concat())["hash"].clone()
    };
    assert_eq!(hash(&["rollback"]), hash(&["update", "--rollback"]));
    let shown = hash(&["resume"]);
    world.expect(0, &["resume", "web", "--confirm", shown.as_str().unwrap(), "--file", "FILE"]);
    let back = world.expect(0, &["rollback", "web", "--dry-run", "--file", "FILE"]);
    assert!(back.out.contains("It goes back to release 1."), "{back:?}");
}

#[test]
fn timeout_names_the_failure_of_a_node_in_backoff() {
    let world = World::new(
        "[group.web]\ncount = 1\nboot.command = [\"sh\", \"-c\", \"echo no-luck; exit 3\"]\n\
         policy.restart.initial = \"1m\"\n",
    );
    let reported = world.run(&["up", "FILE", "--yes", "--timeout", "4s"]).err;
    let (_, cause) = reported.rsplit_once("backing off after failure 1 of 5: ").expect(&reported);
    assert!(cause.contains("no-luck"), "{reported}");
}
