//! What a change has with it on its way; `converge` takes it along, and `follow` sees it to its end.

use driver::view::{Edit, PlanView};

use super::deadline::Patience;
use crate::cli::{
    args::flags::Going, commands::deploy::plan, output::exit::Failure, session::context::Context,
};

/// A change on its way, with the time that it has.
pub(crate) struct Way<'c> {
    pub(crate) context: &'c Context,
    pub(crate) going: &'c Going,
    pub(crate) patience: Patience,
}

impl<'c> Way<'c> {
    /// Begins now.
    pub(crate) fn new(context: &'c Context, going: &'c Going) -> Self {
        Self { context, going, patience: Patience::of(going.timeout) }
    }

    /// Plans `edit` in the time that there is.
    pub(crate) async fn planned(&self, edit: &Edit) -> Result<PlanView, Failure> {
        let planned = plan::dry_run(self.context, edit);
        self.patience.wait(&self.context.first_look("a plan"), planned).await?
    }
}
