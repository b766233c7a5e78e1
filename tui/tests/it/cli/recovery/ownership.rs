//! `levelhead ownership`: status, suggested commands and stale handoffs.

use rustix::process::Signal;

use crate::support::world::{World, group, node, unsettled, until_true};

/// Running the command a second time fails and says what changed.
#[test]
fn abandoned_operation_is_handed_over_by_the_printed_command() {
    // A node that never comes up leaves its operation open.
    let mut world = World::new(&unsettled(&group("web", 1, r#"["false"]"#)));
    world.drive();
    until_true("the node has failed", || {
        let view = world.status();
        node(&view, "web-0")["last_error"].is_string()
    });
    // A handoff is refused while a driver runs, regardless of the operation lease.
    let words = |file: &str| {
        let shown = world.json(&["ownership", "status", "--file", file]);
        let lease = shown["leases"][0].clone();
        let text = |name: &str| {
            lease[name].as_str().map_or_else(|| lease[name].to_string(), str::to_owned)
        };
        ["operation", "plan", "fence", "owner", "until"].map(text)
    };
    let [operation, plan, fence, owner, until] = words("FILE");
    let asked = |to: &str| {
        let parts = ["ownership", "handoff", &operation, "--plan", &plan, "--fence", &fence];
        let rest = ["--owner", &owner, "--until", &until, "--to", to, "--file", "FILE"];
        parts.into_iter().chain(rest).map(str::to_owned).collect::<Vec<_>>()
    };
    let run = |world: &World, words: &[String]| {
        world.run(&words.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let held = run(&world, &asked("resume"));
    assert_eq!(held.code, 71, "{held:?}");
    assert_eq!(world.end_driver(Signal::TERM), 143);
    // The driver exited cleanly, so its lease has ended and the command is offered.
    let shown = world.expect(0, &["ownership", "status", "--file", "FILE"]);
    let next = shown.out.lines().find_map(|line| line.strip_prefix("next: ")).unwrap();
    assert!(next.contains("ownership handoff"), "{shown:?}");
    let short: String = plan.chars().take(12).collect();
    let done = world.paste(&next.replace(&plan, &short));
    assert_eq!(done.code, 0, "{done:?}");
    let again = world.paste(next);
    assert_eq!(again.code, 70, "{again:?}");
    assert!(again.err.contains("nothing was changed"), "{again:?}");
    // The next driver continues the operation with a higher fence than the handoff's.
    world.drive();
    let after = world.json(&["ownership", "status", "--file", "FILE"]);
    assert!(after["leases"][0]["fence"].as_u64() > fence.parse::<u64>().ok().map(|n| n + 1));
    assert_eq!(world.end_driver(Signal::TERM), 143);
}
