//! Verbs that plan or change a run. Doc comments here are help text.

use std::path::PathBuf;

use clap::Subcommand;
use reconciler_core::id::GroupId;
use tui_change::plan;
use tui_session::{
    args::{
        flags::{ApplyFlags, ChangeFlags, ConfirmFlags, FileArg, UpdateArgs, Volumes},
        hash::HashPrefix,
        inputs::ResetFlags,
        values::{UpdateAction, count},
    },
    output::exit::Outcome,
    target::Target,
};

use crate::commands::deploy::{
    apply, down, env, migrate, scale, start_stop, start_stop::Action, supervision::Supervision, up,
    update,
};

#[derive(Debug, Subcommand)]
pub(crate) enum ChangeVerb {
    /// Show what `up` would change, without applying it.
    Plan {
        #[command(flatten)]
        file: FileArg,
        /// Use only the journal and contact no provider; the plan cannot be applied.
        #[arg(long)]
        offline: bool,
        /// Exit with 2 if there are changes, and 0 if there are none.
        #[arg(long)]
        detailed_exitcode: bool,
        /// Show instead what happens to the deployed run if this host dies.
        #[arg(long, value_name = "HOST", conflicts_with = "detailed_exitcode")]
        without: Option<String>,
        #[command(flatten)]
        reset: ResetFlags,
    },
    /// Apply the file, as `up` does, or a saved plan.
    Apply {
        #[command(flatten)]
        file: FileArg,
        /// The plan's hash, or at least its first 12 digits.
        #[arg(long, value_name = "HASH", conflicts_with = "plan")]
        confirm: Option<HashPrefix>,
        /// A file with the unedited output of `levelhead plan --json`.
        #[arg(long, value_name = "PLAN_FILE")]
        plan: Option<PathBuf>,
        #[command(flatten)]
        supervision: Supervision,
        #[command(flatten)]
        reset: ResetFlags,
        #[command(flatten)]
        flags: ApplyFlags,
    },
    /// Deploy: create, update or remove nodes to match the file.
    Up {
        #[command(flatten)]
        file: FileArg,
        #[command(flatten)]
        up: up::UpFlags,
        #[command(flatten)]
        how: ConfirmFlags,
        #[command(flatten)]
        reset: ResetFlags,
        #[command(flatten)]
        flags: ApplyFlags,
    },
    /// Run the project in the foreground, and reload it when you save.
    Dev(tui_dev::Dev),
    /// Stop and remove all nodes, keeping their data.
    Down(down::Down),
    /// Change the number of nodes in a group.
    Scale {
        /// New node counts, such as `web=5` or `web 5`.
        #[arg(value_name = "GROUP=N", required = true, value_parser = count)]
        counts: Vec<(GroupId, u32)>,
        #[command(flatten)]
        data: Volumes,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Stop nodes without removing them.
    Stop {
        #[command(flatten)]
        subjects: start_stop::Subjects,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Start stopped nodes.
    Start {
        #[command(flatten)]
        subjects: start_stop::Subjects,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Restart nodes in place, or replace them with --rolling.
    Restart {
        #[command(flatten)]
        what: start_stop::RestartArgs,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Run a job again, or a command in a new node.
    Run {
        /// Groups declared with `kind = "job"`, or any one group for a command.
        #[arg(value_name = "GROUP", required = true)]
        groups: Vec<GroupId>,
        #[command(flatten)]
        change: ChangeFlags,
        #[command(flatten)]
        one_off: tui_exec::one_off::OneOff,
    },
    /// Remove groups and all their nodes.
    Rm {
        /// The groups to remove.
        #[arg(value_name = "GROUP", required = true)]
        groups: Vec<GroupId>,
        #[command(flatten)]
        data: Volumes,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Pause or resume a rolling update.
    // The parser's own line would show a hidden flag.
    #[command(override_usage = "levelhead update [OPTIONS] <--pause|--resume> <GROUP>...")]
    Update {
        #[command(flatten)]
        what: UpdateAction,
        #[command(flatten)]
        args: UpdateArgs,
    },
    /// Resume a paused rolling update.
    Resume(UpdateArgs),
    /// Go back to an earlier release.
    Rollback(update::Rollback),
    /// Change or show the variables of a run on a server.
    #[command(subcommand)]
    Env(env::EnvVerb),
    /// Move a group to another provider.
    Migrate(migrate::Migrate),
}

impl ChangeVerb {
    pub(crate) async fn run(self, target: &Target<'_>) -> Outcome {
        let act =
            async |action, how| Box::pin(start_stop::run(&target.open()?, action, &how)).await;
        let update = async |what, args| Box::pin(update::run(&target.open()?, what, args)).await;
        match self {
            Self::Plan { without: Some(host), .. } => {
                tui_inspect::without::run(&target.local("plan --without")?.lenient()?, &host)
            }
            Self::Plan { offline, detailed_exitcode, reset, .. } => {
                let target = target.local_if(offline, "plan --offline")?;
                plan::run(&target.applying(reset)?, offline, detailed_exitcode).await
            }
            Self::Apply { confirm, plan, supervision, flags, reset, .. } => {
                let confirm = apply::Confirm { hash: confirm, plan };
                apply::run(target.applying(reset)?, confirm, supervision, reset.allowed(), &flags)
                    .await
            }
            Self::Up { up, how, flags, reset, .. } => {
                let context = target.applying(reset)?;
                if driver_config::stand_in::is_used(target.file) && !reset.force {
                    tui_dev::checkouts::check(&context, "up")?;
                }
                up::run(context, &up, reset.allowed(), &how, &flags).await
            }
            Self::Dev(_) => {
                unreachable!("`dev` has an exit code of its own, and is run before this")
            }
            Self::Down(args) => down::run(&target.for_down()?, &args).await,
            Self::Scale { counts, data, change } => {
                scale::run(&target.open()?, counts, data, &change).await
            }
            Self::Stop { subjects, change } => act(Action::Stop(subjects), change).await,
            Self::Start { subjects, change } => act(Action::Start(subjects), change).await,
            Self::Restart { what, change } => act(Action::Restart(what), change).await,
            Self::Run { groups, change, .. } => act(Action::Run(groups), change).await,
            Self::Rm { groups, data, change } => act(Action::Remove(groups, data), change).await,
            Self::Update { what, args } => update(what, args).await,
            Self::Resume(args) => update(UpdateAction::RESUME, args).await,
            Self::Rollback(args) => update::roll_back(&target.open()?, args).await,
            Self::Env(verb) => Box::pin(env::run(target, verb)).await,
            Self::Migrate(args) => migrate::run(&target.open()?, args).await,
        }
    }
}
