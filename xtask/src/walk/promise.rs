//! The promises that Levelhead makes to its user.

use std::{
    error::Error,
    fmt, thread,
    time::{Duration, Instant},
};

use anyhow::Result;
use serde::{Deserialize, Serialize};

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Promise {
    /// A command ends before its timeout, without a panic or an internal error.
    Returns,
    /// `status` and `history` can be read at any time.
    Readable,
    /// A command that a message suggests is not refused.
    AdviceWorks,
    /// Good code can be deployed, whatever happened before.
    Converges,
    /// After `up` has exited with 0, only its code runs.
    Ships,
    /// A site that served before a bad deploy, a rollback or a rename serves after it.
    KeepsServing,
    /// A driver replaces a node that was killed.
    Repairs,
    /// Code whose setup or migration fails never runs as a service.
    Gated,
    /// No node of other code gets the secret of a deploy that has failed or was cancelled.
    SecretsBelong,
    /// A checkout with an old, empty or missing env file changes no value, and an edit of one is refused.
    KeepsValues,
    /// The nodes have the value of the last `env set` that succeeded, until `rollback --env` undoes that.
    KeepsVariable,
    /// A release that a command, `history` or `LEVELHEAD_RELEASE` names has what runs.
    NamesWhatRuns,
    /// A rollback restores exactly the right release, with its groups.
    RollsBackExactly,
    /// The result in `history` is what has happened to the release.
    ResultsAreTrue,
    /// An edit of a `matrix` runs each new trial once, and no other.
    TrialsRunOnce,
    /// A deploy that fails takes no login from the old code.
    KeepsLogin,
    /// Unless `atomic` is off, a deploy that fails leaves the routes and the groups as they were.
    Restores,
    /// A second deploy lets the migration of the first one finish.
    TakesTurns,
    /// A release that `history` has called failed stays so, and none stays in its preparation.
    Records,
    /// While `status` says converged, it and `history` agree with the process table.
    Truthful,
    /// The volume keeps its content, and never has two writers.
    KeepsData,
    /// After a successful `up`, `plan` finds nothing to do.
    Settles,
    /// `down` leaves no process.
    LeavesNothing,
    /// `journal verify` finds no damage.
    JournalIntact,
}

/// The result of one check.
pub(super) enum Check {
    Holds,
    /// With a description of what was seen instead.
    Fails(String),
}

impl Check {
    pub(super) fn that(holds: bool, otherwise: impl fmt::Display) -> Self {
        if holds { Self::Holds } else { Self::Fails(otherwise.to_string()) }
    }
}

/// A fault of Levelhead. Any other error of a walk is a fault of the walk or of this machine.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Broken {
    pub(super) promise: Promise,
    detail: String,
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "broke {:?}: {}", self.promise, self.detail)
    }
}

impl Error for Broken {}

impl Promise {
    pub(super) fn broken(self, detail: impl fmt::Display) -> anyhow::Error {
        Broken { promise: self, detail: detail.to_string() }.into()
    }

    pub(super) fn require(self, holds: bool, otherwise: impl fmt::Display) -> Result<()> {
        if holds { Ok(()) } else { Err(self.broken(otherwise)) }
    }

    /// Repeats `check` until it holds. The promise is broken if it still fails after `limit`.
    pub(super) fn within(self, limit: Duration, check: impl Fn() -> Result<Check>) -> Result<()> {
        let began = Instant::now();
        let mut pause = FIRST_PAUSE;
        while let Check::Fails(detail) = check()? {
            self.require(began.elapsed() < limit, detail)?;
            thread::sleep(pause);
            pause = LONGEST_PAUSE.min(pause * 2);
        }
        Ok(())
    }
}
