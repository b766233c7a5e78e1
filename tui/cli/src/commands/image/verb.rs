//! The subcommands of `levelhead image`. Doc comments here are help text.

use clap::Subcommand;
use tui_session::{
    args::flags::{ConfirmFlags, FileFlag},
    context::Context,
    output::exit::Outcome,
};

use super::{list, prune};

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
