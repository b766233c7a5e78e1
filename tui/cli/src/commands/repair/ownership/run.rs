//! Dispatches the subcommands of `levelhead ownership`.

use tui_session::{context::Context, output::exit::Outcome};

use super::{args::OwnershipVerb, handoff, status};

pub(crate) fn run(context: &Context, verb: &OwnershipVerb) -> Outcome {
    match verb {
        OwnershipVerb::Status { .. } => status::run(context),
        OwnershipVerb::Handoff(args) => handoff::run(context, args),
    }
}
