//! The state that planning, applying and waiting share.

use driver::view::{Edit, PlanView};

use super::deadline::Deadline;
use crate::cli::{
    args::flags::ApplyFlags, commands::deploy::plan, output::exit::Failure,
    session::context::Context,
};

/// A change in progress, with its flags and deadline.
pub(crate) struct ChangeRequest<'c> {
    pub(crate) context: &'c Context,
    pub(crate) flags: &'c ApplyFlags,
    pub(crate) deadline: Deadline,
}

impl<'c> ChangeRequest<'c> {
    /// Starts the `--timeout` clock.
    pub(crate) fn new(context: &'c Context, flags: &'c ApplyFlags) -> Self {
        Self { context, flags, deadline: Deadline::of(flags.timeout) }
    }

    /// Plans `edit` within the deadline.
    pub(crate) async fn planned(&self, edit: &Edit) -> Result<PlanView, Failure> {
        let planned = plan::dry_run(self.context, edit);
        self.deadline.wait(&self.context.waiting_for("a plan"), planned).await?
    }
}
