//! The subcommands of `levelhead journal`.

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand, ValueEnum};
use tui_session::args::{hash::HashPrefix, values::duration};

/// Selects the journal.
#[derive(Clone, Debug, Args)]
pub struct JournalFlags {
    /// Path to the cluster file, by default `cluster.toml`. Not needed with --state-dir.
    #[arg(short, long, value_name = "FILE", env = "LEVELHEAD_FILE")]
    pub(crate) file: Option<PathBuf>,
}

/// Chooses between a preview and the change itself.
#[derive(Clone, Debug, Args)]
pub struct JournalConfirmFlags {
    /// Preview the change and print its hash. This is the default.
    #[arg(long, conflicts_with = "confirm")]
    pub(crate) dry_run: bool,
    /// Make the change that was previewed with this hash (at least its first 12 digits).
    #[arg(long, value_name = "HASH")]
    pub(crate) confirm: Option<HashPrefix>,
}

/// A place for the journal.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum StoreName {
    Etcd,
    Sqlite,
}

#[derive(Debug, Subcommand)]
pub enum JournalVerb {
    /// Check the journal or a backup for corruption.
    Verify {
        /// A backup to check instead of the journal.
        #[arg(value_name = "BACKUP")]
        backup: Option<PathBuf>,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Copy the journal to a new backup file.
    Backup {
        /// The file to create. It must not exist.
        #[arg(value_name = "BACKUP")]
        target: PathBuf,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Replace the journal with a backup.
    Restore {
        /// A file written by `levelhead journal backup`.
        #[arg(value_name = "BACKUP")]
        backup: PathBuf,
        #[command(flatten)]
        how: JournalConfirmFlags,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Rebuild damaged rows from what the providers have.
    Repair {
        #[command(flatten)]
        how: JournalConfirmFlags,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Move a damaged journal aside and start an empty one.
    Quarantine {
        #[command(flatten)]
        how: JournalConfirmFlags,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Delete old history to free disk space.
    Compact {
        /// Delete history older than this.
        #[arg(long, value_name = "TIME", default_value = "7d", value_parser = age)]
        older_than: Duration,
        /// Keep at most this many history rows of each kind.
        #[arg(long, value_name = "N", default_value_t = 100)]
        keep: u64,
        /// An existing backup of the current journal. Without it, one is made in the state
        /// directory.
        #[arg(long, value_name = "BACKUP")]
        backup: Option<PathBuf>,
        #[command(flatten)]
        how: JournalConfirmFlags,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Move the journal to etcd, or back to this machine.
    Move {
        /// The store to move it to.
        #[arg(long, value_name = "STORE")]
        to: StoreName,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Let drivers continue after etcd was restored or emptied.
    AcceptRestore {
        #[command(flatten)]
        how: JournalConfirmFlags,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Replace this machine's copy with a new one from etcd.
    Resync {
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Remove one document, such as the pinned key of a rented machine.
    Forget {
        /// Its name, as a message or `levelhead journal inspect documents` shows it.
        #[arg(value_name = "DOCUMENT")]
        name: String,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Dump the journal as JSON lines, with secrets redacted.
    Export {
        /// Write to this new file instead of stdout.
        #[arg(value_name = "TARGET")]
        target: Option<PathBuf>,
        #[command(flatten)]
        at: JournalFlags,
    },
    /// Show the journal's rows as tables.
    Inspect {
        /// `operations`, `steps`, `events`, `passes`, `records`, `documents`, or a node such as `web-0`.
        #[arg(value_name = "WHAT", default_value = "records")]
        what: String,
        /// Maximum number of rows of each kind.
        #[arg(long, value_name = "N", default_value_t = 100)]
        limit: u32,
        #[command(flatten)]
        at: JournalFlags,
    },
}

/// Parses a duration, and also whole days such as `7d`.
fn age(text: &str) -> Result<Duration, String> {
    let days = text.strip_suffix('d').and_then(|days| days.parse::<u64>().ok());
    match days {
        Some(days) => Ok(Duration::from_secs(days.saturating_mul(86_400))),
        None => duration(text),
    }
}
