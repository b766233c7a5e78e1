//! How drift of a provider's options is reported and cleared, and how `[agent]` is followed.

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, group, until, until_true};

const ADVICE: &str = "levelhead up";

fn file(options: &str) -> String {
    format!("[provider.process]\n{options}\n{}", group("web", 2, r#"["sleep", "86392"]"#))
}

/// The drift in `status --json` that needs the user.
fn reported(world: &World) -> Vec<Value> {
    let status = world.status();
    let all = status["drift"].as_array().unwrap().iter();
    all.filter(|drift| drift["kind"] == "revision").cloned().collect()
}

#[test]
fn changed_options_are_reported_until_they_are_reverted_or_applied() {
    let mut world = World::new(&file("inherit_env = true"));
    world.expect(0, &["up", "--yes"]);
    let pids = world.pids();

    world.write(&file("inherit_env = false"));
    let plan = world.run(&["plan"]).out;
    assert!(plan.contains("+ new value of option: inherit_env (forces replacement)"), "{plan}");
    assert!(world.expect(0, &["status"]).out.contains("started with other options"));

    // Only a deploy replaces the nodes, and the start of a driver is none.
    world.drive();
    let [drift] = &reported(&world)[..] else { panic!("{}", world.status()) };
    assert_eq!([&drift["subject"], &drift["found"]], ["web", "different inherit_env"]);
    assert!(drift["way_out"].as_str().unwrap().starts_with(ADVICE), "{drift}");
    assert!(drift["reason"].as_str().unwrap().starts_with("2 nodes were"), "{drift}");
    world.end_driver(Signal::TERM);

    world.write(&file("inherit_env = true"));
    world.expect(0, &["up", "--yes"]);
    assert!(reported(&world).is_empty());
    assert_eq!(world.pids(), pids);

    // A process reads the options at each start, so a restart in place is enough for it.
    world.write(&file(""));
    world.expect(0, &["restart", "web-0", "--yes"]);
    assert!(reported(&world)[0]["reason"].as_str().unwrap().starts_with("1 node was"));
    world.expect(0, &["up", "--yes"]);
    assert!(reported(&world).is_empty());
}

#[test]
fn a_reload_does_not_pretend_to_have_moved_the_agent_listener() {
    let file = |listen: &str| {
        let web = group("web", 1, r#"["sleep", "86392"]"#);
        format!("[agent]\nlisten = \"{listen}\"\n{web}[group.web.join]\nmode = \"agent\"\n")
    };
    let mut world = World::new(&file("127.0.0.1:0"));
    world.drive();
    world.until_state("converged");

    world.write(&file("127.0.0.2:0"));
    let problem = until("the file has a problem", || {
        world.status()["file"]["problem"].as_str().map(str::to_owned)
    });
    assert!(problem.contains("`[agent]` changed"), "{problem}");

    world.write(&file("127.0.0.1:0"));
    until_true("the problem is gone", || world.status()["file"]["problem"].is_null());
}
