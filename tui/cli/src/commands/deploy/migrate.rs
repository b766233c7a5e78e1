//! `levelhead migrate`: moves a group to another provider.

use clap::Args;
use driver_protocol::Edit;
use reconciler_core::{
    desired::ClusterShape,
    id::{GroupId, ProviderName},
};
use tui_change::change::entry;
use tui_session::{
    args::flags::ChangeFlags,
    context::Context,
    output::exit::{Exit, Failure, Outcome},
};

#[derive(Debug, Args)]
pub(crate) struct Migrate {
    /// The group to move.
    group: GroupId,
    /// The provider to move it to.
    #[arg(long, value_name = "PROVIDER")]
    to: ProviderName,
    #[command(flatten)]
    change: ChangeFlags,
}

pub(crate) async fn run(context: &Context, Migrate { group, to, change }: Migrate) -> Outcome {
    // The driver knows a group's defaults on each provider from the file that was last applied.
    let knows = |shape: &ClusterShape| {
        shape.origin().defaults.get(&group).is_some_and(|all| all.contains_key(&to))
    };
    let live = context.config.applied().filter(|live| live.group(&group).is_some());
    if knows(&context.loaded.shape) && live.is_some_and(|live| !knows(live)) {
        let text = format!(
            "cannot migrate group `{group}` to `{to}`: the file has changes that are not applied"
        );
        return Err(Failure::new(Exit::Invalid, text).hint(context.command("up")));
    }
    let words = format!("migrate {group} --to {to}");
    let edit = Edit::Migrate { group, to };
    entry::run(context, edit, &words, &change.how, &change.flags).await
}
