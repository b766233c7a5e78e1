//! The verbs and their arguments. Doc comments here are help text; descriptions and examples are in
//! `help.txt`.

use std::{ffi::OsString, path::PathBuf, time::Duration};

use clap::{Parser, Subcommand};
use reconciler_core::id::GroupId;

use super::{
    flags::{ApplyFlags, ChangeFlags, ConfirmFlags, FileArg, FileFlag, UpdateArgs, Volumes},
    global::Global,
    hash::HashPrefix,
    inputs::ResetFlags,
    recovery::RecoveryCommand,
    values::{
        ConsoleFlags, ListenFlags, LogFormat, NameKind, UpdateAction, WaitCondition, count,
        duration, wait_condition,
    },
};
use crate::cli::commands::{
    repair::{journal::JournalVerb, ownership::OwnershipVerb},
    setup::{config::ConfigVerb, file::FileVerb, import::Import, token::TokenVerb},
};

/// Run processes and containers declared in one TOML file, and keep them running.
#[derive(Debug, Parser)]
#[command(name = "levelhead", version, about, long_about = None)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) verb: Option<Verb>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    #[command(flatten)]
    Standalone(StandaloneVerb),
    #[command(flatten)]
    Run(RunVerb),
    /// Run a workload on a node and report its health to the driver.
    Agent {
        /// Execute the workload as the child of the agent with this process ID.
        #[arg(long, value_name = "PID", hide = true)]
        below: Option<u32>,
        /// The program to run, and its arguments.
        #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
        command: Vec<OsString>,
    },
}

/// Verbs that need neither a driver nor the async runtime.
#[derive(Debug, Subcommand)]
pub(crate) enum StandaloneVerb {
    /// Create a starter cluster.toml.
    Init {
        #[command(flatten)]
        file: FileArg,
        /// Name of the run.
        #[arg(long, default_value = "local")]
        run: String,
        /// Print a new run UUID instead of writing a file.
        #[arg(long)]
        uuid: bool,
    },
    /// Convert a Compose file or a Procfile.
    Import(Import),
    /// Check the file for errors.
    Validate {
        #[command(flatten)]
        file: FileArg,
    },
    /// Print the file as it is resolved, or convert it to version 2.
    #[command(subcommand)]
    File(FileVerb),
    /// Verify, back up, restore or read the run's state database.
    #[command(subcommand)]
    Journal(JournalVerb),
    /// Show user settings and console key bindings.
    #[command(subcommand)]
    Config(ConfigVerb),
    /// Print a shell completion script.
    Completions {
        /// The shell to print the script for.
        shell: clap_complete::Shell,
    },
    /// Print the man page, or write all man pages to a directory.
    Man {
        /// Write one page per command into this directory.
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
    },
    /// Print the version.
    Version,
    /// Serve a tiny HTTP page, as an example workload.
    #[command(hide = true)]
    Node {
        /// Port to listen on at 127.0.0.1.
        #[arg(long)]
        port: u16,
    },
}

/// Verbs that operate on a run.
#[derive(Debug, Subcommand)]
pub(crate) enum RunVerb {
    /// Show what `up` would change, without changing anything.
    Plan {
        #[command(flatten)]
        file: FileArg,
        /// Use only the journal and contact no provider; the plan cannot be applied.
        #[arg(long)]
        offline: bool,
        /// Exit with 2 if there are changes, and 0 if there are none.
        #[arg(long)]
        detailed_exitcode: bool,
        #[command(flatten)]
        reset: ResetFlags,
    },
    /// Apply a plan that you reviewed earlier.
    Apply {
        #[command(flatten)]
        file: FileArg,
        /// The plan's hash, or at least its first 12 digits.
        #[arg(
            long,
            value_name = "HASH",
            required_unless_present = "plan",
            conflicts_with = "plan"
        )]
        confirm: Option<HashPrefix>,
        /// A file with the unedited output of `levelhead plan --json`.
        #[arg(long, value_name = "PLAN_FILE")]
        plan: Option<PathBuf>,
        #[command(flatten)]
        reset: ResetFlags,
        #[command(flatten)]
        flags: ApplyFlags,
    },
    /// Create, update or remove nodes to match the file.
    Up {
        #[command(flatten)]
        file: FileArg,
        #[command(flatten)]
        how: ConfirmFlags,
        #[command(flatten)]
        reset: ResetFlags,
        #[command(flatten)]
        flags: ApplyFlags,
    },
    /// Stop and remove all nodes, keeping their data.
    Down(crate::cli::commands::deploy::down::Down),
    /// Change the number of nodes in a group.
    Scale {
        /// New node counts, such as `web=5`.
        #[arg(value_name = "GROUP=N", required = true, value_parser = count)]
        counts: Vec<(GroupId, u32)>,
        #[command(flatten)]
        data: Volumes,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Stop nodes without removing them.
    Stop {
        /// Groups such as `web`, or single nodes such as `web-0`.
        #[arg(value_name = "GROUP|NODE", required = true)]
        subjects: Vec<String>,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Start stopped nodes.
    Start {
        /// Groups such as `web`, or single nodes such as `web-0`.
        #[arg(value_name = "GROUP|NODE", required = true)]
        subjects: Vec<String>,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Restart nodes in place, or replace them with --rolling.
    Restart {
        #[command(flatten)]
        what: crate::cli::commands::deploy::start_stop::RestartArgs,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Run a job again.
    Run {
        /// Groups declared with `kind = "job"`.
        #[arg(value_name = "GROUP", required = true)]
        groups: Vec<GroupId>,
        #[command(flatten)]
        change: ChangeFlags,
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
    /// Pause, resume or roll back a rolling update.
    Update {
        #[command(flatten)]
        what: UpdateAction,
        #[command(flatten)]
        args: UpdateArgs,
    },
    /// Resume a paused rolling update.
    Resume(UpdateArgs),
    /// Roll back an update to the previous revision.
    Rollback(UpdateArgs),
    /// Show the status of groups and nodes.
    Status {
        #[command(flatten)]
        file: FileArg,
        /// List only the nodes that have a problem.
        #[arg(long)]
        problems: bool,
        /// List all runs in the default state directory, one per line.
        #[arg(long, conflicts_with_all = ["problems", "file"])]
        all: bool,
        /// Print the journal's records in the test fixture format.
        #[arg(long, hide = true, conflicts_with_all = ["problems", "json", "watch"])]
        fixture: bool,
        /// Refresh on every change until interrupted. Needs a running driver.
        #[arg(long)]
        watch: bool,
    },
    /// Show who owns unfinished operations, or take one over.
    #[command(subcommand)]
    Ownership(OwnershipVerb),
    /// Print node status changes as they happen.
    Watch {
        #[command(flatten)]
        file: FileArg,
    },
    /// Wait until the run matches its desired state.
    Wait {
        #[command(flatten)]
        file: FileArg,
        /// Condition to wait for: `converged`, `generation=N`, `ready=GROUP` or `driver`.
        #[arg(long = "for", value_name = "CONDITION", default_value = "converged", value_parser = wait_condition)]
        what: WaitCondition,
        /// Exit with 75 if the condition is not met within this time.
        #[arg(long, value_name = "TIME", default_value = "10m", value_parser = duration)]
        timeout: Duration,
    },
    /// Manage access tokens for the driver's network API.
    #[command(subcommand)]
    Token(TokenVerb),
    /// Confirm a provider's backend after its settings changed.
    #[command(subcommand)]
    Provider(crate::cli::commands::repair::provider::ProviderVerb),
    /// List, back up, restore or delete volumes.
    #[command(subcommand)]
    Volume(crate::cli::commands::volume::VolumeVerb),
    /// Show the run's event history.
    Events {
        #[command(flatten)]
        file: FileArg,
        /// Start after the event with this sequence number. Not available with --attach.
        #[arg(long, value_name = "SEQ")]
        after: Option<u64>,
        /// Maximum number of events to show (up to 1000 with --attach).
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
        /// Keep printing new events.
        #[arg(long)]
        follow: bool,
    },
    /// Explain a node's status and what it is waiting for.
    Explain {
        /// A node such as `web-0`, a group, or a resource such as `volume.data`.
        #[arg(value_name = "GROUP|NODE")]
        subject: String,
        /// Print one line per node.
        #[arg(long)]
        short: bool,
        #[command(flatten)]
        file: FileFlag,
    },
    /// Print the address of a service.
    Port(crate::cli::commands::inspect::port::Port),
    /// Show a node's output.
    Logs {
        /// The node, such as `web-0`.
        #[arg(value_name = "NODE")]
        slot: String,
        #[command(flatten)]
        file: FileFlag,
        /// Keep printing new output, also after the node is replaced.
        #[arg(long)]
        follow: bool,
        /// Show the output of the last three finished attempts instead, oldest first.
        #[arg(long, conflicts_with = "follow")]
        previous: bool,
        /// Number of lines to show from the end of each log.
        #[arg(long, default_value_t = 200)]
        lines: usize,
    },
    /// Retry a node or group that is on hold.
    Release {
        /// Groups such as `web`, or single nodes such as `web-0`.
        #[arg(required = true, value_name = "GROUP|NODE")]
        subjects: Vec<String>,
        /// Release whatever holds there are now.
        #[arg(short, long, conflicts_with = "confirm")]
        yes: bool,
        #[command(flatten)]
        file: FileFlag,
        /// Release only the holds shown with this hash (at least its first 12 digits).
        #[arg(long, value_name = "HASH")]
        confirm: Option<HashPrefix>,
    },
    /// List, resume, roll back or close unfinished operations.
    #[command(args_conflicts_with_subcommands = true)]
    Recovery {
        #[command(flatten)]
        file: FileFlag,
        #[command(subcommand)]
        verb: Option<RecoveryCommand>,
    },
    /// Print the file with the current node counts, or save them to it.
    Export {
        #[command(flatten)]
        file: FileArg,
        /// Update the file in place instead of printing it.
        #[arg(long)]
        write: bool,
    },
    /// Supervise the run in the foreground.
    Driver {
        #[command(flatten)]
        file: FileArg,
        /// Minimum time between reconcile passes, to slow the driver down.
        #[arg(long, value_name = "TIME", default_value = "0ms", value_parser = duration)]
        pace: Duration,
        /// Format of the log on stderr.
        #[arg(long, default_value = "text")]
        log_format: LogFormat,
        #[command(flatten)]
        listening: ListenFlags,
    },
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
    /// Check the local setup, or test a provider.
    Doctor {
        #[command(flatten)]
        file: FileFlag,
        /// Run the conformance checks on this provider. They create and remove real nodes.
        #[arg(long, value_name = "NAME")]
        provider: Option<String>,
    },
}

impl RunVerb {
    /// The flags of a verb that plans or applies the file, and `None` for any other.
    pub(crate) const fn reset_flags(&self) -> Option<ResetFlags> {
        if let Self::Plan { reset, .. } | Self::Apply { reset, .. } | Self::Up { reset, .. } = self
        {
            Some(*reset)
        } else {
            None
        }
    }
}
