//! The subcommands of `levelhead host`. Doc comments here are help text.

use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use driver_controller::StartMode;
use driver_hosts::renamed::{self, Candidate};
use driver_protocol::{Edit, HostAction};
use tui_change::change::entry;
use tui_project::host_setup::{self, HostSetup};
use tui_session::{
    args::flags::{ChangeFlags, FileFlag},
    context::Context,
    output::exit::{Exit, Failure, Outcome},
    target::Target,
};
use tui_text::command_hint::quoted;

use super::list;

#[derive(Debug, Subcommand)]
pub(crate) enum HostVerb {
    /// List the hosts, whether they are reachable, and their nodes.
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Install what the servers lack, such as Docker or packages.
    Setup(HostSetup),
    /// Place no new nodes on a host.
    Cordon(Hosts),
    /// Place nodes on a host again.
    Uncordon(Hosts),
    /// Cordon a host, and move its nodes to other hosts.
    Drain(Leaving),
    /// Give up on an unreachable host that will never return.
    Forget(Leaving),
}

#[derive(Debug, Args)]
pub(crate) struct Hosts {
    /// Names as `levelhead host list` shows them.
    #[arg(value_name = "HOST", required = true)]
    names: Vec<String>,
    #[command(flatten)]
    change: ChangeFlags,
}

#[derive(Debug, Args)]
pub(crate) struct Leaving {
    #[command(flatten)]
    hosts: Hosts,
    /// Also move nodes that have data on the host. They start empty; no data is deleted.
    #[arg(long)]
    abandon_data: bool,
}

/// How long a driver may need to find out whether a host that it has just lost still serves.
const CHECK_MAX: Duration = Duration::from_secs(40);

impl HostVerb {
    pub(crate) async fn run(self, target: &Target<'_>) -> Outcome {
        let (verb, action, hosts, abandon_data) = match self {
            Self::List { .. } => return list::run(&target.open()?).await,
            Self::Setup(args) => {
                return host_setup::run(
                    &args,
                    target.file,
                    target.local("host setup")?.global,
                    target.catalogue,
                )
                .await;
            }
            Self::Cordon(hosts) => ("cordon", HostAction::Cordon, hosts, false),
            Self::Uncordon(hosts) => ("uncordon", HostAction::Uncordon, hosts, false),
            Self::Drain(it) => ("drain", HostAction::Drain, it.hosts, it.abandon_data),
            Self::Forget(it) => ("forget", HostAction::Forget, it.hosts, it.abandon_data),
        };
        let Hosts { names, change } = hosts;
        let words: Vec<_> = names.iter().map(|name| quoted(name.as_ref())).collect();
        let flag = if abandon_data { " --abandon-data" } else { "" };
        let words = format!("host {verb} {}{flag}", words.join(" "));
        let context = target.open()?;
        if action == HostAction::Forget && !abandon_data {
            Box::pin(refuse_renamed(&context, &names)).await?;
        }

        let edit = Edit::Hosts { action, hosts: names, abandon_data };
        let deadline = Instant::now() + CHECK_MAX;
        loop {
            let outcome =
                entry::run(&context, edit.clone(), &words, &change.how, &change.flags).await;
            let is_early = action == HostAction::Forget
                && outcome.as_ref().is_err_and(|failure| failure.exit == Exit::Unavailable);
            if !is_early || Instant::now() >= deadline {
                return outcome;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
}

/// Forgetting a server that is still there would give up its live volumes for their last backups.
async fn refuse_renamed(context: &Context, names: &[String]) -> Result<(), Failure> {
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    for old in names {
        match renamed::find(&options, old).await {
            Some(Candidate::Same(new)) => {
                let text = format!("host {old} is not lost: the file lists that server as {new}");
                let hint = format!(
                    "call it `{old}` again everywhere in the file, change only its `address`, and run `levelhead up`"
                );
                return Err(Failure::new(Exit::Refused, text).hint(hint));
            }
            Some(Candidate::Unknown(new)) => {
                let text = format!("the new host {new} does not answer, and may be {old} renamed");
                let hint = format!(
                    "repeat this when {new} answers, or leave it out of the file until {old} is forgotten"
                );
                return Err(Failure::new(Exit::Refused, text).hint(hint));
            }
            None => {}
        }
    }
    Ok(())
}
