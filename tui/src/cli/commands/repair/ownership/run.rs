//! Dispatches the subcommands of `levelhead ownership`.

use super::{args::OwnershipVerb, handoff, status};
use crate::cli::{output::exit::Outcome, session::context::Context};

pub(crate) fn run(context: &Context, verb: &OwnershipVerb) -> Outcome {
    match verb {
        OwnershipVerb::Status { .. } => status::run(context),
        OwnershipVerb::Handoff(args) => handoff::run(context, args),
    }
}
