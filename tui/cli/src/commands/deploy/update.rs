//! `levelhead update`, `resume` and `rollback`: control a rolling update, or undo a release.

use clap::Args;
use driver_protocol::{Edit, query};
use reconciler_core::id::GroupId;
use tui_change::change::entry;
use tui_server::VariablesRequest;
use tui_session::{
    args::{
        flags::{ChangeFlags, UpdateArgs},
        values::UpdateAction,
    },
    context::Context,
    output::exit::{Failure, Outcome},
};

pub(crate) async fn run(
    context: &Context,
    action: UpdateAction,
    UpdateArgs { groups, change }: UpdateArgs,
) -> Outcome {
    let names: Vec<&str> = groups.iter().map(GroupId::as_str).collect();
    let names = names.join(" ");
    let (edit, flag) = if action.rollback {
        (Edit::Rollback { groups }, "--rollback")
    } else if action.pause {
        (Edit::Pause { groups }, "--pause")
    } else {
        (Edit::Resume { groups }, "--resume")
    };
    let words = format!("update {names} {flag}");
    entry::run(context, edit, &words, &change.how, &change.flags).await
}

#[derive(Debug, Args)]
pub(crate) struct Rollback {
    /// The groups to roll back; by default, those of the last release.
    #[arg(value_name = "GROUP")]
    groups: Vec<GroupId>,
    /// The number of the release, from `levelhead history`.
    #[arg(long, value_name = "N")]
    to: Option<u64>,
    /// Undo the last `env set` or `env unset`, and keep the code.
    #[arg(long, conflicts_with_all = ["groups", "to"])]
    env: bool,
    #[command(flatten)]
    change: ChangeFlags,
}

pub(crate) async fn roll_back(context: &Context, args: Rollback) -> Outcome {
    let Rollback { groups, to, env, change } = args;
    if env {
        let words = ["rollback --env", ""];
        // Nothing refuses a rollback.
        let allowed = reconciler_core::hazard::Hazard::ALL.into_iter().collect();
        return super::env::apply(context, &VariablesRequest::Undo, words, allowed, &change).await;
    }

    let names = groups.iter().map(|group| format!(" {group}"));
    let words: String = names.chain(to.map(|number| format!(" --to {number}"))).collect();

    // An update in progress is reversed as an operation, which also checks the restored nodes.
    let edit = if to.is_none() && !groups.is_empty() && are_updating(context, &groups).await? {
        Edit::Rollback { groups }
    } else {
        Edit::Restore { groups, to }
    };
    entry::run(context, edit, &format!("rollback{words}"), &change.how, &change.flags).await
}

async fn are_updating(context: &Context, names: &[GroupId]) -> Result<bool, Failure> {
    context.migrate_journal()?;
    let view = context.query(query::Run).await?;
    let is_updating = |name: &GroupId| {
        view.groups.iter().any(|group| group.group == *name && group.update.is_some())
    };
    Ok(names.iter().all(is_updating))
}
