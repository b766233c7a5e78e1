//! Records that a test is about to return early. `cargo xtask test` lists these tests at its end.

use std::{
    env,
    fs::OpenOptions,
    io::{self, Write as _},
    thread,
};

/// Skips the test because `tool` is not installed. In CI that is a failure.
#[track_caller]
pub fn missing(tool: &str) {
    assert!(env::var_os("CI").is_none(), "this test needs {tool}, and CI must provide it");
    because(&format!("needs {tool}"));
}

/// Skips the test for a reason that installing something would not fix, such as a missing
/// privilege.
pub fn because(reason: &str) {
    let thread = thread::current();
    let test = thread.name().unwrap_or("unnamed test");
    writeln!(io::stderr(), "skipped {test}: {reason}").expect("stderr is writable");
    if let Some(path) = env::var_os("LEVELHEAD_SKIP_LOG") {
        let line = format!("{}\t{test}\n", reason.replace('\n', " "));
        let log = OpenOptions::new().append(true).open(path);
        log.and_then(|mut log| log.write_all(line.as_bytes())).expect("the skip log is writable");
    }
}
