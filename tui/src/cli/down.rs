//! `levelhead down`: removes every node.

use clap::Args;
use driver::view::Edit;

use super::{
    change,
    context::Context,
    exit::Outcome,
    flags::{Confirming, FileArg, Going, Volumes},
};

#[derive(Debug, Args)]
pub(crate) struct Down {
    #[command(flatten)]
    pub(crate) file: FileArg,
    #[command(flatten)]
    data: Volumes,
    #[command(flatten)]
    how: Confirming,
    #[command(flatten)]
    going: Going,
}

/// Takes everything down.
pub(crate) async fn run(context: &Context, args: &Down) -> Outcome {
    change::removing(context, Edit::Down, "down", args.data, &args.how, &args.going).await
}
