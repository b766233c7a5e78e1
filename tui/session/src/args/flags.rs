//! Flags that several verbs share.

use std::{path::PathBuf, time::Duration};

use clap::Args;
use reconciler_core::id::GroupId;

use super::{hash::HashPrefix, values::duration};

/// The cluster file as a positional argument.
#[derive(Clone, Debug, Args)]
pub struct FileArg {
    /// Path to the cluster file. `-f FILE` works too.
    #[arg(value_name = "FILE", default_value = "cluster.toml", env = "LEVELHEAD_FILE")]
    pub file: PathBuf,
}

/// The cluster file as `--file`, for verbs that have other positional arguments.
#[derive(Clone, Debug, Default, Args)]
pub struct FileFlag {
    /// Path to the cluster file.
    #[arg(
        short,
        long,
        value_name = "FILE",
        default_value = "cluster.toml",
        env = "LEVELHEAD_FILE"
    )]
    pub(crate) file: PathBuf,
}

/// Flags that control how a plan is applied and waited for.
#[derive(Clone, Debug, Args)]
pub struct ApplyFlags {
    /// Apply the plan without asking for confirmation.
    #[arg(short, long)]
    pub yes: bool,
    /// The confirmation word that a guardrail requires, or the deletion of data that another folder uses.
    #[arg(long, value_name = "NAME")]
    pub typed: Option<String>,
    /// Apply the change outside the maintenance windows. The reason is journaled.
    #[arg(long, value_name = "REASON", value_parser = reason)]
    pub override_maintenance: Option<String>,
    /// Return once the change is accepted, without waiting for nodes. Needs a driver that stays.
    #[arg(long)]
    pub detach: bool,
    /// Stop waiting after this time and exit with 75. An accepted change is not undone.
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = duration)]
    pub timeout: Duration,
    /// Minimum time between reconcile passes, to slow the change down. Ignored if a driver is
    /// already running.
    #[arg(long, value_name = "TIME", default_value = "0ms", value_parser = duration)]
    pub pace: Duration,
}

/// Parses the value of `--override-maintenance`.
pub fn reason(text: &str) -> Result<String, &'static str> {
    let text = text.trim();
    if text.is_empty() { Err("say why the change cannot wait") } else { Ok(text.to_owned()) }
}

impl ApplyFlags {
    /// The flags of a change that a command makes without asking.
    pub const fn unasked(timeout: Duration) -> Self {
        Self {
            yes: true,
            typed: None,
            override_maintenance: None,
            detach: false,
            timeout,
            pace: Duration::ZERO,
        }
    }

    /// The confirmation word to send to the driver.
    pub fn confirmation(&self) -> Option<String> {
        self.typed.clone().or_else(|| self.yes.then(|| "yes".to_owned()))
    }
}

/// Flags that split a change into a review step and a confirmation step.
#[derive(Clone, Debug, Args)]
pub struct ConfirmFlags {
    /// Show the plan and its hash, without applying it.
    #[arg(long, conflicts_with_all = ["confirm", "yes"])]
    pub dry_run: bool,
    /// Apply only the plan with this hash (at least its first 12 digits).
    #[arg(long, value_name = "HASH", conflicts_with = "yes")]
    pub confirm: Option<HashPrefix>,
}

/// Whether slot data is deleted with the nodes.
#[derive(Clone, Copy, Debug, Args)]
pub struct Volumes {
    /// Also delete the data directories and volumes of the removed nodes, including data kept
    /// earlier. With `down`, this includes the volumes that the file declares.
    #[arg(short, long, conflicts_with = "detach")]
    pub volumes: bool,
}

/// The flags of every verb that changes named groups or nodes.
#[derive(Clone, Debug, Args)]
pub struct ChangeFlags {
    #[command(flatten)]
    pub(crate) file: FileFlag,
    #[command(flatten)]
    pub how: ConfirmFlags,
    #[command(flatten)]
    pub flags: ApplyFlags,
}

/// The arguments of `update`, `resume` and `rollback`.
#[derive(Debug, Args)]
pub struct UpdateArgs {
    /// The groups that are being updated.
    #[arg(value_name = "GROUP", required = true)]
    pub groups: Vec<GroupId>,
    #[command(flatten)]
    pub change: ChangeFlags,
}
