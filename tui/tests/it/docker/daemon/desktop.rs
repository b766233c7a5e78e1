//! An engine with its socket on this machine and its networks elsewhere, as with Docker Desktop.

use std::{path::Path, process::Command};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/docker/daemon/desktop.py");

#[test]
fn a_container_in_another_network_namespace_reaches_a_service() {
    let has_tools =
        ["/usr/sbin/dockerd", "/bin/busybox"].iter().all(|tool| Path::new(tool).exists());
    if !has_tools || !rustix::process::geteuid().is_root() {
        return crate::skip::because("needs root, dockerd and a static busybox");
    }
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new("unshare");
    command.args(["--net", "--pid", "--mount-proc", "--kill-child"]);
    // The shell reaps orphans. A new /run hides this machine's engine.
    command.args(["sh", "-ec", "mount -t tmpfs none /run; \"$@\"; exit", "sh"]);
    command.args(["python3", SCRIPT, env!("CARGO_BIN_EXE_levelhead")]).current_dir(dir.path());
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
