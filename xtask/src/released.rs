//! Checks against the last release. Both build that release, which is too slow for CI; there, tests
//! check fixtures that the release produced.

use anyhow::Result;

use crate::shell::{Cmd, Shell};

const RELEASE: &str = "7a3f68c";
const LIBRARIES: [&str; 5] = ["reconciler-core", "checkpoint", "executor", "driver", "tui"];

/// Fails if the public Rust API has changed in a way that breaks callers of the release.
pub(crate) fn semver(shell: &Shell) -> Result<()> {
    shell.require_cargo("semver-checks")?;
    // The version number is the same on both sides, so the kind of release has to be named.
    let check = Cmd::new("cargo semver-checks --release-type minor --baseline-rev").args([RELEASE]);
    shell.run(&check.args(LIBRARIES.map(|name| format!("--package={name}"))))
}

/// Starts real servers with the released binary, and checks that the current one adopts them.
pub(crate) fn upgrade(shell: &Shell) -> Result<()> {
    let export =
        format!("mkdir -p target/released && git archive {RELEASE} | tar -xC target/released");
    shell.run(&Cmd::new("sh -c").args([export]))?;
    let build = Cmd::new("cargo build --locked --manifest-path target/released/Cargo.toml");
    shell.run(&build.env("CARGO_TARGET_DIR", "target/released/target"))?;
    shell.run(&Cmd::new("cargo build").env("CARGO_TARGET_DIR", "target"))?;
    let binaries = ["target/released/target/debug/levelhead", "target/debug/levelhead"];
    shell.run(&Cmd::new("xtask/upgrade.sh").args(binaries))
}
