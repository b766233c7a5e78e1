//! Crashed and crash-looping nodes under a running driver.

use std::time::Duration;

use serde_json::Value;

use crate::support::world::{World, group, kill, node, servers, until};

/// A group whose command fails immediately.
fn always_failing(name: &str) -> String {
    let group = group(name, 1, r#"["sh", "-c", "echo cannot live; exit 3"]"#);
    format!("{group}[group.{name}.policy.restart]\nattempts = 3\ninitial = \"200ms\"\njitter = 0\n")
}

/// The arguments of the suggested `next:` command, without the program name.
fn next_command(text: &str, verb: &str) -> Vec<String> {
    let start = format!("next: levelhead {verb} ");
    let line = text.lines().find_map(|line| line.strip_prefix(&start));
    let line = line.unwrap_or_else(|| panic!("no `{start}` in {text}"));
    std::iter::once(verb).chain(line.split(' ')).map(ToOwned::to_owned).collect()
}

fn run(world: &World, words: &[String]) -> crate::support::world::Done {
    world.run(&words.iter().map(String::as_str).collect::<Vec<_>>())
}

fn times(events: &[Value]) -> Vec<u64> {
    let at = |event: &Value| {
        let at = &event["at"];
        at.as_u64().or_else(|| at.as_str()?.parse().ok()).unwrap()
    };
    events.iter().map(at).collect()
}

#[test]
fn killed_node_is_replaced_without_affecting_siblings() {
    let mut world = World::new(&servers("web", 3));
    world.expect(0, &["up", "--yes", "FILE"]);
    world.drive();
    world.until_state("converged");
    let before = world.pids();
    kill(before["web-1"]);
    let view = until("web-1 is ready again", || {
        let view = world.status();
        let again = node(&view, "web-1");
        (again["attempt"] == 2 && again["ready"] == true).then_some(view)
    });
    assert_eq!(node(&view, "web-1")["failures"], 1);
    let after = world.pids();
    assert_ne!(after["web-1"], before["web-1"]);
    for sibling in ["web-0", "web-2"] {
        assert_eq!(after[sibling], before[sibling]);
        assert_eq!(node(&view, sibling)["attempt"], 1);
    }
    let reported = world.events_of("failure", "web-1");
    assert_eq!(reported.len(), 1, "{reported:?}");
    assert!(world.events_of("failure", "web-0").is_empty());
}

/// The node is retried with growing delays up to its limit, while other nodes come up. Only the
/// right hash releases the hold.
#[test]
fn crash_looping_node_is_held_until_released() {
    let world = World::new(&format!("{}{}", servers("web", 2), always_failing("bad")));
    let up = world.expect(72, &["up", "--yes", "FILE"]);
    let view = world.status();
    assert_eq!(node(&view, "bad-0")["hold"], "restart.crash-loop", "{view}");
    assert_eq!(node(&view, "bad-0")["failures"], 3);
    assert_eq!(world.pids().keys().collect::<Vec<_>>(), ["web-0", "web-1"]);

    let logs = world.expect(0, &["logs", "bad-0", "--file", "FILE"]);
    assert!(logs.out.contains("cannot live") && logs.err.contains("bad-0.3/"), "{logs:?}");
    let failed = times(&world.events_of("failure", "bad-0"));
    assert_eq!(failed.len(), 3, "{failed:?}");
    let least = |ms: u64| Duration::from_millis(ms);
    let gaps: Vec<Duration> = failed.windows(2).map(|w| least(w[1] - w[0])).collect();
    assert!(gaps[0] >= least(200) && gaps[1] >= least(400), "{gaps:?}");

    let mut words = next_command(&up.err, "release");
    let place = words.iter().position(|word| word == "--confirm").unwrap() + 1;
    let hash = std::mem::replace(&mut words[place], "0".repeat(64));
    let refused = run(&world, &words);
    assert_eq!(refused.code, 70, "{refused:?}");
    assert_eq!(node(&world.status(), "bad-0")["hold"], "restart.crash-loop");
    words[place] = hash;
    let released = run(&world, &words);
    assert_eq!(released.code, 0, "{released:?}");
    assert_eq!(node(&world.status(), "bad-0")["hold"], Value::Null);
    let used = run(&world, &words);
    assert_ne!(used.code, 0, "a release hash works once: {used:?}");

    // The cause is fixed, so the slot comes up. The other nodes are unchanged.
    let before = world.pids();
    world.write(&format!("{}{}", servers("web", 2), servers("bad", 1)));
    world.expect(0, &["up", "--yes", "FILE"]);
    let after = world.pids();
    assert!(before.iter().all(|(slot, pid)| after[slot] == *pid), "{before:?} {after:?}");
    assert_eq!(after.len(), 3);
    world.write(&always_failing("bad"));
    world.expect(72, &["up", "--yes", "FILE"]);
    world.expect(0, &["down", "--yes", "FILE"]);
    until("nothing is left, the kept output neither", || world.leases().is_empty().then_some(()));
}

/// The driver retries immediately after the release.
#[test]
fn release_goes_through_a_running_driver() {
    let mut world = World::new(&always_failing("bad"));
    world.drive();
    let view = world.until_state("held");
    let shown = world.expect(0, &["release", "bad-0", "--file", "FILE"]);
    let words = next_command(&shown.out, "release");
    let released = run(&world, &words);
    assert_eq!(released.code, 0, "{released:?}");
    let first = node(&view, "bad-0")["attempt"].as_u64().unwrap();
    until("it is tried and held again", || {
        let view = world.status();
        let attempt = node(&view, "bad-0")["attempt"].as_u64().unwrap();
        (attempt >= first + 3 && view["state"] == "held").then_some(())
    });
}
