//! The subcommands of `levelhead volume`.

use std::path::Path;

use clap::Subcommand;

use crate::cli::args::flags::FileFlag;

#[derive(Debug, Subcommand)]
pub(crate) enum VolumeVerb {
    /// List volumes with their users, sizes and snapshots.
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        file: FileFlag,
    },
}

impl VolumeVerb {
    pub(crate) fn file(&self) -> &Path {
        match self {
            Self::List { file } => &file.file,
        }
    }
}
