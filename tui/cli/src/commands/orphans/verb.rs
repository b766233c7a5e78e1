//! The subcommands of `levelhead orphans`. Doc comments here are help text.

use clap::{Args, Subcommand};
use driver_protocol::Edit;
use reconciler_core::orphan::OrphanAction;
use tui_change::change::entry;
use tui_session::{
    args::flags::{ChangeFlags, FileFlag},
    context::Context,
    output::exit::Outcome,
};
use tui_text::command_hint::quoted;

use super::list;

#[derive(Debug, Subcommand)]
pub(crate) enum OrphansVerb {
    /// List the orphans with their age and cost.
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Stop orphans and release their leases.
    Destroy(Selection),
    /// Make orphans the nodes of their slots.
    Adopt(Selection),
}

#[derive(Debug, Args)]
pub(crate) struct Selection {
    /// Leases, nodes or groups, as `levelhead orphans list` shows them.
    #[arg(value_name = "LEASE|NODE|GROUP", required_unless_present = "all")]
    names: Vec<String>,
    /// Every orphan for which that is possible.
    #[arg(long, conflicts_with = "names")]
    all: bool,
    #[command(flatten)]
    change: ChangeFlags,
}

impl OrphansVerb {
    pub(crate) async fn run(self, context: &Context) -> Outcome {
        let (verb, action, Selection { names, all, change }) = match self {
            Self::List { .. } => return list::run(context).await,
            Self::Destroy(selection) => ("destroy", OrphanAction::Destroy, selection),
            Self::Adopt(selection) => ("adopt", OrphanAction::Adopt, selection),
        };
        let words: Vec<_> = names.iter().map(|name| quoted(name.as_ref())).collect();
        let words = if all { "--all".to_owned() } else { words.join(" ") };
        let words = format!("orphans {verb} {words}");
        let edit = Edit::Orphans { action, orphans: names };
        entry::run(context, edit, &words, &change.how, &change.flags).await
    }
}
