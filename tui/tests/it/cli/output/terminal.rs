//! What reaches a terminal: nothing of it steers the terminal, all of it can be read, and what was lost is told.

use std::{
    fs::{self, File},
    process::Stdio,
};

use crate::support::world::{Done, World, code, servers};

/// Clears a screen, turns the reading direction, and begins a line that looks like ours.
const ODD: &str = "a\u{1b}[2J\u{9b}31m\u{202e}\nerror: b";

#[track_caller]
fn is_plain(done: &Done, words: &[&str]) {
    let seen = |c: char| c == '\n' || c == '\t' || !(c.is_control() || c == '\u{202e}');
    assert!(done.err.chars().chain(done.out.chars()).all(seen), "{words:?}: {done:?}");
    assert!(done.code != 0 && !done.err.contains("\nerror: b"), "{words:?}: {done:?}");
    assert!(done.err.len() < 20_000, "{words:?}: {} bytes", done.err.len());
}

/// Whatever an argument holds and however long it is, an error tells it as text that can be read (R184).
#[test]
fn an_argument_is_told_as_text() {
    let world = World::new(&servers("web", 1));
    let long = "9".repeat(100_000);
    for odd in [ODD, long.as_str()] {
        let count = format!("web={odd}");
        let path = format!("/nowhere/{odd}");
        for words in [
            &["status", odd][..],
            &["validate", odd],
            &["validate", odd, "--json"],
            &["plan", odd, "--json"],
            &["frobnicate", odd],
            &[odd],
            &["status", "FILE", odd],
            &["scale", &count, "--yes", "--file", "FILE"],
            &["explain", odd, "--file", "FILE"],
            &["logs", odd, "--file", "FILE"],
            &["stop", odd, "--yes", "--file", "FILE"],
            &["release", odd, "--file", "FILE"],
            &["status", "--attach", &path, "FILE"],
            &["status", "--attach", odd, "FILE"],
            &["journal", "verify", &path],
            &["config", "show", "--config", &path],
            &["console", "--replay", &path, "FILE"],
            &["wait", "--for", odd, "FILE"],
            &["apply", "--plan", &path, "FILE"],
        ] {
            is_plain(&world.run(words), words);
        }
    }
}

/// A log tells where a run has its state, whatever that place is called.
#[test]
fn a_log_steers_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let state = dir.path().join("state\u{1b}[2J");
    let mut world = World::at(dir, state, &servers("web", 1));
    world.drive();
    let log = fs::read_to_string(world.dir().join("driver-0.err")).unwrap();
    assert!(log.contains("\\u001b[2J") && !log.contains('\u{1b}'), "{log}");
}

/// The command that leads on can be pasted also where a path holds what a terminal must not be given.
#[test]
fn a_printed_command_steers_nothing() {
    let world = World::new(&servers("web", 1));
    let odd = world.dir().join("a\u{1b}[2J.toml");
    fs::copy(world.file(), &odd).unwrap();
    let plan = world.expect(0, &["plan", odd.to_str().unwrap()]);
    let next = plan.out.lines().find(|line| line.starts_with("next: ")).unwrap();
    assert!(next.contains("a\\033[2J.toml'"), "{next}");
    let mut shown = world.command(&["config", "show"]);
    shown.env("LEVELHEAD_CONFIG", &odd);
    let shown = shown.output().unwrap();
    assert_eq!(shown.status.code(), Some(65));
    assert!(!shown.stderr.contains(&0x1b), "{shown:?}");
}

/// What was asked for and cannot write to stdout is no success, whatever prints it; a reader that left had enough.
#[test]
fn what_is_lost_on_its_way_out_is_told() {
    let world = World::new(&servers("web", 1));
    let asked: [&[&str]; 12] = [
        &["--help"],
        &["up", "--help"],
        &["--version"],
        &["completions", "bash"],
        &["man"],
        &["plan", "FILE"],
        &["plan", "FILE", "--json"],
        &["status", "FILE", "--json"],
        &["validate", "FILE", "--json"],
        &["config", "path"],
        &["export", "FILE"],
        &["init", "--uuid"],
    ];
    for words in asked {
        let full = File::options().write(true).open("/dev/full").unwrap();
        let lost = world.command(words).stdout(full).output().unwrap();
        assert_eq!(code(lost.status), 1, "{words:?}: {lost:?}");
        let told = String::from_utf8_lossy(&lost.stderr).into_owned();
        assert!(told.contains("cannot write to stdout"), "{words:?}: {told}");
    }
    for words in [&["--help"][..], &["completions", "bash"], &["man"]] {
        let mut child = world.command(words).stdout(Stdio::piped()).spawn().unwrap();
        drop(child.stdout.take());
        let left = child.wait().unwrap();
        assert_eq!(code(left), 0, "{words:?}");
    }
}
