//! Runs the tests that reach a mutant with that mutant chosen, until the first of them fails.
//!
//! Limits count what a test uses, not how long it takes: what else the machine does changes no answer.

use std::{
    collections::BTreeMap,
    fmt,
    io::{BufRead, BufReader},
    os::unix::process::ExitStatusExt,
    process::{Child, Command, Stdio},
    sync::Mutex,
    thread,
    time::Duration,
};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Resource, Rlimit, Signal, prlimit};

use super::{
    reach::{self, Test},
    splice::Id,
    tree::Built,
};

/// The most memory of a test binary; a mutant may collect without end.
const BYTES: u64 = 4 << 30;
/// How many times as long as without a mutant tests may compute.
const PATIENCE: u32 = 10;
/// And for how many seconds more.
const SECONDS: u64 = 2;
/// How many tests one process runs, in an order of its own: the slow ones are to wait for the quick ones.
const BATCH: usize = 16;

/// What came of a mutant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// This test failed, or the tests ended without an answer.
    Caught(String),
    /// The tests came to no end within their limits.
    TimedOut,
    Missed,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Caught(by) => write!(f, "caught by {by}"),
            Self::TimedOut => f.write_str("timed out"),
            Self::Missed => f.write_str("missed"),
        }
    }
}

/// Tries `ids`, as many at once as there are processors, and gives each outcome to `tell` as it comes.
pub(crate) fn all(
    built: &Built,
    ids: &[Id],
    tell: impl Fn(Id, &Outcome) -> Result<()> + Sync,
) -> Result<BTreeMap<Id, Outcome>> {
    let tests = reach::survey(built)?;
    let left = Mutex::new(ids.iter().copied());
    let next = || left.lock().ok()?.next();
    let work = || -> Result<Vec<(Id, Outcome)>> {
        let mut done = Vec::new();
        while let Some(id) = next() {
            let outcome = one(built, &tests, id)?;
            tell(id, &outcome)?;
            done.push((id, outcome));
        }
        Ok(done)
    };
    let at_once = thread::available_parallelism().map_or(1, usize::from);
    let mut outcomes = BTreeMap::new();
    let done: Vec<_> = thread::scope(|scope| {
        let workers: Vec<_> = (0..at_once).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(thread::ScopedJoinHandle::join).collect()
    });
    for done in done {
        let Ok(done) = done else { bail!("a worker has panicked") };
        outcomes.extend(done?);
    }
    Ok(outcomes)
}

fn one(built: &Built, tests: &[Test<'_>], id: Id) -> Result<Outcome> {
    for binary in &built.binaries {
        let reaches = |test: &&Test<'_>| test.binary == binary && test.reaches.contains(&id);
        for batch in tests.iter().filter(reaches).collect::<Vec<_>>().chunks(BATCH) {
            let outcome = run(reach::command(built, binary, id), batch)?;
            if outcome != Outcome::Missed {
                return Ok(outcome);
            }
        }
    }
    Ok(Outcome::Missed)
}

fn run(mut command: Command, tests: &[&Test<'_>]) -> Result<Outcome> {
    command.args(tests.iter().map(|test| &test.name));
    let child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
    let mut child = child.context("could not start the tests")?;
    let took: Duration = tests.iter().map(|test| test.took).sum();
    let seconds = (took * PATIENCE).as_secs() + SECONDS;
    let line = bound(&child, seconds).and_then(|()| deciding_line(&mut child));
    if !matches!(line, Ok(Line::None)) {
        child.kill().context("the tests cannot be ended")?;
    }
    let ended = child.wait().context("the tests cannot be waited for")?;
    Ok(match line? {
        Line::Failed(test) => Outcome::Caught(test),
        Line::Passed => Outcome::Missed,
        Line::None if ended.signal() == Some(Signal::XCPU.as_raw()) => Outcome::TimedOut,
        Line::None => Outcome::Caught(format!("the end of the tests ({ended})")),
    })
}

fn bound(child: &Child, seconds: u64) -> Result<()> {
    for (resource, most) in [(Resource::As, BYTES), (Resource::Cpu, seconds)] {
        let limit = Rlimit { current: Some(most), maximum: None };
        prlimit(Some(Pid::from_child(child)), resource, limit).context("no limit can be set")?;
    }
    Ok(())
}

/// The line by which the answer is known.
enum Line {
    Failed(String),
    Passed,
    /// The tests ended before.
    None,
}

fn deciding_line(child: &mut Child) -> Result<Line> {
    let out = child.stdout.take().context("the tests write somewhere else")?;
    for line in BufReader::new(out).lines() {
        let line = line.context("what the tests write cannot be read")?;
        if let Some(known) = deciding(&line) {
            return Ok(known);
        }
    }
    Ok(Line::None)
}

fn deciding(line: &str) -> Option<Line> {
    let rest = line.strip_prefix("test ")?;
    let failed = || Some(Line::Failed(rest.strip_suffix(" ... FAILED")?.to_owned()));
    if rest.starts_with("result: ok.") { Some(Line::Passed) } else { failed() }
}

#[cfg(test)]
mod tests {
    use super::{Line, deciding};

    #[test]
    fn the_first_line_that_decides_is_known() {
        let failed = deciding("test laws::a_law ... FAILED");
        assert!(matches!(failed, Some(Line::Failed(test)) if test == "laws::a_law"));
        assert!(matches!(deciding("test result: ok. 3 passed; 0 failed"), Some(Line::Passed)));
        assert!(deciding("test laws::a_law ... ok").is_none());
        assert!(deciding("running 3 tests").is_none());
    }
}
