//! Checks against the releases. Both build them, which is too slow for CI; there, tests check fixtures
//! that the releases produced.

use anyhow::Result;

use crate::shell::{Cmd, Shell};

const RELEASES: [&str; 2] = ["7a3f68c", LATEST];
const LATEST: &str = "0c5449bb";
const CURRENT: &str = "target/debug/levelhead";
/// The scenarios in which commands talk to a driver.
const DRIVEN: [&str; 6] = ["changes", "hosts", "limits", "resources", "routes", "trouble"];

/// Fails if the public Rust API has changed in a way that breaks callers of a release.
pub(crate) fn semver(shell: &Shell) -> Result<()> {
    let lists =
        "cargo check --workspace --all-features --test released_api --test released_feature";
    shell.run(&Cmd::new(lists))
}

/// Starts real servers with each released binary, and checks that the current one adopts them. Then
/// it repeats the latest release's scenarios with a client of one version and a driver of the other.
pub(crate) fn upgrade(shell: &Shell) -> Result<()> {
    shell.run(&Cmd::new("cargo build").env("CARGO_TARGET_DIR", "target"))?;
    for release in RELEASES {
        let old = build(shell, release)?;
        shell.run(&Cmd::new("xtask/upgrade.sh").args([old.as_str(), CURRENT]))?;
    }
    let old = binary(LATEST);
    for (client, driver) in [(CURRENT, old.as_str()), (old.as_str(), CURRENT)] {
        let check = Cmd::new("python3 -B tui/tests/it/released/transcript/run.py check");
        shell.run(&check.args([LATEST, client, "--driver", driver]).args(DRIVEN))?;
    }
    Ok(())
}

fn binary(release: &str) -> String {
    format!("target/released/{release}/target/debug/levelhead")
}

/// Builds a release in a folder of its own, and returns the path of its binary.
fn build(shell: &Shell, release: &str) -> Result<String> {
    let folder = format!("target/released/{release}");
    let export = format!("mkdir -p {folder} && git archive {release} | tar -xC {folder}");
    shell.run(&Cmd::new("sh -c").args([export]))?;
    let build = Cmd::new(&format!("cargo build --locked --manifest-path {folder}/Cargo.toml"));
    shell.run(&build.env("CARGO_TARGET_DIR", format!("{folder}/target")))?;
    Ok(binary(release))
}
