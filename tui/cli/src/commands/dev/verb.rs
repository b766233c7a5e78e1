//! The arguments of `dev`, and its course from the start to Ctrl-C.

use reconciler_core::id::GroupId;
use tui_session::{
    args::flags::FileFlag,
    output::exit::{Exit, Failure, Outcome},
};

use super::{
    ending::{self, Signals},
    project::Project,
    session::Session,
};
use crate::verbs::target::Target;

#[derive(Debug, clap::Args)]
pub(crate) struct Dev {
    /// The groups to start, along with those that they need [default: all].
    #[arg(value_name = "GROUP")]
    names_or_file: Vec<GroupId>,
    #[command(flatten)]
    file: FileFlag,
    /// Do not even ask about a plan that deletes data or costs money.
    #[arg(short, long)]
    yes: bool,
}

pub(crate) async fn run(target: &Target<'_>, args: &Dev) -> Outcome {
    let project = Project::open(target.local("dev")?, &args.names_or_file)?;
    project.check_names(&args.names_or_file)?;
    let _lock = project.lock()?;
    let _log = project.context.log()?;
    let mut signals = Signals::listen()?;
    let mut session = Session::new(target, project, &args.names_or_file, args.yes)?;
    let outcome: Result<Exit, Failure> = tokio::select! {
        biased;
        exit = signals.next() => Ok(exit),
        outcome = Box::pin(session.run()) => match outcome {
            // A setup has seen the signal first. It must not count again, as a second Ctrl-C.
            Err(failure) if matches!(failure.exit, Exit::Interrupted | Exit::Terminated) => Ok(signals.next().await),
            outcome => outcome,
        },
    };
    let ended = Box::pin(ending::end(&mut session, &mut signals)).await;
    ended.and(outcome)
}
