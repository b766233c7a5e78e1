//! An abbreviated hash confirms exactly what the complete hash confirms.

use crate::support::world::{World, group, servers, unsettled};

/// The first 12 digits of the hash that `words` prints with `--json`.
fn prefix(world: &World, words: &[&str]) -> String {
    let document = world.json(words);
    let hash = document["hash"].as_str().unwrap();
    assert_eq!(hash.len(), 64, "JSON keeps the complete hash");
    hash.chars().take(12).collect()
}

/// Asserts that `words` refuses a short or wrong hash, and then accepts `prefix`.
fn confirm(world: &World, words: &[&str], prefix: &str) {
    let run = |code, hash: &str| world.expect(code, &[words, &["--confirm", hash]].concat());
    let short: String = prefix.chars().take(11).collect();
    assert!(run(64, &short).err.contains("at least the first 12 digits"));

    let wrong = format!("{short}{}", if prefix.ends_with('1') { '2' } else { '1' });
    let error = |hash: &str| {
        let stderr = run(70, hash).err;
        stderr.lines().find(|line| line.starts_with("error: ")).unwrap().to_owned()
    };
    assert_eq!(error(&wrong), error(&format!("{wrong:f<64}")));
    run(0, prefix);
}

fn plans_are_confirmed(world: &World) {
    let scale = ["scale", "web=3", "--file", "FILE"];
    let scaled = prefix(world, &[&scale[..], &["--dry-run"]].concat());
    confirm(world, &scale, &scaled);
    assert_eq!(world.pids().len(), 3);

    let applied = prefix(world, &["plan", "FILE", "--reset"]);
    confirm(world, &["apply", "FILE", "--reset"], &applied);
    assert_eq!(world.pids().len(), 1);
    let again = world.expect(0, &["apply", "FILE", "--reset", "--confirm", &applied]);
    assert!(again.err.contains("already succeeded"), "{again:?}");
    let used = world.expect(70, &[&scale[..], &["--confirm", &scaled]].concat());
    assert!(used.err.contains("confirmed before"), "{used:?}");

    let down = prefix(world, &["down", "FILE", "--volumes", "--dry-run"]);
    confirm(world, &["down", "FILE", "--volumes"], &down);
    assert!(world.pids().is_empty());
}

#[test]
fn prefix_confirms_a_plan_without_a_driver() {
    let world = World::new(&servers("web", 1));
    confirm(&world, &["up", "FILE"], &prefix(&world, &["plan", "FILE"]));
    plans_are_confirmed(&world);
}

#[test]
fn prefix_confirms_a_plan_through_a_driver() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    plans_are_confirmed(&world);
}

#[test]
fn prefix_releases_a_hold_with_and_without_a_driver() {
    for has_driver in [false, true] {
        let crashing = unsettled(&group("web", 1, r#"["false"]"#));
        let mut world = World::new(&format!("{crashing}restart.attempts = 1\n"));
        world.expect(72, &["up", "--yes", "FILE"]);
        if has_driver {
            world.drive();
        }
        let release = ["release", "web-0", "--file", "FILE"];
        confirm(&world, &release, &prefix(&world, &release));
    }
}

#[test]
fn prefix_confirms_journal_maintenance() {
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes", "FILE"]);
    world.expect(0, &["journal", "backup", "run.db"]);
    for words in [&["journal", "compact"][..], &["journal", "restore", "run.db"]] {
        confirm(&world, words, &prefix(&world, words));
    }
}
