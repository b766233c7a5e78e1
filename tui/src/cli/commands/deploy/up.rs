//! `levelhead up`: plan, ask, go, and wait until everything is as the file says.

use crate::cli::{
    args::flags::{Confirming, Going},
    change::entry,
    output::exit::Outcome,
    session::context::Context,
};

/// Brings everything up.
pub(crate) async fn run(context: &Context, how: &Confirming, going: &Going) -> Outcome {
    entry::run(context, context.file_edit()?, "up", how, going).await
}
