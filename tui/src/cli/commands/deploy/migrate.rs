//! `levelhead migrate`: moves a group to another provider.

use clap::Args;
use driver::view::{Edit, FleetEdit};
use reconciler_core::id::{GroupId, ProviderName};

use crate::cli::{
    args::flags::ChangeFlags,
    change::{entry, request::ChangeRequest},
    output::exit::Outcome,
    session::context::Context,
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
    let words = format!("migrate {group} --to {to}");
    let fleet = FleetEdit::Migrate { group, to };
    let request =
        ChangeRequest { fleet: Some(&fleet), ..ChangeRequest::new(context, &change.flags) };
    entry::run_request(request, Edit::None, &words, &change.how).await
}
