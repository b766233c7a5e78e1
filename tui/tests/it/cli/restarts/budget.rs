//! The restart budget with real processes.

use rustix::process::Signal;

use crate::{
    cli::guides::{follow, section},
    support::world::{World, group, kill, node, until_true},
};

const PAGE: &str = include_str!("../../../../../docs/concepts/health.md");
const SLEEP: &str = r#"["sleep", "86395"]"#;

fn body(window: &str, web: &str) -> String {
    format!("[restart_budget]\nattempts = 1\nwindow = \"{window}\"\n{}", group("web", 1, web))
}

/// Kills the node once it is ready, and returns its pid.
fn crash(world: &World) -> i32 {
    world.until_state("converged");
    let pid = world.pids()["web-0"];
    kill(pid);
    pid
}

fn until_replaced(world: &World, pid: i32) {
    until_true("the node restarts", || world.pids().get("web-0").is_some_and(|new| *new != pid));
}

fn until_blocked(world: &World) {
    until_true("the node waits", || {
        node(&world.status(), "web-0")["reason"].as_str().unwrap().contains("restart budget")
    });
    assert_eq!(node(&world.status(), "web-0")["wait"], "restart-budget");
    assert_eq!(world.json(&["explain", "web-0"])[0]["wait"], "restart-budget");
}

#[test]
fn the_example_works_and_mistakes_in_it_are_explained() {
    let page = section(PAGE, "Restart budget");
    let example = page.split("```").nth(1).unwrap().trim_start_matches("toml");
    let (world, mut seen) = (World::new(example), String::new());
    follow(&world, page, |_, text| seen.push_str(text));
    assert!(seen.contains("restart budget: 0 of 10 restarts used in the last 10m"), "{seen}");
    for (right, wrong, message) in [
        ("attempts = 10 ", "attempts = 0 ", "`attempts` is too small"),
        ("\"10m\"", "10", "has no unit"),
        ("window = \"10m\"", "", "`window` is missing"),
        (&example[..example.find("[group").unwrap()], "", "without a restart budget"),
    ] {
        world.write(&example.replace(right, wrong));
        let refused = world.expect(65, &["validate", "FILE"]).err;
        assert!(refused.contains(message), "{refused}");
    }
}

#[test]
fn a_spent_budget_outlives_the_driver_and_blocks_only_automatic_restarts() {
    // No window allows a restart, but that of a node which is down needs none.
    let windows = "[maintenance]\ntimezone = 'UTC'\n[[maintenance.window]]\nallow = ['remove']\n\
                   at = '00:00'\nlength = '2d'\n";
    let mut world = World::new(&(body("1h", SLEEP) + windows));
    world.drive();
    until_replaced(&world, crash(&world));
    world.until_state("converged");
    world.end_driver(Signal::KILL);
    let until = world.status()["restart_budget"]["blocked_until"].as_u64().unwrap();

    world.drive();
    let pid = crash(&world);
    until_blocked(&world);
    assert_eq!(node(&world.status(), "web-0")["due"], until);
    let explained = world.expect(0, &["explain", "web-0", "--file", "FILE"]).out;
    assert!(explained.contains("1 of 1 restarts used"), "{explained}");
    let metrics = world.expect(0, &["metrics", "--file", "FILE"]).out;
    for line in ["levelhead_restart_budget_spent 1", "levelhead_change_deferred 0"] {
        assert!(metrics.contains(line), "{metrics}");
    }
    world.expect(0, &["trace", "web-0", "--file", "FILE"]);
    world.expect(0, &["plan", "FILE"]);
    world.expect(0, &["restart", "web-0", "--yes", "--file", "FILE"]);
    until_replaced(&world, pid);
    assert_eq!(world.status()["restart_budget"]["spent"], 1);
}

/// No earlier revision was ready, so only the deadline can end this update.
#[test]
fn the_progress_deadline_fires_while_the_budget_blocks() {
    let failing = |status: u8| {
        let web = body("1h", &format!(r#"["sh", "-c", "sleep 0.2; exit {status}"]"#));
        let update = "[group.web.policy.update]\nprogress_deadline = \"5s\"\n";
        format!("{}{update}", web.replace("\"50ms\"", "\"4s\""))
    };
    let mut world = World::new(&failing(1));
    world.drive();
    until_blocked(&world);
    world.write(&failing(2));
    until_true("the update fails", || {
        world.events().iter().any(|it| it["text"].as_str().unwrap().contains("ready in time"))
    });
    assert_eq!(world.status()["restart_budget"]["spent"], 1);
}

#[test]
fn a_blocked_node_restarts_by_itself_after_the_window() {
    let mut world = World::new(&body("4s", SLEEP));
    world.drive();
    until_replaced(&world, crash(&world));
    until_replaced(&world, crash(&world));
    let spent = world.events_of("budget", "run");
    assert_eq!(spent.iter().map(|it| it["count"].as_u64().unwrap()).sum::<u64>(), 2, "{spent:?}");
}
