//! Verbs that were said yes to beforehand: they get through however fast the nodes move, in the time that they have.

use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::support::world::{World, until_true};

/// Nodes that end all the time, and come back at once.
fn churning() -> World {
    let command = r#"["sh", "-c", "exec sleep 0.$(($$ % 5 + 1))"]"#;
    World::new(&format!(
        "[group.web]\ncount = 16\n\
         [group.web.boot]\ncommand = {command}\nsettle = \"20ms\"\n\
         [group.web.policy.restart]\nattempts = 1000\ninitial = \"10ms\"\ncap = \"100ms\"\n"
    ))
}

/// P3: a plan that was consented to unseen is made between two passes, so churn neither delays nor refuses it; and it
/// is shown what was done where that is not what was shown before.
#[test]
fn a_yes_gets_through_however_fast_the_nodes_end() {
    let mut world = churning();
    world.drive();
    let mut instead = 0;
    for count in [20, 14, 18, 12] {
        let count = format!("web={count}");
        let scaled = world.expect(0, &["scale", &count, "--yes", "--detach", "--file", "FILE"]);
        assert!(scaled.err.contains("accepted as generation"), "{scaled:?}");
        instead += u32::from(scaled.err.contains("applying this plan instead:\n~ group web"));
    }
    assert!(instead > 0, "nothing moved, so nothing was shown");
    world.expect(0, &["restart", "web", "--yes", "--detach", "--file", "FILE"]);
    world.expect(0, &["stop", "web", "--yes", "--file", "FILE"]);
    world.expect(0, &["start", "web", "--yes", "--detach", "--file", "FILE"]);
    world.end_driver(Signal::KILL);
    world.expect(0, &["down", "--yes", "FILE"]);
    until_true("nothing is left", || world.leases().is_empty());
}

/// R84: a hash that a person confirmed stands for that plan alone, whatever else would get through.
#[test]
fn a_hash_that_a_person_confirmed_is_refused_once_the_nodes_moved() {
    let mut world = churning();
    world.drive();
    let dry = world.json(&["scale", "web=3", "--dry-run", "--file", "FILE"]);
    let hash = dry["hash"].as_str().unwrap();
    let pass = world.status()["pass"].clone();
    until_true("the nodes moved", || world.status()["pass"] != pass);
    let refused = world.expect(70, &["scale", "web=3", "--confirm", hash, "--file", "FILE"]);
    assert!(refused.err.contains("nothing was changed"), "{refused:?}");
}

/// A `--timeout` counts from the start of its verb, also while a provider is silent, and what is waited for is told.
#[test]
fn a_timeout_bounds_the_first_look_as_well() {
    let mut world = World::new(
        "[provider.silent]\nkind = \"exec\"\nprogram = [\"/bin/sh\", \"-c\", \"exec sleep 25\"]\n\
         timeout_ms = 25000\n\
         [group.web]\ncount = 1\nprovider = \"silent\"\n[group.web.boot]\ncommand = [\"serve\"]\n",
    );
    let late = |world: &World, words: &[&str], told: &str| {
        let begun = Instant::now();
        let done = world.expect(75, words);
        assert!(begun.elapsed() < Duration::from_secs(15), "{:?}: {done:?}", begun.elapsed());
        assert!(done.err.contains(told), "{done:?}");
        assert!(done.err.contains("within --timeout 2s"), "{done:?}");
    };
    let silent = "waiting for a plan (providers to inspect first: ";
    late(&world, &["up", "--yes", "--timeout", "2s", "FILE"], silent);
    late(&world, &["down", "--dry-run", "--timeout", "2s", "FILE"], silent);
    world.drive();
    late(&world, &["up", "--yes", "--timeout", "2s", "FILE"], silent);
}
