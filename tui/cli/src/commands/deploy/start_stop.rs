//! `levelhead stop`, `start`, `restart`, `run` and `rm`.

use clap::Args;
use driver_protocol::{Edit, GroupView};
use reconciler_core::id::GroupId;
use tui_change::change::entry;
use tui_inspect::status;
use tui_session::{
    args::flags::{ChangeFlags, Volumes},
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

use super::old_code::note_for_restart;
use crate::args::habits::COMMAND_AFTER_DASHES;

/// The groups and nodes that `stop`, `start` and `restart` act on.
#[derive(Debug, Args)]
pub(crate) struct Subjects {
    /// Groups such as `web`, or single nodes such as `web-0`.
    #[arg(value_name = "GROUP|NODE", required_unless_present = "all")]
    names: Vec<String>,
    /// Every group of the run. `restart` leaves out jobs and stopped groups.
    #[arg(short, long, conflicts_with = "names")]
    all: bool,
}

impl Subjects {
    /// The given names or, with `--all`, the live groups that `verb` applies to.
    async fn resolve(
        self,
        context: &Context,
        verb: &str,
        applies: fn(&GroupView) -> bool,
    ) -> Result<Vec<String>, Failure> {
        if !self.all {
            return Ok(self.names);
        }
        context.migrate_journal()?;
        let view = status::view(context).await?;
        let groups = view.groups.iter().filter(|group| group.want > 0 && applies(group));
        let names: Vec<String> = groups.map(|group| group.group.to_string()).collect();
        if names.is_empty() && verb != "stop" {
            let next = if view.has_work() { "levelhead status" } else { "levelhead up" };
            let text = format!("the run has no nodes to {verb}");
            return Err(Failure::new(Exit::Invalid, text).hint(next));
        }
        Ok(names)
    }
}

/// The arguments of `restart`.
#[derive(Debug, Args)]
pub(crate) struct RestartArgs {
    #[command(flatten)]
    subjects: Subjects,
    /// Replace the nodes of whole groups as an update does, and roll back if the new ones fail.
    #[arg(long)]
    rolling: bool,
}

/// A verb with the groups or slots that it names.
pub(crate) enum Action {
    Stop(Subjects),
    Start(Subjects),
    Restart(RestartArgs),
    Run(Vec<GroupId>),
    Remove(Vec<GroupId>, Volumes),
}

pub(crate) async fn run(context: &Context, action: Action, change: &ChangeFlags) -> Outcome {
    let (words, edit) = match action {
        Action::Stop(subjects) => {
            let subjects = subjects.resolve(context, "stop", |_| true).await?;
            if subjects.is_empty() {
                print::note("nothing to do: the run has no nodes");
                return Ok(Exit::Done);
            }
            (words("stop", &subjects), Edit::Stop { subjects })
        }
        Action::Start(subjects) => {
            let subjects = subjects.resolve(context, "start", |_| true).await?;
            (words("start", &subjects), Edit::Start { subjects })
        }
        Action::Restart(RestartArgs { subjects, rolling }) => {
            // Restarting a job runs it again, which should never happen in passing.
            let serves = |group: &GroupView| group.completed.is_none() && group.off < group.want;
            let subjects = subjects.resolve(context, "restart", serves).await?;
            return restart(context, &subjects, rolling, change).await;
        }
        Action::Run(groups) => {
            let is_known = |group| context.loaded.shape.group(group).is_some();
            let looks_like_command =
                matches!(&groups[..], [first, second, ..] if is_known(first) && !is_known(second));
            let (words, edit) = (words("run", &groups), Edit::Run { groups });
            let outcome = entry::run(context, edit, &words, &change.how, &change.flags).await;
            return outcome.map_err(|failure| {
                let is_misread = looks_like_command && failure.exit == Exit::Invalid;
                if is_misread { failure.hint(COMMAND_AFTER_DASHES) } else { failure }
            });
        }
        Action::Remove(groups, data) => {
            let (words, edit) = (words("rm", &groups), Edit::Remove { groups });
            return entry::removing(context, edit, &words, data, &change.how, &change.flags).await;
        }
    };
    entry::run(context, edit, &words, &change.how, &change.flags).await
}

async fn restart(
    context: &Context,
    names: &[String],
    rolling: bool,
    change: &ChangeFlags,
) -> Outcome {
    let subjects = names.to_vec();
    let (words, edit) = if rolling {
        (words("restart --rolling", names), Edit::RollingRestart { subjects })
    } else {
        (words("restart", names), Edit::Restart { subjects })
    };
    // A dry run ends with the command that confirms it.
    if change.how.dry_run {
        note_for_restart(context, names, false);
    }
    let outcome = entry::run(context, edit, &words, &change.how, &change.flags).await;
    // A restart may fail just because the fix is not deployed, so a failure gets the note too.
    if !change.how.dry_run {
        note_for_restart(context, names, matches!(outcome, Ok(Exit::Done)) && !change.flags.detach);
    }
    outcome
}

fn words(verb: &str, names: &[impl ToString]) -> String {
    let names: Vec<String> = names.iter().map(ToString::to_string).collect();
    format!("{verb} {}", names.join(" "))
}
