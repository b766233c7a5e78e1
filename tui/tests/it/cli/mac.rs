//! launchd and Apple's `container`, against stand-ins. The checks are in `mac/check.py`.

use std::process::Command;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/cli/mac/check.py");

/// A command that runs its arguments with their own network and processes. The shell reaps orphans.
fn isolated() -> Command {
    let mut command = Command::new("unshare");
    command.args(["--net", "--pid", "--mount-proc", "--kill-child"]);
    command.args(["sh", "-ec", "ip link set lo up; \"$@\"; exit", "sh"]);
    command
}

fn check(class: &str) {
    if !isolated().args(["python3", "-V"]).output().is_ok_and(|done| done.status.success()) {
        return crate::skip::missing("python3, ip, and root to create namespaces");
    }
    let words = ["python3", SCRIPT, env!("CARGO_BIN_EXE_levelhead"), class];
    let output = isolated().args(words).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn launch_agent_is_installed_upgraded_and_removed() {
    check("LaunchAgent");
}

#[test]
fn apple_container_example_conforms_and_runs_a_site() {
    check("AppleContainer");
}
