//! Turns errors of the journal and its backups into failures with hints.

use std::{error::Error, io, path::Path};

use checkpoint::{
    sqlite::maintenance::{PartError, backup::BackupError, finding::Integrity, verify::Report},
    store::OpenError,
};
use tui_text::command_hint::quoted;

use super::exit::{Exit, Failure, chain};

/// The commands that diagnose or replace the damaged journal at `path`.
pub fn repair_commands(path: &Path) -> Vec<String> {
    let dir = path.parent().unwrap_or(path);
    let dir = quoted(dir);
    vec![
        "the journal was not modified; stop any driver, then use one of:".to_owned(),
        format!("  levelhead journal verify --state-dir {dir}            # list the damage"),
        format!("  levelhead journal restore BACKUP --state-dir {dir}    # restore a backup"),
        format!("  levelhead journal quarantine --state-dir {dir}        # start an empty journal"),
    ]
}

const DISK_FULL_HINT: &str = "free space on that disk, or choose a path on another disk";

/// The failure for a corrupt journal or backup.
pub fn integrity_failure(report: &Report) -> Failure {
    let file = report.file.display();
    let message = format!("{file} is {}; nothing was changed", report.integrity.as_str());
    let worst = report.findings.iter().filter(|f| f.integrity == Integrity::Unrecoverable);
    let details = worst.take(8).map(|f| format!("{} {}: {}", f.place, f.key, f.what)).collect();
    Failure { details, ..Failure::new(Exit::Journal, message) }
}

/// The failure for a journal or backup that cannot be read.
pub fn read_failure(error: OpenError) -> Failure {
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
        | OpenError::Unsafe { .. } => {
            driver_event_loop::providers::StartError::Journal(error).into()
        }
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
