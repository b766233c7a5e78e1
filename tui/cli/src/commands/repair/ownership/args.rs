//! The subcommands of `levelhead ownership`.

use clap::{Args, Subcommand};
use reconciler_core::ownership::{ControllerId, HandoffTarget};
use tui_session::{
    args::{flags::FileFlag, hash::HashPrefix},
    context::Context,
    output::exit::Outcome,
};

use super::{handoff, status};

#[derive(Debug, Subcommand)]
pub(crate) enum OwnershipVerb {
    /// Show the owner of each unfinished operation and each node.
    Status {
        #[command(flatten)]
        file: FileFlag,
    },
    /// Take over an operation whose owner's lease has expired.
    Handoff(HandoffArgs),
}

/// Identifies an operation exactly, so that a handoff fails if anything has changed.
#[derive(Debug, Args)]
pub(crate) struct HandoffArgs {
    /// The operation's number.
    #[arg(value_name = "OPERATION")]
    pub(crate) operation: u64,
    /// Hash of the plan that started the operation (at least its first 12 digits).
    #[arg(long, value_name = "HASH")]
    pub(crate) plan: HashPrefix,
    /// The term of the expired lease. Each new driver has a higher one.
    #[arg(long = "term", alias = "fence", value_name = "NUMBER")]
    pub(crate) fence: u64,
    /// The current owner.
    #[arg(long, value_name = "CONTROLLER")]
    pub(crate) owner: ControllerId,
    /// Expiry time of the lease, in milliseconds since 1970.
    #[arg(long, value_name = "MS")]
    pub(crate) until: u64,
    /// Action for the next driver to take on the operation: `resume` or `rollback`.
    #[arg(long, value_name = "ACTION")]
    pub(crate) to: HandoffTarget,
    /// Length of the new lease in seconds, from 1 to 900.
    #[arg(long, value_name = "SECONDS", default_value_t = 900)]
    pub(crate) lease: u64,
    #[command(flatten)]
    pub(crate) file: FileFlag,
}

pub(crate) fn run(context: &Context, verb: &OwnershipVerb) -> Outcome {
    match verb {
        OwnershipVerb::Status { .. } => status::run(context),
        OwnershipVerb::Handoff(args) => handoff::run(context, args),
    }
}
