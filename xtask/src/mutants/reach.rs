//! Which tests come by the place of which mutant: no other test can notice it, so no other is run for it.

use std::{
    collections::BTreeSet,
    path::Path,
    process::{Command, Output, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};

use super::{
    splice::Id,
    tree::{Built, VARIABLE},
};

/// How many cases a property tries: a mutant is mostly noticed by the first few.
const CASES: &str = "16";
/// From where properties take their cases, so that a run says the same each time.
const SEED: &str = "7";

/// One test, as it ran without any mutant.
pub(crate) struct Test<'a> {
    pub(crate) binary: &'a Path,
    pub(crate) name: String,
    pub(crate) took: Duration,
    pub(crate) reaches: BTreeSet<Id>,
}

/// Runs every test by itself; the quickest comes first.
pub(crate) fn survey(built: &Built) -> Result<Vec<Test<'_>>> {
    let mut tests = Vec::new();
    for binary in &built.binaries {
        let listed = unchanged(built, binary, "--list")?.stdout;
        for name in names(&String::from_utf8(listed)?) {
            let began = Instant::now();
            let told = String::from_utf8(unchanged(built, binary, name)?.stderr)?;
            let reaches = told.lines().filter_map(|line| line.parse().ok()).collect();
            tests.push(Test { binary, name: name.to_owned(), took: began.elapsed(), reaches });
        }
    }
    tests.sort_by_key(|test| test.took);
    Ok(tests)
}

/// Runs those tests of `binary` whose names are added, with the mutant `id`; 0 is none.
pub(crate) fn command(built: &Built, binary: &Path, id: Id) -> Command {
    let mut command = Command::new(binary);
    command.args(["--test-threads", "1", "--exact"]).current_dir(&built.folder);
    command.env(VARIABLE, id.to_string()).env("PROPTEST_CASES", CASES);
    command.env(crate::seed::VARIABLE, SEED).env("PROPTEST_MAX_SHRINK_ITERS", "0");
    command.env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "true").env("RUST_BACKTRACE", "0");
    command.stdin(Stdio::null());
    command
}

fn unchanged(built: &Built, binary: &Path, word: &str) -> Result<Output> {
    let output = command(built, binary, 0).arg(word).output();
    let output = output.with_context(|| format!("could not start {}", binary.display()))?;
    if !output.status.success() {
        bail!("{word} fails without any mutant:\n{}", String::from_utf8_lossy(&output.stdout));
    }
    Ok(output)
}

fn names(listed: &str) -> impl Iterator<Item = &str> {
    listed.lines().filter_map(|line| line.strip_suffix(": test"))
}

#[cfg(test)]
mod tests {
    use super::names;

    #[test]
    fn the_count_below_a_list_is_no_test() {
        let listed = "laws::one: test\nlaws::two: test\n\n2 tests, 0 benchmarks\n";
        assert_eq!(names(listed).collect::<Vec<_>>(), ["laws::one", "laws::two"]);
    }
}
