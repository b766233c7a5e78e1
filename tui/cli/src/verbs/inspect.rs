//! Verbs that show a run. Doc comments here are help text.

use std::time::Duration;

use clap::Subcommand;
use tui_inspect::{
    events, explain, explain_past, export, logs, metrics, offers, port, status, status_all, top,
    trace, watch,
};
use tui_session::{
    args::{
        flags::{FileArg, FileFlag},
        values::{ConsoleFlags, NameKind, WaitCondition, duration, wait_condition},
    },
    output::exit::Outcome,
    target::Target,
};

use crate::{
    commands::{deploy::wait, setup::names},
    interactive::console,
};

#[derive(Debug, Subcommand)]
pub(crate) enum InspectVerb {
    /// Show the status of groups and nodes.
    #[command(visible_alias = "ps")]
    Status(status::StatusArgs),
    /// List the releases that were deployed.
    History(tui_release::history::History),
    /// Show the run's event history.
    Events(events::Events),
    /// Print node status changes as they happen.
    Watch {
        #[command(flatten)]
        file: FileArg,
    },
    /// Wait until the run matches its desired state.
    Wait {
        /// Wait only until the nodes of these groups are ready. A word with `/` or `.`, or the name of
        /// an existing file, is the cluster file.
        #[arg(id = "names_or_file", value_name = "GROUP|FILE", conflicts_with = "what")]
        groups: Vec<reconciler_core::id::GroupId>,
        #[command(flatten)]
        file: FileFlag,
        /// Condition to wait for: `converged`, or `driver` for a driver to start.
        #[arg(long = "for", value_name = "CONDITION", default_value = "converged", value_parser = wait_condition)]
        what: WaitCondition,
        /// Exit with 75 if the condition is not met within this time.
        #[arg(long, value_name = "TIME", default_value = "10m", value_parser = duration)]
        timeout: Duration,
    },
    /// Explain a node's status and what it is waiting for.
    Explain {
        /// A node such as `web-0`, a group, or a resource such as `volume.data`.
        #[arg(value_name = "GROUP|NODE")]
        subject: String,
        /// Print one line per node.
        #[arg(long)]
        short: bool,
        /// Explain an earlier moment: a pass (42), an age (10m), a local time (14:05) or a date and time.
        #[arg(long, value_name = "PASS|TIME", value_parser = explain_past::moment)]
        at: Option<driver_protocol::Moment>,
        #[command(flatten)]
        file: FileFlag,
    },
    /// Show the CPU, memory, restarts and uptime of nodes.
    Top(top::Top),
    /// Print the run's Prometheus metrics.
    Metrics(metrics::Metrics),
    /// Draw the timeline of an operation.
    Trace(trace::Trace),
    /// Print the address of a service.
    Port(port::Port),
    /// List the machines that `up` could rent for a group, with prices.
    Offers(offers::Offers),
    /// Print the file with the current node counts, or save them to it.
    Export {
        #[command(flatten)]
        file: FileArg,
        /// Update the file in place instead of printing it.
        #[arg(long)]
        write: bool,
    },
    /// Show the output of nodes.
    Logs(logs::args::Logs),
    /// Open the full-screen dashboard.
    Console {
        #[command(flatten)]
        file: FileArg,
        #[command(flatten)]
        how: ConsoleFlags,
    },
    /// Print names for shell completion, one per line.
    #[command(hide = true)]
    Names {
        /// The kind of name to print.
        what: NameKind,
        #[command(flatten)]
        file: FileFlag,
    },
}

impl InspectVerb {
    pub(crate) async fn run(self, target: &Target<'_>) -> Outcome {
        match self {
            Self::Status(args) if args.all => {
                let target = target.local("status --all")?;
                Box::pin(status_all::run(target, args.prune)).await
            }
            Self::Status(args) => {
                let target = target.local_if(args.fixture, "status --fixture")?;
                status::run(&target.lenient()?, &args).await
            }
            Self::History(_) => tui_release::history::run(&target.lenient()?).await,
            Self::Events(args) => events::run(&target.lenient()?, &args).await,
            Self::Watch { .. } => watch::run(&target.lenient()?).await,
            Self::Wait { groups, what, timeout, .. } => {
                let what = if groups.is_empty() { what } else { WaitCondition::Ready(groups) };
                wait::run(&target.lenient()?, &what, timeout).await
            }
            Self::Explain { subject, short, at: Some(moment), .. } => {
                explain_past::run(&target.lenient()?, &subject, moment, short).await
            }
            Self::Explain { subject, short, at: None, .. } => {
                explain::run(&target.lenient()?, &subject, short).await
            }
            Self::Top(args) => top::run(&target.lenient()?, &args).await,
            Self::Metrics(args) => metrics::run(&target.lenient()?, &args).await,
            Self::Trace(args) => trace::run(&target.lenient()?, &args).await,
            Self::Port(args) => port::run(&target.lenient()?, &args).await,
            Self::Offers(args) => offers::run(&target.local("offers")?.open()?, &args).await,
            Self::Export { write, .. } => export::run(&target.open()?, write).await,
            Self::Logs(args) => logs::command::run(&target.lenient()?, &args).await,
            Self::Console { how, .. } => match &how.replay {
                Some(record) => console::replay(target.global, target.file, &how, record).await,
                None if how.read_only => {
                    Box::pin(console::run(&target.lenient()?.into(), &how, None)).await
                }
                None => Box::pin(console::run(&target.for_console()?.into(), &how, None)).await,
            },
            Self::Names { what, .. } => names::run(&target.lenient()?, what).await,
        }
    }
}
