//! `cargo xtask posix`: runs tests with the portable back end.
//!
//! The build of the tests has both back ends, and a variable chooses. SSH hosts do not get it, so they
//! keep the Linux one, as they do for a Mac.

use anyhow::Result;

use super::suite::{Linking, cargo};
use crate::shell::Shell;

/// The crates that use the back end most, the conformance suite among their tests, and the kill sweep.
/// On Linux, this back end cannot exchange two directories.
const SHORT: &str = "package(/-os$/) | package(executor-process) | package(/^executor-(source|results)$/) \
    | package(/^executor-(agent-api|logs|output|plugin|secret|util)$/) \
    | (package(executor-volume) - test(/^swap::.*exchange/)) \
    | package(tui-session) | (package(tui) & test(/^cli::.*sweep/))";
const TUTORIALS: &str = "test(/^ssh::laptop::|^ssh::site::guide::|^vast::guide::/)";

/// The part that `ci --full` runs.
pub(crate) fn run_short(shell: &Shell) -> Result<()> {
    run_matching(shell, SHORT)
}

pub(crate) fn run(shell: &Shell) -> Result<()> {
    run_matching(shell, &format!("{SHORT} | {TUTORIALS}"))
}

fn run_matching(shell: &Shell, filterset: &str) -> Result<()> {
    shell.require_cargo("nextest")?;
    let tests = cargo(shell, "nextest run --no-fail-fast", Linking::Static, None)?;
    shell.run(&tests.args(["-E", filterset]).env("LEVELHEAD_POSIX", 1))
}
