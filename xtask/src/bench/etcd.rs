//! Measures a durable step on etcd, and failover between two drivers.

use std::path::Path;

use anyhow::Result;

use crate::shell::{Cmd, Shell};

/// Measures the step on this tree, and failover on `binary` or on a new release build.
pub(super) fn run(shell: &Shell, binary: Option<&Path>) -> Result<()> {
    let binary = shell.levelhead(binary, "release")?;
    let etcd = shell.read(&Cmd::new("xtask/tools.sh path etcd"))?;
    shell.run(&Cmd::new("cargo bench -p checkpoint --bench journal -- etcd"))?;
    let failover = Cmd::new("python3 -B xtask/etcd/bench.py").args([binary.display()]);
    shell.run(&failover.args([etcd.trim()]))
}
