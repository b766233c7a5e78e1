//! `cargo xtask test`: runs all tests, with nextest if it is installed.

use std::fs;

use anyhow::Result;

use super::{seed, skipped};
use crate::{
    dist::STATIC_FLAGS,
    shell::{Cmd, Shell},
};

/// Parts of the names of the tests that run a program from `xtask/tools.sh`.
const NEED_TOOLS: [&str; 5] =
    ["etcd", "containers::supply", "monitoring::alerts", "monitoring::export", "bundle::metrics"];

/// How the binaries under test are linked.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Linking {
    Dynamic,
    Static,
}

/// Builds the tests without running them.
pub(crate) fn build(shell: &Shell, linking: Linking) -> Result<()> {
    shell.run(&cargo(shell, "test --no-run", linking)?)
}

/// Runs the tests, then lists those that skipped themselves. `args` go to the test runner.
pub(crate) fn run(shell: &Shell, linking: Linking, args: &[String]) -> Result<()> {
    let log = tempfile::NamedTempFile::new()?;
    let runner = runner(shell);
    // Unlike `cargo test`, nextest does not run doctests.
    if runner != "test" && args.is_empty() {
        shell.run(&cargo(shell, "test --doc", linking)?)?;
    }
    let mut tests = cargo(shell, runner, linking)?.args(["--no-fail-fast"]).args(args);
    // The script installs Python last.
    let lacks_tools = args.is_empty()
        && std::env::var_os("CI").is_none()
        && !shell.succeeds(&Cmd::new("xtask/tools.sh path python"));
    if lacks_tools {
        tests = tests.args(["--"]).args(NEED_TOOLS.map(|name| ["--skip", name]).concat());
    }
    let tests = seed::seeded(shell, tests)?.env(skipped::LOG_VARIABLE, log.path().display());
    let result = shell.run(&tests);
    Shell::log(&skipped::summary(&fs::read_to_string(log.path())?))?;
    if lacks_tools {
        let names = NEED_TOOLS.join(", ");
        Shell::log(&format!("Left out until you run `xtask/tools.sh install`: {names}"))?;
    }
    result
}

/// The cargo subcommand that runs tests on this machine.
pub(super) fn runner(shell: &Shell) -> &'static str {
    if shell.succeeds(&Cmd::new("cargo nextest --version")) { "nextest run" } else { "test" }
}

/// `--all-features` brings in the simulator and its tests.
fn cargo(shell: &Shell, subcommand: &str, linking: Linking) -> Result<Cmd> {
    let cmd = Cmd::new(&format!("cargo {subcommand} --workspace --all-features"));
    Ok(match linking {
        Linking::Dynamic => cmd,
        Linking::Static => cmd.args(["--target", &shell.host()?]).env("RUSTFLAGS", STATIC_FLAGS),
    })
}
