//! `levelhead volume delete` and `volume prune`: delete volumes through a confirmed plan.

use clap::Args;
use driver_protocol::Edit;
use reconciler_core::{
    id::{ResourceKind, ResourceName},
    plan::DeleteVolumes,
    tree::CollectTree as _,
};
use tui_session::{
    args::flags::ChangeFlags,
    context::Context,
    output::{exit::Outcome, print},
};

use crate::change::{entry, request::ChangeRequest};

#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// The volumes to delete. No node may use them.
    #[arg(value_name = "NAME", required = true)]
    names: Vec<ResourceName>,
    #[command(flatten)]
    pub(crate) change: ChangeFlags,
}

pub(super) async fn named(context: &Context, args: &DeleteArgs) -> Outcome {
    let names: Vec<_> = args.names.iter().map(ResourceName::as_str).collect();
    let words = format!("volume delete {}", names.join(" "));
    let volumes = DeleteVolumes::Named(args.names.iter().cloned().collect_tree());
    run(context, &volumes, &words, &args.change).await
}

pub(super) async fn prune(context: &Context, change: &ChangeFlags) -> Outcome {
    let all = context.resources().await?;
    if !all.iter().any(|it| it.id.kind == ResourceKind::Volume && !it.declared) {
        print::note("nothing to prune: every volume is declared");
    }
    run(context, &DeleteVolumes::Undeclared, "volume prune", change).await
}

async fn run(
    context: &Context,
    delete_volumes: &DeleteVolumes,
    words: &str,
    change: &ChangeFlags,
) -> Outcome {
    let request = ChangeRequest { delete_volumes, ..ChangeRequest::new(context, &change.flags) };
    let exit = entry::run_request(request, Edit::None, words, &change.how).await?;
    super::known::note_snapshots(context);
    Ok(exit)
}
