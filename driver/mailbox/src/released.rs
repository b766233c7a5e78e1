//! The released methods of [`Handle`] that plan and apply, as conversions.

use driver_protocol::{
    Consent, Requester,
    released::{AcceptedView, Change, Edit, PlanView, Refusal},
};
use reconciler_core::id::{Generation, PlanHash};

use super::handle::Handle;

impl Handle {
    /// Plans `edit` without changing anything.
    ///
    /// # Errors
    /// Fails if the edit is invalid or forbidden, or if the driver is stopping.
    pub async fn plan(&self, edit: Edit) -> Result<PlanView, Refusal> {
        self.plan_change(edit.into()).await
    }

    /// Like [`plan`](Self::plan), for an edit with options.
    ///
    /// # Errors
    /// Fails if the change is invalid or forbidden, or if the driver is stopping.
    pub async fn plan_change(&self, change: Change) -> Result<PlanView, Refusal> {
        Ok(self.propose(change.try_into()?).await?.into())
    }

    /// Confirms the plan of `edit` that has `hash`, and returns the new generation.
    ///
    /// Returns once the change is in the journal. The nodes converge afterwards.
    ///
    /// # Errors
    /// Fails if the plan is stale or was already used. Nothing is changed then.
    pub async fn apply(
        &self,
        edit: Edit,
        hash: PlanHash,
        source: Requester,
    ) -> Result<Generation, Refusal> {
        Ok(self.accept(edit, Consent::to(hash), source).await?.generation)
    }

    /// Like [`apply`](Self::apply), but `consent` may also cover a plan that has changed since it
    /// was shown.
    ///
    /// # Errors
    /// Fails if `consent` does not cover the current plan. Nothing is changed then.
    pub async fn accept(
        &self,
        edit: Edit,
        consent: Consent,
        source: Requester,
    ) -> Result<AcceptedView, Refusal> {
        self.accept_change(edit.into(), consent, source).await
    }

    /// Like [`accept`](Self::accept), for an edit with options.
    ///
    /// # Errors
    /// Fails if `consent` does not cover the current plan. Nothing is changed then.
    pub async fn accept_change(
        &self,
        change: Change,
        consent: Consent,
        source: Requester,
    ) -> Result<AcceptedView, Refusal> {
        Ok(self.confirm(change.try_into()?, consent, source).await?.into())
    }
}
