//! Output never contains raw control sequences, and failures to write it are reported.

use std::{
    fs::{self, File},
    process::Stdio,
};

use crate::support::world::{Done, World, code, servers};

/// Clears the screen, reverses the text direction, and starts a line that imitates an error.
const ODD: &str = "a\u{1b}[2J\u{9b}31m\u{202e}\nerror: b";

#[track_caller]
fn is_plain(done: &Done, words: &[&str]) {
    let seen = |c: char| c == '\n' || c == '\t' || !(c.is_control() || c == '\u{202e}');
    assert!(done.err.chars().chain(done.out.chars()).all(seen), "{words:?}: {done:?}");
    assert!(done.code != 0 && !done.err.contains("\nerror: b"), "{words:?}: {done:?}");
    assert!(done.err.len() < 20_000, "{words:?}: {} bytes", done.err.len());
}

#[test]
fn errors_escape_their_arguments() {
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

#[test]
fn logs_escape_the_state_path() {
    let dir = tempfile::tempdir().unwrap();
    let state = dir.path().join("state\u{1b}[2J");
    let mut world = World::at(dir, state, &servers("web", 1));
    world.drive();
    let log = fs::read_to_string(world.dir().join("driver-0.err")).unwrap();
    assert!(log.contains("\\u001b[2J") && !log.contains('\u{1b}'), "{log}");
}

/// The suggested command can be pasted even if a path contains control characters.
#[test]
fn suggested_commands_escape_paths() {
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

/// A closed pipe is not an error, because the reader chose to stop.
#[test]
fn stdout_write_failure_is_an_error() {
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
        let reported = String::from_utf8_lossy(&lost.stderr).into_owned();
        assert!(reported.contains("cannot write to stdout"), "{words:?}: {reported}");
    }
    for words in [&["--help"][..], &["completions", "bash"], &["man"]] {
        let mut child = world.command(words).stdout(Stdio::piped()).spawn().unwrap();
        drop(child.stdout.take());
        let left = child.wait().unwrap();
        assert_eq!(code(left), 0, "{words:?}");
    }
}
