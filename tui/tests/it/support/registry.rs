//! A real image registry on loopback. `registry.py` lists its commands.

use std::{path::Path, process::Command};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/support/registry.py");

/// False if the test must be skipped.
pub(crate) fn is_installed() -> bool {
    let found = Path::new("/usr/bin/docker-registry").exists();
    if !found {
        crate::skip::missing("docker-registry");
    }
    found
}

/// The shell command for `words`.
pub(crate) fn line(words: &str) -> String {
    format!("python3 -B {SCRIPT} {words}")
}

/// Runs `words` with the shell `sh`, and returns the output.
pub(crate) fn run(mut sh: Command, words: &str) -> String {
    let done = sh.args(["-c", &line(words)]).output().unwrap();
    assert!(done.status.success(), "{words}: {done:?}");
    String::from_utf8(done.stdout).unwrap().trim().to_owned()
}
