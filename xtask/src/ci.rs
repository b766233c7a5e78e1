//! `cargo xtask ci`: runs the checks, cheapest first, and stops at the first failure.

use std::{
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::Result;
use cargo_metadata::MetadataCommand;

use crate::{
    deps, mac,
    shell::{Cmd, Shell},
    test::{self, Linking},
    tidy, walk,
};

type Step = fn(&Shell) -> Result<()>;

type Times = Vec<(&'static str, Duration)>;

const LINTS: [(&str, Step); 5] = [
    ("tidy", tidy::run),
    ("deps", deps::run),
    ("format", |shell| shell.run(&Cmd::new("cargo fmt --all --check"))),
    ("clippy", |shell| {
        shell.run(&Cmd::new("cargo clippy --workspace --all-targets --all-features -- -D warnings"))
    }),
    ("core without std", core_without_std),
];

const TESTS: [(&str, Step); 3] = [
    ("build tests", |shell| test::build(shell, Linking::Static)),
    ("walks, doctests and simulator", walk_and_simulate),
    ("other tests", |shell| test::run_timed(shell, &format!("not {SIMULATOR}"))),
];

/// The steps that `--full` adds.
const FULL: [(&str, Step); 4] = [
    ("docs", |shell| {
        // Naming an example turns on the features that dev-dependencies ask for. The libraries that
        // clippy has checked are then reused instead of being checked again.
        let targets = ["--lib", "--bins", "--example", "converge"];
        let doc = Cmd::new("cargo doc --workspace --all-features --no-deps").args(targets);
        shell.run(&doc.env("RUSTDOCFLAGS", "-D warnings"))
    }),
    ("an edit of every key", test::long::edits),
    ("portable back end", test::posix::run_short),
    ("all fixed seeds", |shell| test::long::sim(shell, "--fixed", "256")),
];

const SIMULATOR: &str = "package(driver-sim)";

pub(crate) fn run(shell: &Shell, is_full: bool) -> Result<()> {
    let mut times = Vec::new();
    let begun = Instant::now();
    let further: &[_] = if is_full { &FULL } else { &[] };
    let result = run_steps(shell, &LINTS, &mut times)
        .and_then(|()| test_and_check_macos(shell, &mut times))
        .and_then(|()| run_steps(shell, further, &mut times));
    times.push(("total", begun.elapsed()));
    for (name, time) in times {
        Shell::log(&format!("{:>6} s  {name}", time.as_secs()))?;
    }
    result
}

fn run_steps(shell: &Shell, steps: &[(&'static str, Step)], times: &mut Times) -> Result<()> {
    steps.iter().try_for_each(|(name, step)| {
        Shell::log(&format!("# {name}"))?;
        let started = Instant::now();
        let result = step(shell);
        times.push((*name, started.elapsed()));
        result
    })
}

/// The check for macOS has a build folder of its own, so it can use the time in which the tests wait.
fn test_and_check_macos(shell: &Shell, times: &mut Times) -> Result<()> {
    thread::scope(|scope| {
        let macos = scope.spawn(|| mac::check(shell));
        let tested = run_steps(shell, &TESTS, times);
        Shell::log("# the rest of macOS")?;
        let started = Instant::now();
        let checked = macos.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        times.push(("the rest of macOS", started.elapsed()));
        tested.and(checked)
    })
}

/// The walks mostly wait, and the doctests and the simulator only compute.
fn walk_and_simulate(shell: &Shell) -> Result<()> {
    thread::scope(|scope| {
        let walks = scope.spawn(|| walk_on_tested_binary(shell));
        let tested = test::run_doctests(shell, Linking::Static, None)
            .and_then(|()| test::run_timed(shell, SIMULATOR));
        let walked = walks.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        tested.and(walked)
    })
}

/// Uses the static binary that was built with the tests.
fn walk_on_tested_binary(shell: &Shell) -> Result<()> {
    let metadata = MetadataCommand::new().current_dir(shell.root()).no_deps().exec()?;
    let binary = metadata.target_directory.join(shell.host()?).join("debug/levelhead");
    walk::run_fixed(shell, binary.as_std_path())
}

/// Checks the core alone, with no features. Where a target without an operating system is
/// installed, that also proves that no dependency brings in `std`.
fn core_without_std(shell: &Shell) -> Result<()> {
    const BARE: &str = "x86_64-unknown-none";
    let check = Cmd::new("cargo check -p reconciler-core");
    let sysroot = shell.read(&Cmd::new("rustc --print sysroot"))?;
    let is_installed = Path::new(sysroot.trim()).join("lib/rustlib").join(BARE).exists();
    shell.run(&if is_installed { check.args(["--target", BARE]) } else { check })
}
