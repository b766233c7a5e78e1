//! `cargo xtask test`: runs all tests, with nextest if it is installed.

use std::fs;

use anyhow::Result;
use cargo_metadata::MetadataCommand;

use super::{seed, skipped, times};
use crate::{
    cross::STATIC_FLAGS,
    shell::{Cmd, Shell},
};

/// Parts of the names of the tests that run a program from `xtask/tools.sh`.
const NEED_TOOLS: [&str; 8] = [
    "etcd",
    "containers::supply",
    "monitoring::alerts",
    "monitoring::export",
    "bundle::metrics",
    "ssh::clouds",
    "cli::schemas",
    "current_engine",
];

/// The tests start the binary tens of thousands of times. At a random address, each start of an
/// unoptimized build first applies 600,000 relocations.
const FIXED_ADDRESS: &str = "-C relocation-model=static";

const ARCHIVE: &str = "target/tests.tar.zst";

/// The result of a test that passes only on a retry.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Retried {
    Passes,
    Fails,
}

/// How the binaries under test are linked.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Linking {
    Dynamic,
    Static,
}

/// Builds the tests without running them.
pub(crate) fn build(shell: &Shell, linking: Linking) -> Result<()> {
    shell.run(&cargo(shell, "test --no-run", linking, None)?)
}

/// Runs the tests, then lists those that skipped themselves. If the first of `args` names a crate,
/// only its tests are built and run. The others go to the test runner.
pub(crate) fn run(shell: &Shell, linking: Linking, args: &[String]) -> Result<()> {
    let packages = packages(shell)?;
    let package = args.first().and_then(|word| package_named(&packages, word));
    let args = &args[usize::from(package.is_some())..];
    let runner = runner(shell);
    // Unlike `cargo test`, nextest does not run doctests.
    if runner != "test" && args.is_empty() && package.is_none_or(|name| name != "xtask") {
        run_doctests(shell, linking, package)?;
    }
    let mut tests = cargo(shell, runner, linking, package)?.args(["--no-fail-fast"]).args(args);
    if package.is_some() && runner != "test" {
        tests = tests.args(["--no-tests=warn"]);
    }
    run_and_list_skipped(shell, tests, args.is_empty() && lacks_tools(shell))
}

pub(crate) fn run_doctests(shell: &Shell, linking: Linking, package: Option<&str>) -> Result<()> {
    shell.run(&cargo(shell, "test --doc", linking, package)?)
}

/// Runs the static tests, and prints where the time went.
pub(crate) fn run_timed(shell: &Shell, retried: Retried) -> Result<()> {
    let tests = cargo(shell, "nextest run", Linking::Static, None)?;
    match retried {
        Retried::Passes => time(shell, tests),
        Retried::Fails => time(shell, tests.args(["--flaky-result", "fail"])),
    }
}

/// Builds the static tests into one file, which other machines run from a clone at the same path.
pub(crate) fn archive(shell: &Shell) -> Result<()> {
    shell.require_cargo("nextest")?;
    shell.run(
        &cargo(shell, "nextest archive", Linking::Static, None)?.args(["--archive-file", ARCHIVE]),
    )
}

/// Runs one of `count` shares of the tests in the archive, and prints where the time went.
pub(crate) fn run_partition(shell: &Shell, number: u32, count: u32) -> Result<()> {
    // Cargo would make this folder, and the tests have its path compiled in.
    fs::create_dir_all(shell.root().join("target").join(shell.host()?).join("tmp"))?;

    let tests = Cmd::new("cargo nextest run --extract-to . --extract-overwrite --archive-file");
    time(shell, tests.args([ARCHIVE, "--partition", &format!("slice:{number}/{count}")]))
}

fn time(shell: &Shell, mut tests: Cmd) -> Result<()> {
    shell.require_cargo("nextest")?;
    let profile = std::env::var("NEXTEST_PROFILE").unwrap_or_else(|_| "default".to_owned());
    let report = shell.root().join("target/nextest").join(profile).join("junit.xml");
    if report.exists() {
        fs::remove_file(&report)?;
    }

    if let Ok(dir) = std::env::var("TEST_TMPDIR") {
        tests = tests.env("TMPDIR", dir);
    }
    let result = run_and_list_skipped(shell, tests.args(["--no-fail-fast"]), lacks_tools(shell));
    match fs::read_to_string(&report) {
        Ok(junit) => Shell::log(&times::summary(&junit))?,
        Err(error) => Shell::log(&format!("No test times in {}: {error}", report.display()))?,
    }
    result
}

fn lacks_tools(shell: &Shell) -> bool {
    // The script installs the current Docker last.
    std::env::var_os("CI").is_none()
        && !shell.succeeds(&Cmd::new("xtask/tools.sh path docker-current"))
}

fn run_and_list_skipped(shell: &Shell, mut tests: Cmd, lacks_tools: bool) -> Result<()> {
    let log = tempfile::NamedTempFile::new()?;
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
pub(super) fn cargo(
    shell: &Shell,
    subcommand: &str,
    linking: Linking,
    package: Option<&str>,
) -> Result<Cmd> {
    let scope = package.map_or_else(|| "--workspace".to_owned(), |name| format!("-p {name}"));
    let cmd = Cmd::new(&format!("cargo {subcommand} {scope} --all-features"));
    Ok(match linking {
        Linking::Dynamic => cmd,
        Linking::Static => {
            let flags = format!("{STATIC_FLAGS} {FIXED_ADDRESS}");
            // A doctest links the same libraries, and rustdoc does not read `RUSTFLAGS`.
            cmd.args(["--target", &shell.host()?])
                .env("RUSTFLAGS", &flags)
                .env("RUSTDOCFLAGS", &flags)
        }
    })
}

pub(super) fn packages(shell: &Shell) -> Result<Vec<String>> {
    let metadata = MetadataCommand::new().current_dir(shell.root()).no_deps().exec()?;
    Ok(metadata.packages.iter().map(|package| package.name.to_string()).collect())
}

/// The package that `word` names, by its name or by its folder.
fn package_named<'a>(packages: &'a [String], word: &str) -> Option<&'a str> {
    let name = word.trim_start_matches("./").trim_end_matches('/').replace('/', "-");
    let name = name.replace("reconciler-core-", "reconciler-");
    packages.iter().map(String::as_str).find(|package| *package == name)
}

#[cfg(test)]
mod tests {
    use super::package_named;

    #[test]
    fn crate_is_named_by_its_package_or_its_folder() {
        let packages = ["driver".to_owned(), "driver-import".to_owned()];
        for word in ["driver-import", "driver/import", "./driver/import/"] {
            assert_eq!(package_named(&packages, word), Some("driver-import"), "{word}");
        }
        assert_eq!(package_named(&packages, "import"), None);
        let nested = ["reconciler-state".to_owned()];
        assert_eq!(package_named(&nested, "reconciler-core/state"), Some("reconciler-state"));
    }
}
