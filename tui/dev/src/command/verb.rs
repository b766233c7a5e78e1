//! The arguments of `dev`, and its course from the start to Ctrl-C.

use std::ops::ControlFlow::{Break, Continue};

use reconciler_core::id::GroupId;
use tui_project::lookup;
use tui_session::{
    args::{flags::FileFlag, inputs::ResetFlags},
    output::exit::Failure,
    target::Target,
};

use super::{
    ending::{self, Signals},
    screen::{self, Console},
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
    /// Show the console in place of the output. Quitting it does what Ctrl-C does.
    #[arg(long, conflicts_with = "exec")]
    pub console: bool,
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
pub async fn run(target: &Target<'_>, args: &Dev, console: Option<Console>) -> Result<u8, Failure> {
    lookup::announce(target.local("dev")?.file);
    let project = args.open(target)?;
    let _lock = project.lock()?;
    let _log = project.context.log()?;
    let mut signals = Signals::listen()?;
    let mut session = Session::new(target, project, args)?;

    let outcome = Box::pin(develop(&mut session, &mut signals, console)).await;
    let ended = Box::pin(ending::end(&mut session, &mut signals)).await;
    ended.and(outcome)
}

async fn develop(
    session: &mut Session<'_>,
    signals: &mut Signals,
    console: Option<Console>,
) -> Result<u8, Failure> {
    // The console opens afterwards, so that the start can show its builds and ask its questions.
    let link = match signals.interrupting(Box::pin(session.start())).await? {
        Continue(link) => link,
        Break(exit) => return Ok(exit as u8),
    };
    if let Some(console) = console {
        return screen::show(session, link, signals, console).await;
    }

    match signals.interrupting(Box::pin(session.follow(link))).await? {
        Continue(code) => Ok(code),
        Break(exit) => Ok(exit as u8),
    }
}
