//! Dispatches the subcommands of `levelhead volume`.

use super::{args::VolumeVerb, list};
use crate::cli::{output::exit::Outcome, session::context::Context};

pub(crate) async fn run(context: &Context, verb: VolumeVerb) -> Outcome {
    match verb {
        VolumeVerb::List { .. } => list::run(context).await,
    }
}
