//! Commands run with `--yes` succeed while nodes keep changing, and respect `--timeout`.

use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::support::world::{World, until_true};

/// A run whose nodes keep exiting and restarting.
fn churning() -> World {
    let command = r#"["sh", "-c", "exec sleep 0.$(($$$$ % 5 + 1))"]"#;
    World::new(&format!(
        "[group.web]\ncount = 16\n\
         [group.web.boot]\ncommand = {command}\nsettle = \"20ms\"\n\
         [group.web.policy.restart]\nattempts = 1000\ninitial = \"10ms\"\ncap = \"100ms\"\n"
    ))
}

/// A pre-approved plan is made between two passes, so churn cannot delay or invalidate it. If it
/// differs from the preview, the applied plan is printed.
#[test]
fn yes_succeeds_while_nodes_churn() {
    let mut world = churning();
    world.drive();
    let mut instead = 0;
    for count in [20, 14, 18, 12] {
        let count = format!("web={count}");
        let scaled = world.expect(0, &["scale", &count, "--yes", "--detach", "--file", "FILE"]);
        assert!(scaled.err.contains("accepted as change"), "{scaled:?}");
        instead += u32::from(scaled.err.contains("applying this plan instead:\n~ group web"));
    }
    assert!(instead > 0, "no plan was superseded, so the test showed nothing");
    world.expect(0, &["restart", "web", "--yes", "--detach", "--file", "FILE"]);
    world.expect(0, &["stop", "web", "--yes", "--file", "FILE"]);
    world.expect(0, &["start", "web", "--yes", "--detach", "--file", "FILE"]);
    world.end_driver(Signal::KILL);
    world.expect(0, &["down", "--yes", "FILE"]);
    until_true("nothing is left", || world.leases().is_empty());
}

#[test]
fn confirmed_hash_is_refused_after_nodes_change() {
    let mut world = churning();
    world.drive();
    let dry = world.json(&["scale", "web=3", "--dry-run", "--file", "FILE"]);
    let hash = dry["hash"].as_str().unwrap();
    let pass = world.status()["pass"].clone();
    until_true("the nodes moved", || world.status()["pass"] != pass);
    let refused = world.expect(70, &["scale", "web=3", "--confirm", hash, "--file", "FILE"]);
    assert!(refused.err.contains("nothing was changed"), "{refused:?}");
}

/// `--timeout` counts from the start of the command, even while a provider does not respond.
#[test]
fn timeout_covers_the_initial_inspection() {
    let mut world = World::new(
        "[provider.silent]\nkind = \"exec\"\nprogram = [\"/bin/sh\", \"-c\", \"exec sleep 25\"]\n\
         timeout_ms = 25000\n\
         [group.web]\ncount = 1\nprovider = \"silent\"\n[group.web.boot]\ncommand = [\"serve\"]\n",
    );
    let late = |world: &World, words: &[&str], reported: &str| {
        let begun = Instant::now();
        let done = world.expect(75, words);
        assert!(begun.elapsed() < Duration::from_secs(15), "{:?}: {done:?}", begun.elapsed());
        assert!(done.err.contains(reported), "{done:?}");
        assert!(done.err.contains("within --timeout 2s"), "{done:?}");
    };
    let silent = "waiting for a plan (providers to inspect first: ";
    late(&world, &["up", "--yes", "--timeout", "2s", "FILE"], silent);
    late(&world, &["down", "--dry-run", "--timeout", "2s", "FILE"], silent);
    world.drive();
    late(&world, &["up", "--yes", "--timeout", "2s", "FILE"], silent);
}
