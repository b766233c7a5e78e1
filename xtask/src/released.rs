//! Checks against the releases. The upgrade builds the last one, which is too slow for CI; there, tests
//! check fixtures that the releases produced.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};

use crate::{
    cross::{self, STATIC_FLAGS},
    shell::{Cmd, Shell},
};

/// The commit of the last release, 0.1.5. Only its live runs are upgraded.
const RELEASE: &str = "172ac97e";
const RUNNER: &str = "python3 -B tui/tests/it/released/transcript/run.py";

/// Fails if the public Rust API has changed in a way that breaks callers of a release.
pub(crate) fn semver(shell: &Shell) -> Result<()> {
    let lists =
        "cargo check --workspace --all-features --test released_api --test released_feature";
    shell.run(&Cmd::new(lists))
}

#[derive(Debug, clap::Args)]
pub(crate) struct UpgradeArgs {
    /// The folder that keeps the released binary as COMMIT/levelhead; a missing one is built
    #[arg(long, value_name = "DIR", default_value = "target/released")]
    released: PathBuf,
    /// Check this static binary instead of a new build
    #[arg(long, value_name = "PATH")]
    binary: Option<PathBuf>,
}

/// Starts runs with the released binary, on this machine, on servers and on Kubernetes, and checks that the
/// current one adopts them.
pub(crate) fn upgrade(shell: &Shell, args: &UpgradeArgs) -> Result<()> {
    let new = match &args.binary {
        Some(binary) => shell.levelhead(Some(binary), "dev")?,
        None => cross::binary(shell, &shell.host()?, "dev")?,
    };
    let new = new.display().to_string();
    let old = released_binary(shell, &args.released)?.display().to_string();

    let checks = [
        Cmd::new(RUNNER).args(["upgrade", RELEASE, &new, "--driver", &old]),
        Cmd::new("xtask/kubernetes/upgrade.sh").args([&old, &new]),
    ];
    let mut failures = Vec::new();
    for check in &checks {
        if let Err(error) = shell.run(check) {
            failures.push(format!("{error:#}"));
        }
    }
    ensure!(failures.is_empty(), "these checks failed:\n{}", failures.join("\n"));
    Ok(())
}

/// The path of the released binary below `folder`. It is built unless it is there.
fn released_binary(shell: &Shell, folder: &Path) -> Result<PathBuf> {
    let folder = shell.root().join(folder).join(RELEASE);
    let binary = folder.join("levelhead");
    if binary.exists() {
        return Ok(binary);
    }
    let source = folder.join("source");
    let export = format!(r#"mkdir -p "$0" && git archive {RELEASE} | tar -xC "$0""#);
    shell.run(&Cmd::new("sh -c").args([export]).args([source.display()]))?;

    // The driver's Pod needs a static binary.
    let host = shell.host()?;
    let build = Cmd::new("cargo build --locked")
        .args(["--target", &host])
        .env("RUSTFLAGS", format!("{STATIC_FLAGS} -C relocation-model=static"))
        .env("CARGO_TARGET_DIR", "target")
        .env("CARGO_INCREMENTAL", 0);
    Shell::at(&source).run(&build)?;

    let output = source.join("target").join(host);
    fs::rename(output.join("debug/levelhead"), &binary)
        .with_context(|| format!("could not create {}", binary.display()))?;
    fs::remove_dir_all(&source)
        .with_context(|| format!("could not remove {}", source.display()))?;
    Ok(binary)
}
