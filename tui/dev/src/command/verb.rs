//! The arguments of `dev`, and its course from the start to Ctrl-C.

use reconciler_core::id::GroupId;
use tui_project::lookup;
use tui_session::{
    args::{flags::FileFlag, inputs::ResetFlags},
    output::exit::{Exit, Failure},
    target::Target,
};

use super::{
    ending::{self, Signals},
    session::Session,
};
use crate::{checkouts, project::Project};

#[derive(Debug, clap::Args)]
pub struct Dev {
    /// The groups to start, along with those that they need [default: all].
    #[arg(value_name = "GROUP")]
    pub(super) names_or_file: Vec<GroupId>,
    #[command(flatten)]
    file: FileFlag,
    /// Do not even ask about a plan that deletes data or costs money.
    #[arg(short, long)]
    pub yes: bool,
    /// Run this shell command once everything is ready, then stop, and exit with its status.
    #[arg(long, value_name = "COMMAND")]
    pub(super) exec: Option<String>,
    /// Start even if a volume or an address leads to the data of another checkout.
    #[arg(long)]
    force: bool,
}

impl Dev {
    pub fn open(&self, target: &Target<'_>) -> Result<Project, Failure> {
        let converted_from = lookup::convert(target.file)?;
        let flags = ResetFlags { is_development: true, ..ResetFlags::default() };
        let project = Project::new(target.applying(flags)?, &self.names_or_file, converted_from)?;
        if !self.force {
            checkouts::check(&project.context, "dev")?;
        }
        Ok(project)
    }
}

/// Returns the exit code.
pub async fn run(target: &Target<'_>, args: &Dev) -> Result<u8, Failure> {
    lookup::announce(target.local("dev")?.file);
    let project = args.open(target)?;
    let _lock = project.lock()?;
    let _log = project.context.log()?;
    let mut signals = Signals::listen()?;
    let mut session = Session::new(target, project, args)?;
    let outcome = tokio::select! {
        biased;
        exit = signals.next() => Ok(exit as u8),
        outcome = Box::pin(session.run()) => match outcome {
            // A setup has seen the signal first. It must not count again, as a second Ctrl-C.
            Err(failure) if matches!(failure.exit, Exit::Interrupted | Exit::Terminated) => Ok(signals.next().await as u8),
            outcome => outcome,
        },
    };
    let ended = Box::pin(ending::end(&mut session, &mut signals)).await;
    ended.and(outcome)
}
