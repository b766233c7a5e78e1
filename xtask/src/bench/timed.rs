//! Runs the crates' benchmarks by their short names.

use std::path::Path;

use anyhow::{Result, ensure};

use super::{etcd, kubernetes, logs, service, ssh};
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

/// Runs the benchmark called `name`, or all of them. `binary` is for `service`, `logs` and `ssh`.
pub(crate) fn run(shell: &Shell, name: Option<&str>, binary: Option<&Path>) -> Result<()> {
    ensure!(
        binary.is_none()
            || matches!(name, Some("service" | "logs" | "ssh" | "rented" | "kubernetes" | "etcd")),
        "--binary applies only to `service`, `logs`, `ssh`, `rented`, `kubernetes` and `etcd`"
    );
    let names: Vec<_> = BENCHES
        .iter()
        .map(|(name, ..)| *name)
        .chain(["service", "logs", "ssh", "rented", "kubernetes", "etcd"])
        .collect();
    if let Some(name) = name {
        ensure!(names.contains(&name), "no benchmark `{name}`; choose from {}", names.join(", "));
    }
    for (_, package, target) in BENCHES.iter().filter(|row| name.is_none_or(|name| name == row.0)) {
        shell.run(&Cmd::new(&format!("cargo bench -p {package} --bench {target}")))?;
    }
    if name.is_none_or(|name| name == "service") {
        service::run(shell, binary)?;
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
    if name.is_none_or(|name| name == "ssh") {
        ssh::run(shell, binary)?;
    }
    if name.is_none_or(|name| name == "rented") {
        let script = Cmd::new("unshare --net python3 -B tui/tests/it/vast/bench.py");
        shell.run(&script.args([shell.levelhead(binary, "release")?.display()]))?;
    }
    Ok(())
}
