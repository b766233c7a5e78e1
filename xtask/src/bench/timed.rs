//! Runs the crates' benchmarks by their short names.

use std::path::Path;

use anyhow::{Result, ensure};

use super::{etcd, https, kubernetes, logs, service, ssh};
use crate::shell::{Cmd, Shell};

/// Short name, package and bench target.
const BENCHES: [(&str, &str, &str); 6] = [
    ("core", "reconciler-core", "pass"),
    ("journal", "checkpoint", "journal"),
    ("processes", "tui", "processes"),
    ("console", "tui", "console"),
    ("docker", "tui", "containers"),
    ("loop", "driver", "loop"),
];

/// The benchmarks that measure a whole binary.
const OF_A_BINARY: [&str; 17] = [
    "supervisors",
    "compose",
    "dev",
    "service",
    "https",
    "logs",
    "ssh",
    "deploy",
    "peers",
    "outputs",
    "inputs",
    "setup",
    "move",
    "restore",
    "rented",
    "kubernetes",
    "etcd",
];

/// The benchmarks that measure the compiler.
const OF_A_BUILD: [&str; 2] = ["install", "rebuild"];

/// Runs the benchmark called `name`, or all of them.
pub(crate) fn run(shell: &Shell, name: Option<&str>, binary: Option<&Path>) -> Result<()> {
    ensure!(
        binary.is_none() || name.is_some_and(|name| OF_A_BINARY.contains(&name)),
        "--binary applies only to {}",
        OF_A_BINARY.join(", ")
    );
    let names: Vec<_> =
        BENCHES.iter().map(|(name, ..)| *name).chain(OF_A_BINARY).chain(OF_A_BUILD).collect();
    if let Some(name) = name {
        ensure!(names.contains(&name), "no benchmark `{name}`; choose from {}", names.join(", "));
    }
    for (_, package, target) in BENCHES.iter().filter(|row| name.is_none_or(|name| name == row.0)) {
        shell.run(&Cmd::new(&format!("cargo bench -p {package} --bench {target}")))?;
    }
    for case in ["supervisors", "compose", "dev"]
        .into_iter()
        .filter(|case| name.is_none_or(|name| name == *case))
    {
        let script = Cmd::new(&format!("python3 xtask/bench/{case}.py"));
        shell.run(&script.args([shell.levelhead(binary, "release")?.display()]))?;
    }
    for case in OF_A_BUILD.into_iter().filter(|case| name.is_none_or(|name| name == *case)) {
        shell.run(&Cmd::new(&format!("python3 xtask/bench/{case}.py")))?;
    }
    if name.is_none_or(|name| name == "service") {
        service::run(shell, binary)?;
    }
    if name.is_none_or(|name| name == "https") {
        https::run(shell, binary)?;
    }
    if name.is_none_or(|name| name == "logs") {
        logs::run(shell, binary)?;
    }
    if name.is_none_or(|name| name == "kubernetes") {
        kubernetes::run(shell, binary)?;
    }
    if name.is_none_or(|name| name == "etcd") {
        etcd::run(shell, binary)?;
    }
    for case in ["ssh", "deploy", "setup", "peers", "outputs", "inputs", "move", "restore"]
        .into_iter()
        .filter(|case| name.is_none_or(|name| name == *case))
    {
        ssh::run(shell, case, binary)?;
    }
    if name.is_none_or(|name| name == "rented") {
        let script = Cmd::new("unshare --net python3 -B tui/tests/it/vast/bench.py");
        shell.run(&script.args([shell.levelhead(binary, "release")?.display()]))?;
    }
    Ok(())
}
