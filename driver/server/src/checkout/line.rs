//! What this crate needs to know about a command line.

use std::{ffi::OsString, path::PathBuf};

use reconciler_core::hazard::{Allowed, Hazard};

pub struct CommandLine {
    /// All its words, from the program's name on.
    pub words: Vec<OsString>,
    pub kind: Kind,
    /// The files of this machine that it names, other than those of the config.
    pub files: Vec<(PathBuf, Direction)>,
    /// True if it may read stdin. Any other command must leave that to the rest of a pipeline.
    pub reads_input: bool,
    /// True if it reads or restores volumes, which may exist before the first `up`.
    pub uses_volumes: bool,
    /// True if it may change the run's variables.
    pub sets_variables: bool,
}

/// Whether a command reads a file or creates it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    In,
    Out,
}

/// The needs of a verb.
pub enum Kind {
    /// It plans or applies the checkout's file.
    Deploy {
        how: Deploy,
        reset: ResetFlags,
        message: Option<String>,
    },
    /// It examines the providers of the checkout's file.
    Providers,
    /// It reads only the journal.
    Read,
    /// Like `Read`, and it compares the working copy with the release.
    Status,
    /// It writes the live counts into the checkout's file.
    Export,
    /// It works on the journal as a whole, and needs no file.
    Journal,
    /// Like `Journal`, and the server need not have the run.
    Restore,
    /// It takes the journal to the store that the checkout's file names.
    MoveJournal,
    Console,
    /// It starts the drivers of all servers.
    StartDrivers,
    /// It stops them.
    StopDrivers,
    /// It is a driver in the foreground.
    Driver,
    /// It may reach the hosts.
    Other,
    /// Like `Other`, and it compares the working copy with the release.
    Restart,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Deploy {
    /// It changes nothing.
    Plan,
    /// It applies a plan that was made earlier, which a new driver would make stale.
    Reviewed,
    /// It shows a plan, and asks unless that `is_confirmed` beforehand.
    Ask { is_confirmed: bool },
}

/// The flags of a deploy that the front end needs to load the file.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
pub struct ResetFlags {
    pub reset: bool,
    pub reset_inputs: bool,
    pub resume: bool,
    pub keep_finished: bool,
    pub renew_certificates: bool,
    pub force: bool,
    pub allow: Allowed,
}

impl ResetFlags {
    /// True if `--allow` or `--force` overrides the check for `hazard`.
    pub(crate) fn allows(self, hazard: Hazard) -> bool {
        self.allow.contains(hazard) || (self.force && Hazard::FORCED.contains(&hazard))
    }
}
