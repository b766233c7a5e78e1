//! The results of the conformance suite.

use std::fmt;

/// The outcome of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The provider behaved as required.
    Passed,
    /// The provider misbehaved. The text gives the expected and the actual behaviour.
    Failed(String),
    /// The check could not run, for this reason.
    Skipped(String),
}

/// One check and its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// The check's stable name.
    pub name: &'static str,
    /// The provider requirements that it tests, such as `idempotency`.
    pub cites: &'static [&'static str],
    /// The outcome.
    pub outcome: Outcome,
}

/// All checks, in the order in which they ran.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The kind of provider.
    pub kind: String,
    /// The checks.
    pub checks: Vec<Check>,
}

impl Report {
    /// True if no check failed. Skipped checks do not count as failures.
    pub fn passed(&self) -> bool {
        self.failures().next().is_none()
    }

    /// The checks that failed.
    pub fn failures(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(|check| matches!(check.outcome, Outcome::Failed(_)))
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.outcome {
            Outcome::Passed => write!(f, "passed   {}", self.name),
            Outcome::Failed(why) => {
                write!(f, "failed   {} ({}): {why}", self.name, self.cites.join(", "))
            }
            Outcome::Skipped(why) => write!(f, "skipped  {}: {why}", self.name),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.checks.iter().try_for_each(|check| writeln!(f, "{check}"))
    }
}

/// Why a check ended early.
#[derive(Debug)]
pub(super) enum Stop {
    /// The provider misbehaved.
    Failed(String),
    /// A prerequisite is missing.
    Skipped(String),
}

/// The result of a check, or of one step in it.
pub(super) type Verdict<T = ()> = Result<T, Stop>;

pub(super) fn failed<T>(why: impl Into<String>) -> Verdict<T> {
    Err(Stop::Failed(why.into()))
}

pub(super) fn skipped<T>(why: impl Into<String>) -> Verdict<T> {
    Err(Stop::Skipped(why.into()))
}

impl From<Verdict> for Outcome {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Ok(()) => Self::Passed,
            Err(Stop::Failed(why)) => Self::Failed(why),
            Err(Stop::Skipped(why)) => Self::Skipped(why),
        }
    }
}
