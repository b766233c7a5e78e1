//! The subcommands of `levelhead budget`.

use clap::Subcommand;
use driver_protocol::Edit;
use reconciler_core::id::GroupId;
use tui_change::change::entry;
use tui_session::{
    args::flags::{ChangeFlags, FileFlag},
    context::Context,
    output::exit::Outcome,
};

use super::status;

#[derive(Debug, Subcommand)]
pub(crate) enum BudgetVerb {
    /// Show the hourly price, the spend and the limits.
    Status {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Let expired groups have nodes again.
    Clear {
        /// The groups whose ttl ran out. By default all groups, and the run's `max_total`.
        #[arg(value_name = "GROUP")]
        groups: Vec<GroupId>,
        /// Also count the spend from zero again.
        #[arg(long, conflicts_with = "groups")]
        reset: bool,
        #[command(flatten)]
        change: ChangeFlags,
    },
}

impl BudgetVerb {
    pub(crate) async fn run(self, context: &Context) -> Outcome {
        let Self::Clear { groups, reset, change } = self else { return status::run(context).await };
        let names = groups.iter().map(GroupId::as_str).chain(reset.then_some("--reset"));
        let words = ["budget", "clear"].into_iter().chain(names).collect::<Vec<_>>().join(" ");
        let edit = Edit::ClearExpiry { groups, reset };
        Box::pin(entry::run(context, edit, &words, &change.how, &change.flags)).await
    }
}
