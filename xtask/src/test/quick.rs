//! `cargo xtask test --quick`: runs the tests that need no root, no outside program and little time.
//!
//! A test is quick unless this file says otherwise, so the tests of a new crate are included. The
//! suites in [`HEAVY`] are the reverse: a new module there is left out.

use anyhow::{Context, Result, ensure};
use cargo_metadata::{Message, MetadataCommand};

use super::{
    seed,
    suite::{Linking, cargo, runner},
};
use crate::shell::{Cmd, Shell};

/// A test binary in which most tests are slow, or need root or an outside program.
struct Heavy {
    /// `PACKAGE::TARGET`, as nextest names it.
    id: &'static str,
    /// The modules of its quick tests.
    quick: &'static [&'static str],
}

const HEAVY: &[Heavy] = &[
    Heavy { id: "driver::models", quick: &[] },
    Heavy { id: "driver-sim::sim", quick: &["text::", "stories::"] },
    Heavy { id: "executor-docker::it", quick: &["options::"] },
    Heavy {
        id: "tui::it",
        quick: &[
            "cli::commands::dry_run::",
            "cli::commands::lifecycle::",
            "cli::commands::start_stop::",
        ],
    },
];

/// Parts of the names of the tests that are left out, in any crate.
const LEFT_OUT: &[&str] = &[
    // These run the program that they name.
    "etcd",
    "_git_",
    "openssl",
    "python",
    // These need curl.
    "install_script::",
    // These try every case of something.
    "any_fault_in_the_",
    "deep_nesting_and_thousands_of_errors",
    "model_agrees_on_every_combination",
    "reach_every_rule",
    "store::size::",
];

/// More of them on other systems than Linux. These use `setsid`, or read `/proc` themselves.
const NEED_LINUX: &[&str] = &[
    "exit_of_an_adopted_node",
    "its_record_names_another_process",
    "node_starts_with_clean_environment",
    "reused_pid_is_not_mistaken",
    "trees::leaks::",
    "trees::ports::",
    "trees::shim::",
    "trees::terminal::",
];

/// The cases of each property test.
const CASES: u32 = 8;
/// As in `.config/nextest.toml`: many tests wait more than they compute.
const THREADS: &str = "--test-threads=10";

pub(crate) fn run(shell: &Shell, linking: Linking) -> Result<()> {
    let runner = runner(shell);
    if runner == "test" {
        return run_each_binary(shell, linking);
    }
    let tests = cargo(shell, runner, linking, None)?.args(["--no-fail-fast", "-E", &filterset()]);
    shell.run(&with_cases(shell, tests)?)
}

fn with_cases(shell: &Shell, cmd: Cmd) -> Result<Cmd> {
    seed::seeded(shell, cmd.env("PROPTEST_CASES", CASES))
}

fn left_out() -> Vec<&'static str> {
    if cfg!(target_os = "linux") { LEFT_OUT.to_vec() } else { [LEFT_OUT, NEED_LINUX].concat() }
}

/// The selection, for nextest.
fn filterset() -> String {
    let any_of = |parts: &[&str]| {
        let mut terms = vec!["none()".to_owned()];
        terms.extend(parts.iter().map(|part| format!("test({part})")));
        terms.join(" | ")
    };
    let mut terms = vec![format!("not ({})", any_of(&left_out()))];
    for Heavy { id, quick } in HEAVY {
        terms.push(format!("(not binary_id({id}) | {})", any_of(quick)));
    }
    terms.join(" & ")
}

/// The selection, as arguments of the test binary `id`. `None` if it has no quick test.
fn filters(id: &str) -> Option<Vec<&'static str>> {
    let mut filters = match HEAVY.iter().find(|heavy| heavy.id == id) {
        Some(Heavy { quick: [], .. }) => return None,
        Some(heavy) => heavy.quick.to_vec(),
        None => Vec::new(),
    };
    filters.extend(left_out().into_iter().flat_map(|part| ["--skip", part]));
    Some(filters)
}

/// `cargo test` passes the same filters to all binaries, and with `-p` it would build the
/// dependencies again with other features. So this builds once, and runs the binaries itself.
fn run_each_binary(shell: &Shell, linking: Linking) -> Result<()> {
    let metadata = MetadataCommand::new().current_dir(shell.root()).no_deps().exec()?;
    let build = "test --no-run --message-format=json-render-diagnostics";
    let messages = shell.read(&cargo(shell, build, linking, None)?)?;
    let env = with_cases(shell, Cmd::new(""))?;
    let mut failed = Vec::new();
    for message in Message::parse_stream(messages.as_bytes()) {
        let Message::CompilerArtifact(artifact) = message? else { continue };
        let Some(binary) = artifact.executable else { continue };
        if !artifact.profile.test {
            continue;
        }
        let package = &metadata[&artifact.package_id].name;
        let id = format!("{package}::{}", artifact.target.name);
        let Some(filters) = filters(&id) else { continue };
        let folder = artifact.manifest_path.parent().context("a manifest has no folder")?;
        let tests = env.clone().args([binary.as_str(), "--quiet", THREADS]).args(filters);
        // Tests may read these, because cargo and nextest set them.
        let tests = tests.env("CARGO_MANIFEST_DIR", folder).env("CARGO_PKG_NAME", package);
        if let Err(error) = Shell::at(folder.as_std_path()).run(&tests) {
            Shell::log(&format!("error: {error:#}"))?;
            failed.push(id);
        }
    }
    ensure!(failed.is_empty(), "tests failed in {}", failed.join(", "));
    Ok(())
}

#[cfg(test)]
mod tests {
    use cargo_metadata::MetadataCommand;

    use super::{HEAVY, filters};

    #[test]
    fn new_crate_is_included_and_a_heavy_suite_only_by_name() {
        assert_eq!(filters("driver-new::it").unwrap()[..2], ["--skip", "etcd"]);
        assert_eq!(filters("executor-docker::it").unwrap()[..2], ["options::", "--skip"]);
        assert_eq!(filters("driver::models"), None);
    }

    #[test]
    fn heavy_suites_and_their_quick_modules_exist() {
        let packages = MetadataCommand::new().no_deps().exec().unwrap().packages;
        for heavy in HEAVY {
            let (name, suite) = heavy.id.split_once("::").unwrap();
            let package = packages.iter().find(|package| *package.name == name).expect(heavy.id);
            let target =
                package.targets.iter().find(|target| target.is_test() && target.name == suite);
            let folder = target.expect(heavy.id).src_path.parent().unwrap();
            for module in heavy.quick {
                let path = folder.join(module.trim_end_matches(':').replace("::", "/"));
                assert!(path.is_dir() || path.with_extension("rs").is_file(), "{path}");
            }
        }
    }
}
