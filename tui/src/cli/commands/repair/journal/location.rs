//! Locates the journal, and turns journal errors into failures with hints.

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
        session::{
            absolute_path::absolute,
            config_file::{ConfigFile, Purpose},
        },
    },
    command_hint::quoted,
};

const DISK_FULL_HINT: &str = "free space on that disk, or choose a path on another disk";

/// The state directory that a `journal` subcommand works on.
pub(crate) struct JournalLocation {
    pub(crate) global: Global,
    pub(crate) paths: StatePaths,
    /// The run's UUID, if a cluster file was read.
    pub(crate) run: Option<Uuid>,
    /// The value of `--file`.
    file: Option<PathBuf>,
}

impl JournalLocation {
    /// Finds the state directory. With `--state-dir` no cluster file is needed, since it may have
    /// been lost too.
    pub(crate) fn find(at: JournalFlags, global: &Global) -> Result<Self, Failure> {
        let global = global.clone();
        if let (Some(dir), None) = (&global.state_dir, &at.file) {
            let paths = StatePaths::new(absolute(dir)?);
            return Ok(Self { global, paths, run: None, file: None });
        }
        let file = at.file.clone().unwrap_or_else(|| PathBuf::from("cluster.toml"));
        let hint =
            "pass the cluster file with --file FILE, or the state directory with --state-dir DIR";
        let invalid = |message: String| Failure::new(Exit::Invalid, message).hint(hint);
        let Some((name, run)) = ConfigFile::locate(&global, &file, Purpose::Manage).identity else {
            config::read(&file).map_err(|error| invalid(chain(&error)))?;
            return Err(invalid(format!("{} does not declare a run", file.display())));
        };
        let paths = match &global.state_dir {
            Some(dir) => StatePaths::new(absolute(dir)?),
            None => StatePaths::of_run(&name, run).map_err(|error| {
                Failure::new(Exit::Journal, chain(&error))
                    .hint("choose a state directory with --state-dir DIR")
            })?,
        };
        Ok(Self { global, paths, run: Some(run), file: at.file })
    }

    /// The cluster file, which need not exist.
    pub(crate) fn file(&self) -> &Path {
        self.file.as_deref().unwrap_or(Path::new("cluster.toml"))
    }

    /// A complete `levelhead journal` command line for this journal.
    pub(crate) fn command(&self, words: &str) -> String {
        let file = self.file.as_deref().map(|file| format!(" --file {}", quoted(file)));
        let dir = self.global.state_dir.as_deref();
        let dir = dir.map(|dir| format!(" --state-dir {}", quoted(dir)));
        let (file, dir) = (file.unwrap_or_default(), dir.unwrap_or_default());
        let overlays = self.global.inputs.overlay.iter();
        let overlays: String =
            overlays.flat_map(|it| [" --overlay ".to_owned(), quoted(it)]).collect();
        format!("levelhead journal {words}{file}{overlays}{dir}")
    }

    /// Completes a command for etcd that `failure` suggests without the flags of this journal.
    pub(crate) fn complete(&self, failure: Failure) -> Failure {
        let complete = |hint: String, words: &str| {
            let (bare, full) = (format!("levelhead journal {words}"), self.command(words));
            if hint == bare {
                full
            } else {
                hint.replace(&format!("`{bare}`"), &format!("`{full}`"))
            }
        };
        let commands = ["accept-restore", "resync", "move --to etcd", "move --to sqlite"];
        Failure {
            hint: failure.hint.map(|hint| commands.into_iter().fold(hint, complete)),
            ..failure
        }
    }

    /// The highest fence that the providers have seen.
    pub(crate) fn fence_seen(&self) -> Result<Fence, Failure> {
        highest_fence(&self.paths.providers()).map_err(|error| {
            let message = format!("cannot read the providers' fence files: {error}");
            Failure::new(Exit::Journal, message)
                .hint("repair that file; the new journal's fence must be higher than the one in it")
        })
    }
}

/// The failure for a journal that cannot be locked or opened for writing.
pub(crate) fn lock_failure(error: OpenError, journal: &JournalLocation) -> Failure {
    let here = journal.global.hints(journal.file());
    let is_held = matches!(error, OpenError::Held { .. });
    let failure = Failure::from(driver::StartError::Journal(error));
    let stop = "stop that driver first; for one in the background, run `levelhead driver --stop`";
    let failure = if is_held { failure.hint(stop) } else { failure };
    failure.with_run_flags(&here)
}

pub(crate) fn now() -> Timestamp {
    (driver::system_clock())()
}

/// The failure for a corrupt journal or backup.
pub(crate) fn integrity_failure(report: &Report) -> Failure {
    let file = report.file.display();
    let message = format!("{file} is {}; nothing was changed", report.integrity.as_str());
    let worst = report.findings.iter().filter(|f| f.integrity == Integrity::Unrecoverable);
    let details = worst.take(8).map(|f| format!("{} {}: {}", f.place, f.key, f.what)).collect();
    Failure { details, ..Failure::new(Exit::Journal, message) }
}

/// The failure for a journal or backup that cannot be read.
pub(crate) fn read_failure(error: OpenError) -> Failure {
    let failed = |text: String| Failure::new(Exit::Journal, format!("{text}; nothing was changed"));
    match &error {
        OpenError::Damaged { .. } => failed(error.to_string()),
        OpenError::Missing { .. } => failed(error.to_string()).hint(
            "pass the cluster file with --file FILE, or the state directory with --state-dir DIR",
        ),
        OpenError::Io { path, source } if is_absent(source.as_ref()) => {
            failed(format!("{} does not exist", path.display()))
                .hint("name a file that `levelhead journal backup` wrote")
        }
        // Reading the write-ahead log of a killed driver creates an index file next to it.
        OpenError::Io { path, .. } => failed(chain(&error)).hint(format!(
            "check that {} is a readable file and that its directory is writable",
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
                    .hint("use a backup of this run, or the other run's state directory")
            }
        }
    }
}

impl From<PartError> for Failure {
    fn from(error: PartError) -> Self {
        let failure = Self::new(Exit::Invalid, chain(&error));
        match error {
            PartError::Exists(_) => failure.hint("name a file that does not exist yet"),
            PartError::Swapped(_) => {
                failure.hint("check whether another process writes to that path")
            }
            PartError::Io { source, .. } if source.kind() == io::ErrorKind::StorageFull => {
                Self { exit: Exit::Journal, ..failure }.hint(DISK_FULL_HINT)
            }
            PartError::Io { .. } => failure.hint("name a file in a writable directory"),
        }
    }
}
