//! `cargo xtask ci`: runs the checks, and stops at the first failure.

use std::{
    fs,
    path::{Path, PathBuf},
    str::FromStr,
    thread,
    time::Instant,
};

use anyhow::{Context as _, Result, ensure};
use cargo_metadata::MetadataCommand;

use crate::{
    deps, mac,
    shell::{Cmd, Shell},
    test::{self, Linking, Retried},
    tidy, walk,
};

type Step = fn(&Shell) -> Result<()>;

/// The share of the checks that one of several machines runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// All that needs no binary.
    Lint,
    /// Writes the archive of the tests, and runs the checks that are not in it.
    Build,
    /// One partition of that archive.
    Tests { number: u32, of: u32 },
}

impl FromStr for Part {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        match text {
            "lint" => return Ok(Self::Lint),
            "build" => return Ok(Self::Build),
            _ => {}
        }

        let (number, of) = text.split_once('/').context("use lint, build, or K/N such as 1/4")?;
        let (number, of) = (number.parse()?, of.parse()?);
        ensure!((1..=of).contains(&number), "the partition must be from 1 to {of}");
        Ok(Self::Tests { number, of })
    }
}

const QUICK_LINTS: [(&str, Step); 4] = [
    ("tidy", tidy::run),
    ("deps", deps::run),
    ("format", |shell| shell.run(&Cmd::new("cargo fmt --all --check"))),
    ("core without std", core_without_std),
];

/// The steps that `--full` adds.
const FULL: [(&str, Step); 5] = [
    ("docs", |shell| {
        // Naming an example turns on the features that dev-dependencies ask for. The libraries that
        // clippy has checked are then reused instead of being checked again.
        let targets = ["--lib", "--bins", "--example", "converge"];
        let doc = Cmd::new("cargo doc --workspace --all-features --no-deps").args(targets);
        shell.run(&doc.env("RUSTDOCFLAGS", "-D warnings"))
    }),
    ("determinism", test::long::determinism),
    ("an edit of every key", test::long::edits),
    ("portable back end", test::posix::run_short),
    ("all fixed seeds", all_fixed_seeds),
];

pub(crate) fn run(shell: &Shell, is_full: bool, part: Option<Part>) -> Result<()> {
    let mut steps = Steps { shell, report: vec!["  wall     CPU".to_owned()] };
    let stopwatch = Stopwatch::start();

    let result = match part {
        None => run_all(&mut steps, is_full),
        Some(part) => run_part(&mut steps, part),
    };

    steps.report.push(stopwatch.line("total"));
    Shell::log(&steps.report.join("\n"))?;
    result
}

fn run_all(steps: &mut Steps<'_>, is_full: bool) -> Result<()> {
    let shell = steps.shell;
    let retried = if is_full { Retried::Fails } else { Retried::Passes };
    steps.run_each(&QUICK_LINTS)?;

    steps.run("build tests", |shell| test::build(shell, Linking::Static))?;
    steps.run("walks, clippy and doctests", |shell| {
        beside_walks(shell, || clippy(shell).and_then(|()| doctests(shell)))
    })?;

    // The check for macOS has a build folder of its own, so it can use the time in which the tests wait.
    thread::scope(|scope| {
        let macos = scope.spawn(|| mac::check(shell));
        let tested = steps.run("tests", |shell| test::run_timed(shell, retried));
        let checked = steps.run("the rest of macOS", |_| join(macos));
        tested.and(checked)
    })?;

    if is_full { steps.run_each(&FULL) } else { Ok(()) }
}

fn run_part(steps: &mut Steps<'_>, part: Part) -> Result<()> {
    match part {
        Part::Lint => {
            steps.run_each(&QUICK_LINTS)?;
            steps.run("clippy", clippy)?;
            steps.run("macOS", mac::check)
        }
        Part::Build => {
            steps.run("build tests", test::archive)?;
            steps.run("walks and doctests", |shell| beside_walks(shell, || doctests(shell)))
        }
        Part::Tests { number, of } => {
            steps.run("tests", |shell| test::run_partition(shell, number, of))
        }
    }
}

/// Runs steps, and keeps a line with the times of each.
struct Steps<'a> {
    shell: &'a Shell,
    report: Vec<String>,
}

impl Steps<'_> {
    fn run(&mut self, name: &str, step: impl FnOnce(&Shell) -> Result<()>) -> Result<()> {
        Shell::log(&format!("# {name}"))?;

        let stopwatch = Stopwatch::start();
        let result = step(self.shell);
        self.report.push(stopwatch.line(name));
        result
    }

    fn run_each(&mut self, steps: &[(&str, Step)]) -> Result<()> {
        steps.iter().try_for_each(|(name, step)| self.run(name, step))
    }
}

struct Stopwatch {
    started: Instant,
    busy: Option<u64>,
}

impl Stopwatch {
    fn start() -> Self {
        Self { started: Instant::now(), busy: busy_seconds() }
    }

    fn line(&self, name: &str) -> String {
        let wall = self.started.elapsed().as_secs();
        match (self.busy, busy_seconds()) {
            (Some(before), Some(now)) => format!("{wall:>4} s {:>5} s  {name}", now - before),
            _ => format!("{wall:>4} s {:>7}  {name}", "?"),
        }
    }
}

/// The CPU time of the whole machine. That of our children would leave out the engine and every daemon.
fn busy_seconds() -> Option<u64> {
    busy_ticks(&fs::read_to_string("/proc/stat").ok()?).map(|ticks| ticks / 100)
}

fn busy_ticks(stat: &str) -> Option<u64> {
    let fields = stat.split_whitespace().skip(1).map_while(|field| field.parse().ok());
    let ticks: Vec<u64> = fields.collect();
    let [user, nice, system, _idle, _disk, irq, softirq, ..] = ticks[..] else {
        return None;
    };
    Some(user + nice + system + irq + softirq)
}

fn clippy(shell: &Shell) -> Result<()> {
    shell.run(&Cmd::new("cargo clippy --workspace --all-targets --all-features -- -D warnings"))
}

fn doctests(shell: &Shell) -> Result<()> {
    test::run_doctests(shell, Linking::Static, None)
}

/// The walks mostly wait, so they leave the cores to `computation`.
fn beside_walks(shell: &Shell, computation: impl FnOnce() -> Result<()>) -> Result<()> {
    thread::scope(|scope| {
        let walks = scope.spawn(|| walk_on_tested_binary(shell));
        computation().and(join(walks))
    })
}

fn join(thread: thread::ScopedJoinHandle<'_, Result<()>>) -> Result<()> {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn walk_on_tested_binary(shell: &Shell) -> Result<()> {
    walk::run_fixed(shell, &built_with_tests(shell, "levelhead")?)
}

/// For so few seeds, an optimized simulator would take longer to build than it saves.
fn all_fixed_seeds(shell: &Shell) -> Result<()> {
    let simulator = built_with_tests(shell, "examples/sim")?;
    shell.run(&Cmd::new("").args([simulator.display()]).args(["--fixed", "256"]))
}

/// The path of a static program that was built with the tests.
fn built_with_tests(shell: &Shell, program: &str) -> Result<PathBuf> {
    let metadata = MetadataCommand::new().current_dir(shell.root()).no_deps().exec()?;
    Ok(metadata.target_directory.join(shell.host()?).join("debug").join(program).into())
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

#[cfg(test)]
mod tests {
    use super::{Part, busy_ticks};

    #[test]
    fn part_is_a_name_or_a_partition() {
        assert_eq!("lint".parse::<Part>().unwrap(), Part::Lint);
        assert_eq!("4/4".parse::<Part>().unwrap(), Part::Tests { number: 4, of: 4 });

        for wrong in ["tests", "0/4", "5/4", "1/"] {
            assert!(wrong.parse::<Part>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn idle_time_is_not_busy() {
        assert_eq!(busy_ticks("cpu  1 2 4 1000 500 8 16 0 0 0\ncpu0 9 9"), Some(31));
        assert_eq!(busy_ticks(""), None);
    }
}
