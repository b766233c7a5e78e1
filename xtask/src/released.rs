//! `cargo xtask semver` and `cargo xtask upgrade`: checks against the last release. Both build that release, which
//! is too slow for CI; the tests check fixtures that it made instead.

use anyhow::{Result, ensure};

use crate::shell::{Plain, Shell};

/// The released commit.
const RELEASE: &str = "7a3f68c";
/// The packages that have a public API.
const LIBRARIES: [&str; 5] = ["reconciler-core", "checkpoint", "executor", "driver", "tui"];

/// Fails if the public Rust API has changed in a way that breaks callers of the release.
pub(crate) fn semver(shell: &Shell) -> Result<()> {
    ensure!(
        shell.works(&Plain::new(&["cargo", "semver-checks", "--version"]))?,
        "cargo-semver-checks is not installed; run `cargo install --locked cargo-semver-checks`"
    );
    // The version number is the same on both sides, so the kind of release has to be named.
    let check = ["cargo", "semver-checks", "--baseline-rev", RELEASE, "--release-type", "minor"];
    shell.run(&Plain::new(&check).and(&LIBRARIES.map(|name| format!("--package={name}"))))
}

/// Starts real servers with the release's binary, and has the present one adopt them.
pub(crate) fn upgrade(shell: &Shell) -> Result<()> {
    let export =
        format!("mkdir -p target/released && git archive {RELEASE} | tar -xC target/released");
    shell.run(&Plain::new(&["sh", "-c", &export]))?;
    let build = ["cargo", "build", "--locked", "--manifest-path", "target/released/Cargo.toml"];
    shell.run(&Plain::new(&build).env("CARGO_TARGET_DIR", "target/released/target"))?;
    shell.run(&Plain::new(&["cargo", "build"]).env("CARGO_TARGET_DIR", "target"))?;
    let binaries = ["target/released/target/debug/levelhead", "target/debug/levelhead"];
    shell.run(&Plain::new(&["xtask/upgrade.sh"]).and(&binaries.map(String::from)))
}
