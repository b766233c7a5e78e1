//! The subcommands of `levelhead image`. Doc comments here are help text.

use clap::Subcommand;

use super::{list, prune};
use crate::cli::{
    args::flags::{ConfirmFlags, FileFlag},
    output::exit::Outcome,
    session::context::Context,
};

#[derive(Debug, Subcommand)]
pub(crate) enum ImageVerb {
    /// List the images with their sizes and users.
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Remove the unused images that this run pulled.
    Prune {
        #[command(flatten)]
        file: FileFlag,
        #[command(flatten)]
        how: ConfirmFlags,
        /// Apply the plan without asking for confirmation.
        #[arg(short, long)]
        yes: bool,
    },
}

impl ImageVerb {
    pub(crate) async fn run(self, context: &Context) -> Outcome {
        match self {
            Self::List { .. } => list::run(context).await,
            Self::Prune { how, yes, .. } => prune::run(context, &how, yes).await,
        }
    }
}
