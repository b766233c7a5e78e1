//! `levelhead up`: applies the file and waits until the run matches it.

use crate::cli::{
    args::flags::{ApplyFlags, ConfirmFlags},
    change::entry,
    output::exit::Outcome,
    session::context::Context,
};

pub(crate) async fn run(context: &Context, how: &ConfirmFlags, flags: &ApplyFlags) -> Outcome {
    entry::run(context, context.file_edit()?, "up", how, flags).await
}
