//! Where the journal is, and how the verbs name each other.

use std::{
    error::Error,
    io,
    path::{Path, PathBuf},
};

use checkpoint::{
    local::paths::StatePaths,
    sqlite::maintenance::{PartError, backup::BackupError, finding::Integrity, verify::Report},
    store::OpenError,
};
use driver::config;
use executor::plugin::highest_fence;
use reconciler_core::{
    id::{Fence, Uuid},
    time::Timestamp,
};

use super::args::JournalFlags;
use crate::{
    cli::{
        args::global::Global,
        output::exit::{Exit, Failure, chain},
        session::absolute_path::absolute,
    },
    command_hint::quoted,
};

/// What helps a copy that finds no room.
const DISK_FULL_HINT: &str = "free space on the disk of that file, or name one on another disk";

/// A journal, and what is known of it without reading it.
pub(crate) struct JournalLocation {
    pub(crate) global: Global,
    pub(crate) paths: StatePaths,
    /// The run, if a file says it.
    pub(crate) run: Option<Uuid>,
    /// The file, if one was given.
    file: Option<PathBuf>,
}

impl JournalLocation {
    /// Finds the state directory. With `--state-dir` no file is needed: it may be lost as well.
    pub(crate) fn find(at: JournalFlags, global: &Global) -> Result<Self, Failure> {
        let global = global.clone();
        if let (Some(dir), None) = (&global.state_dir, &at.file) {
            let paths = StatePaths::new(absolute(dir)?);
            return Ok(Self { global, paths, run: None, file: None });
        }
        let file = at.file.clone().unwrap_or_else(|| PathBuf::from("cluster.toml"));
        let hint = "name the run's file with --file FILE, or its state with --state-dir DIR";
        let invalid = |message: String| Failure::new(Exit::Invalid, message).hint(hint);
        let source = config::read(&file).map_err(|error| invalid(chain(&error)))?;
        let (name, run) = config::identify(&source)
            .ok_or_else(|| invalid(format!("{} names no run", file.display())))?;
        let paths = match &global.state_dir {
            Some(dir) => StatePaths::new(absolute(dir)?),
            None => StatePaths::of_run(&name, run).map_err(|error| {
                Failure::new(Exit::Journal, chain(&error)).hint("give one with --state-dir DIR")
            })?,
        };
        Ok(Self { global, paths, run: Some(run), file: at.file })
    }

    /// A command line on the same journal that works when it is pasted.
    pub(crate) fn command(&self, words: &str) -> String {
        let file = self.file.as_deref().map(|file| format!(" --file {}", quoted(file)));
        let dir = self.global.state_dir.as_deref();
        let dir = dir.map(|dir| format!(" --state-dir {}", quoted(dir)));
        let (file, dir) = (file.unwrap_or_default(), dir.unwrap_or_default());
        format!("levelhead journal {words}{file}{dir}")
    }

    /// The highest fence that the providers have seen.
    pub(crate) fn fence_seen(&self) -> Result<Fence, Failure> {
        highest_fence(&self.paths.providers()).map_err(|error| {
            let message = format!("it is not known which fences the providers saw: {error}");
            Failure::new(Exit::Journal, message)
                .hint("look at the file; a restore must not bring an old fence back")
        })
    }
}

/// The failure of a journal that cannot be taken, with commands that work from here.
pub(crate) fn lock_failure(error: OpenError, journal: &JournalLocation) -> Failure {
    let file = journal.file.as_deref().unwrap_or(Path::new("cluster.toml"));
    let here = crate::command_hint::CommandHints::new(file, journal.global.state_dir.as_deref());
    Failure::from(driver::StartError::Journal(error)).with_run_flags(&here)
}

/// The time.
pub(crate) fn now() -> Timestamp {
    (driver::system_clock())()
}

/// The failure of a file that is not whole.
pub(crate) fn integrity_failure(report: &Report) -> Failure {
    let file = report.file.display();
    let message = format!("{file} is {}; nothing was changed", report.integrity.as_str());
    let worst = report.findings.iter().filter(|f| f.integrity == Integrity::Unrecoverable);
    let details = worst.take(8).map(|f| format!("{} {}: {}", f.place, f.key, f.what)).collect();
    Failure { details, ..Failure::new(Exit::Journal, message) }
}

/// The failure of a file that cannot be read; damage of a backup leads on to another one.
pub(crate) fn read_failure(error: OpenError) -> Failure {
    let failed = |text: String| Failure::new(Exit::Journal, format!("{text}; nothing was changed"));
    match &error {
        OpenError::Damaged { .. } => failed(error.to_string()),
        OpenError::Missing { .. } => failed(error.to_string())
            .hint("name the run's file with --file FILE, or its state with --state-dir DIR"),
        OpenError::Io { path, source } if is_absent(source.as_ref()) => {
            failed(format!("{} does not exist", path.display()))
                .hint("name a file that `levelhead journal backup` wrote")
        }
        // A log that a killed driver left is read through an index, which is a file beside it.
        OpenError::Io { path, .. } => failed(chain(&error)).hint(format!(
            "see that {} is a file that can be read, and that its directory is writable",
            path.display()
        )),
        OpenError::Held { .. }
        | OpenError::Leased { .. }
        | OpenError::OtherRun { .. }
        | OpenError::NewerSchema { .. }
        | OpenError::OlderSchema { .. }
        | OpenError::Narrow { .. }
        | OpenError::Unsafe { .. } => driver::StartError::Journal(error).into(),
    }
}

fn is_absent(error: &(dyn Error + 'static)) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::NotFound)
}

impl From<BackupError> for Failure {
    fn from(error: BackupError) -> Self {
        match error {
            BackupError::Journal(error) => read_failure(error),
            BackupError::File(error) => error.into(),
            BackupError::Unwritten { .. } => {
                Self::new(Exit::Journal, chain(&error)).hint(DISK_FULL_HINT)
            }
            BackupError::Unsound(report) => integrity_failure(&report),
            BackupError::OtherRun { .. } => {
                Self::new(Exit::Journal, format!("{error}; nothing was changed"))
                    .hint("name a backup of this run, or the state directory of the other one")
            }
        }
    }
}

impl From<PartError> for Failure {
    fn from(error: PartError) -> Self {
        let failure = Self::new(Exit::Invalid, chain(&error));
        match error {
            PartError::Exists(_) => failure.hint("name a file that does not exist yet"),
            PartError::Swapped(_) => failure.hint("see who else writes there"),
            PartError::Io { source, .. } if source.kind() == io::ErrorKind::StorageFull => {
                Self { exit: Exit::Journal, ..failure }.hint(DISK_FULL_HINT)
            }
            PartError::Io { .. } => failure.hint("name a file in a directory that can be written"),
        }
    }
}
