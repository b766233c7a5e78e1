//! The providers in `examples/providers/`, against mocks. The checks are in `clouds/check.py`.

use std::process::Command;

use super::support::{Rig, binary_digest};
use crate::etcd::cluster::tool;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/ssh/clouds/run.py");

fn check(class: &str) {
    // The script makes its own namespaces and sshd, so it can run wherever a rig can.
    if Rig::start(0).is_none() {
        return;
    }
    let mut python = Command::new(tool("python-clouds"));
    python.args([SCRIPT, env!("CARGO_BIN_EXE_levelhead")]).arg(binary_digest()).arg(class);
    let output = python.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn ec2_example_conforms_and_survives_faults() {
    check("Ec2");
}

#[test]
fn hetzner_example_conforms_and_survives_faults() {
    check("Hetzner");
}
