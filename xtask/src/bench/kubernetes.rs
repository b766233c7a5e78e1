//! Runs `xtask/kubernetes/bench.py` in a test cluster of its own.

use std::{fs::File, path::Path};

use anyhow::Result;

use crate::shell::{Cmd, Shell};

/// Runs the benchmark on `binary`, or on a new release build.
pub(super) fn run(shell: &Shell, binary: Option<&Path>) -> Result<()> {
    let (binary, dir) = (shell.levelhead(binary, "release")?, tempfile::tempdir()?);
    let cluster = |verb: &str| {
        Cmd::new("xtask/kubernetes/cluster.sh").args([verb]).args([dir.path().display()])
    };
    // The cluster stops by itself once this lock is gone.
    let users = File::create(dir.path().join("users"))?;
    users.lock_shared()?;
    shell.run(&Cmd::new("xtask/kubernetes/cluster.sh install"))?;
    shell.read(&cluster("up"))?;
    let bench =
        cluster("run").args(["python3", "xtask/kubernetes/bench.py"]).args([binary.display()]);
    let measured = shell.run(&cluster("account").args(["bench"])).and_then(|()| shell.run(&bench));
    shell.run(&cluster("down"))?;
    measured
}
