//! `levelhead up`: plan, ask, go, and wait until everything is as the file says.

use crate::cli::{
    args::flags::{ApplyFlags, ConfirmFlags},
    change::entry,
    output::exit::Outcome,
    session::context::Context,
};

/// Brings everything up.
pub(crate) async fn run(context: &Context, how: &ConfirmFlags, flags: &ApplyFlags) -> Outcome {
    entry::run(context, context.file_edit()?, "up", how, flags).await
}
