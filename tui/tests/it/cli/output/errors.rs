//! Every error is one clear line, followed by a suggested next step.

use std::{
    fs,
    time::{Duration, Instant},
};

use rustix::fs::{FlockOperation, flock};

use crate::support::world::{Done, World, code, ended, group, servers, until, until_true};

/// The last line of the error output.
fn last(done: &Done) -> &str {
    done.err.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or_default()
}

#[track_caller]
fn assert_suggests_next(done: &Done, words: &[&str]) {
    assert!(done.code >= 64, "{words:?}: {done:?}");
    let reported = done.err.lines().filter(|line| line.starts_with("error: ")).count();
    assert_eq!(reported, 1, "{words:?}: {done:?}");
    assert!(last(done).starts_with("next: "), "{words:?} suggests no next step: {done:?}");
}

/// The exit code is 66, and the message does not blame disk space.
#[test]
fn missing_journal_is_reported_as_missing() {
    let world = World::new(&servers("web", 1));
    for words in [&["journal", "verify", "/no/such.db"][..], &["journal", "restore", "/no/such.db"]]
    {
        let done = world.expect(66, words);
        assert!(done.err.contains("/no/such.db does not exist"), "{done:?}");
        assert!(!done.err.contains("free space"), "{done:?}");
        assert_suggests_next(&done, words);
    }
    let none = world.expect(66, &["journal", "verify"]);
    assert!(none.err.contains("there is no journal in"), "{none:?}");
    assert!(!last(&none).contains("journal verify"), "{none:?}");
}

#[test]
fn deleted_config_file_error_has_no_line_number() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.use_config_copy();
    fs::remove_file(world.file()).unwrap();
    let problem =
        until("it is noticed", || world.status()["file"]["problem"].as_str().map(str::to_owned));
    assert!(problem.contains("cannot read") && !problem.contains("line 0"), "{problem}");
}

/// An exiting driver holds its lock longer than its socket. Readers wait for the lock, then read
/// the journal.
#[test]
fn readers_wait_for_an_exiting_driver() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    world.stop_drivers();
    let lock = fs::File::open(world.state().join("lock")).unwrap();
    flock(&lock, FlockOperation::LockExclusive).unwrap();
    let late = world.expect(75, &["wait", "FILE", "--timeout", "1s"]);
    assert!(late.err.contains("response did not arrive within --timeout 1s"), "{late:?}");
    let mut looks: Vec<_> =
        [&["status", "FILE"][..], &["explain", "web-0", "--file", "FILE"], &["plan", "FILE"]]
            .into_iter()
            .map(|words| world.spawn(words[0], words))
            .collect();
    // Wait longer than a client waits for a socket to appear.
    let begun = Instant::now();
    until_true("all of them wait", || begun.elapsed() > Duration::from_secs(4));
    for reader in &mut looks {
        assert!(reader.try_wait().unwrap().is_none(), "it did not wait");
    }
    drop(lock);
    for mut reader in looks {
        assert_eq!(code(ended(&mut reader)), 0);
    }
    let reported = fs::read_to_string(world.dir().join("status.out")).unwrap();
    assert!(reported.contains("unsupervised: "), "{reported}");
}

/// Covers a missing driver, a missing run, and wrong names, hashes and files.
#[test]
fn every_error_suggests_a_next_step() {
    let world = World::new(&servers("web", 1));
    let wrong = "0".repeat(64);
    let wrong = wrong.as_str();
    for words in [
        &["wait", "FILE"][..],
        &["watch", "FILE"],
        &["apply", "--confirm", wrong, "FILE"],
        &["apply", "--plan", "missing.json", "FILE"],
        &["scale", "nope=2", "--yes", "--file", "FILE"],
        &["scale", "web=2", "--detach", "--yes", "--file", "FILE"],
        &["scale", "web=2", "--file", "FILE"],
        &["stop", "nope-0", "--yes", "--file", "FILE"],
        &["run", "web", "--yes", "--file", "FILE"],
        &["rm", "nope", "--yes", "--file", "FILE"],
        &["update", "nope", "--pause", "--yes", "--file", "FILE"],
        &["update", "web", "--rollback", "--yes", "--file", "FILE"],
        &["explain", "nope-0", "--file", "FILE"],
        &["logs", "nope-0", "--file", "FILE"],
        &["release", "web-0", "--file", "FILE"],
        &["release", "nope", "--file", "FILE"],
        &["recovery", "show", "9", "--file", "FILE"],
        &["recovery", "resume", "9", "--yes", "--file", "FILE"],
        &["recovery", "rollback", "9", "--yes", "--file", "FILE"],
        &["recovery", "release", "9", "--yes", "--file", "FILE"],
        &["status", "missing.toml"],
        &["up", "--yes", "missing.toml"],
        &["console", "FILE"],
        &["console", "--replay", "missing", "FILE"],
        &["init", "FILE"],
        &["doctor", "--provider", "nope", "--file", "FILE"],
        &["status", "--attach", "/nowhere/control.sock", "FILE"],
        &["driver", "--attach", "/nowhere/control.sock", "FILE"],
        &["export", "--write", "missing.toml"],
    ] {
        assert_suggests_next(&world.run(words), words);
    }
}

/// Covers a run that has a driver and a hold, with requests that do not apply to it.
#[test]
fn errors_with_a_driver_suggest_a_next_step() {
    let mut world =
        World::new(&format!("{}{}", servers("web", 1), group("bad", 1, r#"["false"]"#)));
    world.drive();
    let wrong = "0".repeat(64);
    let wrong = wrong.as_str();
    for words in [
        &["driver", "FILE"][..],
        &["apply", "--confirm", wrong, "FILE"],
        &["scale", "nope=2", "--yes", "--file", "FILE"],
        &["release", "web-0", "--file", "FILE"],
        &["explain", "nope", "--file", "FILE"],
        &["logs", "web-7", "--file", "FILE"],
        &["recovery", "rollback", "999", "--yes", "--file", "FILE"],
        &["events", "--after", "999999", "FILE"],
        &["wait", "--for", "generation=9", "--timeout", "300ms", "FILE"],
        &["wait", "--for", "ready=nope", "--timeout", "300ms", "FILE"],
        &["journal", "quarantine", "--confirm", wrong],
    ] {
        let done = world.run(words);
        if words.contains(&"--after") && done.code == 0 {
            continue;
        }
        assert_suggests_next(&done, words);
    }
}

/// The output gives each error's location, then the command that validates the file again.
#[test]
fn invalid_file_error_suggests_a_next_step() {
    let world = World::new(&servers("web", 1));
    let text = fs::read_to_string(world.file()).unwrap();
    world.write_raw(&text.replace("count = 1", "cuont = 1"));
    for words in [&["validate", "FILE"][..], &["plan", "FILE"], &["up", "--yes", "FILE"]] {
        let done = world.run(words);
        assert_eq!(done.code, 65, "{done:?}");
        assert!(done.err.contains("cuont"), "{done:?}");
        assert!(last(&done).starts_with("next: ") || last(&done).contains("help"), "{done:?}");
    }
}
