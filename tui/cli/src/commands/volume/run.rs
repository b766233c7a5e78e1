//! Dispatches the subcommands of `levelhead volume`.

use tui_session::{context::Context, output::exit::Outcome};

use super::{args::VolumeVerb, delete, list, restore, save};

pub(crate) async fn run(context: &Context, verb: VolumeVerb) -> Outcome {
    match verb {
        VolumeVerb::List { .. } => list::run(context).await,
        VolumeVerb::Snapshot(args) => save::snapshot(context, args).await,
        VolumeVerb::Backup(args) => save::backup(context, args).await,
        VolumeVerb::Restore(args) => restore::run(context, args).await,
        VolumeVerb::Delete(args) => Box::pin(delete::named(context, &args)).await,
        VolumeVerb::Prune(change) => Box::pin(delete::prune(context, &change)).await,
    }
}
