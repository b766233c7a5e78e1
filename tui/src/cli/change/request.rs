//! What a change has with it on its way; `converge` takes it along, and `follow` sees it to its end.

use driver::view::{Edit, PlanView};

use super::deadline::Deadline;
use crate::cli::{
    args::flags::ApplyFlags, commands::deploy::plan, output::exit::Failure,
    session::context::Context,
};

/// A change on its way, with the time that it has.
pub(crate) struct ChangeRequest<'c> {
    pub(crate) context: &'c Context,
    pub(crate) flags: &'c ApplyFlags,
    pub(crate) deadline: Deadline,
}

impl<'c> ChangeRequest<'c> {
    /// Begins now.
    pub(crate) fn new(context: &'c Context, flags: &'c ApplyFlags) -> Self {
        Self { context, flags, deadline: Deadline::of(flags.timeout) }
    }

    /// Plans `edit` in the time that there is.
    pub(crate) async fn planned(&self, edit: &Edit) -> Result<PlanView, Failure> {
        let planned = plan::dry_run(self.context, edit);
        self.deadline.wait(&self.context.waiting_for("a plan"), planned).await?
    }
}
