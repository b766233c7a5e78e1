//! The subcommands of `levelhead volume`.

use clap::Subcommand;
use tui_session::{
    args::flags::{ChangeFlags, FileFlag},
    context::Context,
    output::exit::Outcome,
};

use super::{delete, list, relocate, restore, save};

#[derive(Debug, Subcommand)]
pub enum VolumeVerb {
    /// List volumes with their users, sizes and snapshots.
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Save a named copy of a volume, kept with the run.
    Snapshot(super::save::SnapshotArgs),
    /// Write a volume to a new archive file, or run its scheduled backup now.
    Backup(super::save::BackupArgs),
    /// Replace a volume's content with a snapshot or a backup.
    Restore(super::restore::RestoreArgs),
    /// Move a volume to another host, with the nodes that mount it.
    Move(super::relocate::MoveArgs),
    /// Delete volumes with their data.
    #[command(alias = "rm")]
    Delete(super::delete::DeleteArgs),
    /// Delete the volumes that are no longer declared, and the old copies of moved ones.
    Prune(ChangeFlags),
}

pub async fn run(context: &Context, verb: VolumeVerb) -> Outcome {
    match verb {
        VolumeVerb::List { .. } => list::run(context).await,
        VolumeVerb::Snapshot(args) => Box::pin(save::snapshot(context, args)).await,
        VolumeVerb::Backup(args) => Box::pin(save::backup(context, args)).await,
        VolumeVerb::Restore(args) => Box::pin(restore::run(context, args)).await,
        VolumeVerb::Move(args) => Box::pin(relocate::run(context, args)).await,
        VolumeVerb::Delete(args) => Box::pin(delete::named(context, &args)).await,
        VolumeVerb::Prune(change) => Box::pin(delete::prune(context, &change)).await,
    }
}
