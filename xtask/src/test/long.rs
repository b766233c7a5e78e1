//! Test runs that take too long for CI.

use std::{path::PathBuf, time::SystemTime};

use anyhow::Result;

use super::{
    seed,
    suite::{Linking, cargo, packages, runner},
};
use crate::{
    cross::STATIC_FLAGS,
    shell::{Cmd, Shell},
};

/// Runs `cases` new random cases of each core test whose name contains one of `names`.
pub(crate) fn fuzz(shell: &Shell, cases: u32, names: &[String]) -> Result<()> {
    let seed = SystemTime::UNIX_EPOCH.elapsed()?.as_secs();
    let tests = Cmd::new("cargo test -p reconciler-core --profile mutants --test it --");
    shell.run(&tests.args(names).env("PROPTEST_CASES", cases).env(seed::VARIABLE, seed))
}

/// Runs cargo-mutants on `files`, or on the whole core. Its reports go to `target/mutants.out`.
pub(crate) fn mutants(shell: &Shell, files: &[String]) -> Result<()> {
    shell.require_cargo("mutants")?;
    // The code is in the nested crates, and most of its tests are in the facade.
    let mut cmd = Cmd::new("cargo mutants --all-features --output target");
    for name in packages(shell)?.iter().filter(|name| name.starts_with("reconciler-")) {
        cmd = cmd.args([format!("--package={name}"), format!("--test-package={name}")]);
    }

    shell.run(&cmd.args(files.iter().map(|file| format!("--file={file}"))))
}

/// Runs the simulator, which is an example program of its crate.
///
/// It is optimized, which takes minutes to build and pays off only over many seeds.
pub(crate) fn sim(shell: &Shell, flag: &str, value: &str) -> Result<()> {
    let cargo = Cmd::new("cargo run -q --profile mutants -p driver-sim --example sim --");
    shell.run(&cargo.args([flag, value]))
}

/// Runs the end-to-end tests that match `filter`, which read a repeat count from `variable`.
pub(crate) fn repeat(shell: &Shell, filter: &str, variable: &str, count: u32) -> Result<()> {
    shell.run(&Cmd::new(&format!("cargo {} -p tui {filter}", runner(shell))).env(variable, count))
}

/// Compares an edit of every key with a fresh run, on the static build that `ci` has tested.
pub(crate) fn edits(shell: &Shell) -> Result<()> {
    let tests = cargo(shell, "test", Linking::Static, None)?;
    shell.run(&tests.args(["--test", "it", "cli::edits::compare::"]).env("LEVELHEAD_EDITS", "all"))
}

/// Plays some seeds twice, on the static build that `ci` has tested.
pub(crate) fn determinism(shell: &Shell) -> Result<()> {
    let tests = cargo(shell, "nextest run --ignore-default-filter", Linking::Static, None)?;
    shell.run(&tests.args(["-E", "package(driver-sim) and test(same_seed_gives_the_same_trace)"]))
}

/// Runs the fault sweep of the etcd store, and shows its counts.
pub(crate) fn failovers(shell: &Shell, faults: u32, seed: Option<u64>) -> Result<()> {
    let seed = seed.unwrap_or(SystemTime::UNIX_EPOCH.elapsed()?.as_secs());
    let test = Cmd::new("cargo test -p tui --test it etcd::sweep -- --nocapture")
        .args(["--test-threads=1"]);
    shell.run(&test.env("LEVELHEAD_FAULTS", faults).env("LEVELHEAD_FAULT_SEED", seed))
}

/// Runs the drills in which a site loses its servers.
pub(crate) fn drill(shell: &Shell) -> Result<()> {
    shell.run(&Cmd::new("xtask/tools.sh install"))?;
    shell.run(&Cmd::new("cargo test -p tui --test it driver_host::drill:: -- --nocapture"))
}

/// Runs the tests of the Kubernetes provider, including the slow ones that nextest leaves out.
pub(crate) fn kubernetes(shell: &Shell) -> Result<()> {
    shell.run(&Cmd::new("xtask/kubernetes/cluster.sh install"))?;

    // The driver's Pod needs a static binary.
    let tests = cargo(shell, "test", Linking::Static, None)?;
    shell.run(&tests.args(["--test", "it", "kubernetes::"]))
}

/// Boots a system with systemd in a container or a virtual machine, and runs the checks of units in it.
pub(crate) fn systemd(shell: &Shell, is_vm: bool, binary: Option<PathBuf>) -> Result<()> {
    shell.require("mmdebstrap")?;
    let binary = if let Some(binary) = binary {
        shell.levelhead(Some(&binary), "dev")?
    } else {
        let host = shell.host()?;
        let build = Cmd::new("cargo build -p tui --target-dir target --target").args([&host]);
        shell.run(&build.env("RUSTFLAGS", STATIC_FLAGS))?;
        PathBuf::from(format!("target/{host}/debug/levelhead"))
    };
    let mode = if is_vm { "vm" } else { "container" };
    shell.run(&Cmd::new("xtask/systemd/run.sh").args([binary.display()]).args([mode]))
}

pub(crate) fn power_cuts(
    shell: &Shell,
    cuts: u32,
    seed: u32,
    binary: Option<&std::path::Path>,
) -> Result<()> {
    shell.require("qemu-system-x86_64")?;
    let binary = shell.levelhead(binary, "dev")?;
    shell.run(&Cmd::new("xtask/power/cuts.sh").args([binary.display()]).args([cuts, seed]))
}

/// Runs the official client against the mock of Vast.ai, in a namespace that reaches nothing else.
pub(crate) fn vast_cli(shell: &Shell) -> Result<()> {
    let is_installed = shell.succeeds(&Cmd::new("sh -c").args(["command -v vastai"]));
    anyhow::ensure!(is_installed, "vastai is not on PATH; install it with `pip install vastai`");
    shell.run(&Cmd::new("unshare --net python3 -B tui/tests/it/vast/official_cli.py"))
}

/// Runs the tests of real trainers, and those of training with `torchrun` in place of their stand-in.
pub(crate) fn torch(shell: &Shell) -> Result<()> {
    let find = Cmd::new("sh -c").args(["command -v torchrun"]);
    anyhow::ensure!(
        shell.succeeds(&find),
        "torchrun is not on PATH; install it with `pip install torch transformers accelerate lightning`"
    );
    let tests = Cmd::new("cargo test -p tui --test it -- --test-threads=1")
        .args(["vast::training::job", "vast::trainers::"]);
    shell.run(&tests.env("LEVELHEAD_TORCHRUN", shell.read(&find)?.trim()))
}
