//! The subcommands of `levelhead volume`.

use clap::Subcommand;
use tui_session::args::flags::{ChangeFlags, FileFlag};

#[derive(Debug, Subcommand)]
pub(crate) enum VolumeVerb {
    /// List volumes with their users, sizes and snapshots.
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Save a named copy of a volume, kept with the run.
    Snapshot(super::save::SnapshotArgs),
    /// Write a volume to a new archive file.
    Backup(super::save::BackupArgs),
    /// Replace a volume's content with a snapshot or a backup.
    Restore(super::restore::RestoreArgs),
    /// Delete volumes with their data.
    #[command(alias = "rm")]
    Delete(super::delete::DeleteArgs),
    /// Delete the volumes that are no longer declared.
    Prune(ChangeFlags),
}
