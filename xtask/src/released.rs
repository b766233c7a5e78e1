//! Checks against the releases. Both build them, which is too slow for CI; there, tests check fixtures
//! that the releases produced.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};

use crate::{
    cross::{self, STATIC_FLAGS},
    shell::{Cmd, Shell},
};

struct Release {
    version: &'static str,
    commit: &'static str,
    /// The scripts that use both its binary and the current one.
    upgrades: &'static [&'static str],
    /// Its recorded scenarios in which commands talk to a driver.
    driven: &'static [&'static str],
}

const RELEASES: [Release; 5] = [
    Release { version: "0.1.0", commit: "7a3f68c", upgrades: &["tokens"], driven: &[] },
    Release {
        version: "0.1.1",
        commit: "0c5449bb",
        upgrades: &["tokens", "rollback"],
        driven: &["changes", "hosts", "limits", "resources", "routes", "trouble"],
    },
    Release {
        version: "0.1.2",
        commit: "d3b35d42",
        upgrades: &["tokens", "site", "host-binary", "rollbacks"],
        driven: &["changes", "deploys", "routes"],
    },
    Release {
        version: "0.1.3",
        commit: "b4ef69f0",
        upgrades: &["tokens", "site", "sweep", "host-binary", "rollbacks"],
        driven: &["changes", "deploys", "routes"],
    },
    Release {
        version: "0.1.4",
        commit: "b57291b0",
        upgrades: &["tokens", "site", "sweep", "host-binary", "history", "rollbacks"],
        driven: &["changes", "deploys", "routes"],
    },
];
/// The release whose live run on Kubernetes is upgraded too. The driver's Pod needs static binaries.
const ON_KUBERNETES: &str = "b57291b0";
const RUNNER: &str = "python3 -B tui/tests/it/released/transcript/run.py";

/// Fails if the public Rust API has changed in a way that breaks callers of a release.
pub(crate) fn semver(shell: &Shell) -> Result<()> {
    let lists =
        "cargo check --workspace --all-features --test released_api --test released_feature";
    shell.run(&Cmd::new(lists))
}

#[derive(Debug, clap::Args)]
pub(crate) struct UpgradeArgs {
    /// Check only these releases
    #[arg(value_parser = RELEASES.map(|release| release.version))]
    versions: Vec<String>,
    /// The folder that keeps each released binary as COMMIT/levelhead; missing ones are built
    #[arg(long, value_name = "DIR", default_value = "target/released")]
    released: PathBuf,
    /// Check this static binary instead of a new build
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
}

/// Starts real servers with each released binary, and checks that the current one adopts them. Then
/// it repeats the release's scenarios with a client of one version and a driver of the other.
pub(crate) fn upgrade(shell: &Shell, args: &UpgradeArgs) -> Result<()> {
    let new = match &args.binary {
        Some(binary) => shell.levelhead(Some(binary), "dev")?,
        None => cross::binary(shell, &shell.host()?, "dev")?,
    };
    let new = new.display().to_string();

    let mut failures = Vec::new();
    for release in &RELEASES {
        if !args.versions.is_empty() && !args.versions.iter().any(|name| name == release.version) {
            continue;
        }
        let old = binary(shell, &args.released, release.commit)?.display().to_string();
        for check in checks(release, &old, &new) {
            if let Err(error) = shell.run(&check) {
                failures.push(format!("{}: {error:#}", release.version));
            }
        }
    }
    ensure!(failures.is_empty(), "these checks failed:\n{}", failures.join("\n"));
    Ok(())
}

fn checks(release: &Release, old: &str, new: &str) -> Vec<Cmd> {
    let runner = |action: &str, client: &str, driver: &str, script: &str| {
        Cmd::new(RUNNER).args([action, release.commit, client, "--driver", driver, script])
    };
    let mut checks = vec![Cmd::new("xtask/upgrade.sh").args([old, new])];
    for script in release.upgrades {
        checks.push(runner("upgrade", new, old, script));
    }
    for scenario in release.driven {
        checks.push(runner("check", new, old, scenario));
        checks.push(runner("check", old, new, scenario));
    }
    if release.commit == ON_KUBERNETES {
        checks.push(Cmd::new("xtask/kubernetes/upgrade.sh").args([old, new]));
    }
    checks
}

/// The path of the binary of `commit` below `folder`. It is built unless it is there.
fn binary(shell: &Shell, folder: &Path, commit: &str) -> Result<PathBuf> {
    let folder = shell.root().join(folder).join(commit);
    let binary = folder.join("levelhead");
    if binary.exists() {
        return Ok(binary);
    }
    let source = folder.join("source");
    let export = format!(r#"mkdir -p "$0" && git archive {commit} | tar -xC "$0""#);
    shell.run(&Cmd::new("sh -c").args([export]).args([source.display()]))?;

    let mut build = Cmd::new("cargo build --locked").env("CARGO_TARGET_DIR", "target");
    let mut output = source.join("target");
    if commit == ON_KUBERNETES {
        let host = shell.host()?;
        let flags = format!("{STATIC_FLAGS} -C relocation-model=static");
        build = build.args(["--target", &host]).env("RUSTFLAGS", flags);
        output.push(host);
    }
    Shell::at(&source).run(&build.env("CARGO_INCREMENTAL", 0))?;

    fs::rename(output.join("debug/levelhead"), &binary)
        .with_context(|| format!("could not create {}", binary.display()))?;
    fs::remove_dir_all(&source)
        .with_context(|| format!("could not remove {}", source.display()))?;
    Ok(binary)
}
