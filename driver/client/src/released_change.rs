//! The released methods that plan and apply, as conversions.

use driver_api::CallError;
use driver_controller::options::Options;
use driver_protocol::{
    Consent, Requester,
    released::{AcceptedView, Change, Edit, PlanView},
};
use reconciler_core::id::{Generation, PlanHash};

use super::{
    connection::DriverClient,
    offline::{Offline, OfflineError},
};

impl DriverClient {
    /// Plans `edit` without changing anything.
    ///
    /// # Errors
    /// Fails if the driver refuses or does not respond.
    pub async fn plan(&self, edit: Edit) -> Result<PlanView, CallError> {
        self.plan_change(edit.into()).await
    }

    /// Like [`plan`](Self::plan), for an edit with options.
    ///
    /// # Errors
    /// Fails if the driver refuses or does not respond.
    pub async fn plan_change(&self, change: Change) -> Result<PlanView, CallError> {
        Ok(self.propose(change.try_into()?).await?.into())
    }

    /// Confirms the plan of `edit` that has `hash`. Returns once the change is in the journal.
    ///
    /// # Errors
    /// Fails if the driver refuses or does not respond.
    pub async fn apply(
        &self,
        edit: Edit,
        hash: PlanHash,
        source: Requester,
    ) -> Result<Generation, CallError> {
        Ok(self.accept(edit, Consent::to(hash), source).await?.generation)
    }

    /// Like [`apply`](Self::apply), but `consent` may also cover a plan that has changed since it
    /// was shown.
    ///
    /// # Errors
    /// Fails if the driver refuses or does not respond.
    pub async fn accept(
        &self,
        edit: Edit,
        consent: Consent,
        source: Requester,
    ) -> Result<AcceptedView, CallError> {
        self.accept_change(edit.into(), consent, source).await
    }

    /// Like [`accept`](Self::accept), for an edit with options.
    ///
    /// # Errors
    /// Fails if the driver refuses or does not respond.
    pub async fn accept_change(
        &self,
        change: Change,
        consent: Consent,
        source: Requester,
    ) -> Result<AcceptedView, CallError> {
        Ok(self.confirm(change.try_into()?, consent, source).await?.into())
    }
}

impl Offline {
    /// Observes every provider and plans `edit`. The hash is the one that a driver computes for the
    /// same state.
    ///
    /// # Errors
    /// Fails if a provider cannot be built, or if the edit is invalid or forbidden.
    pub async fn plan(&self, options: &Options, edit: &Edit) -> Result<PlanView, OfflineError> {
        self.plan_change(options, &edit.clone().into()).await
    }

    /// Like [`plan`](Self::plan), for an edit with options.
    ///
    /// # Errors
    /// Fails if a provider cannot be built, or if the change is invalid or forbidden.
    pub async fn plan_change(
        &self,
        options: &Options,
        change: &Change,
    ) -> Result<PlanView, OfflineError> {
        Ok(self.propose(options, change.clone().try_into()?).await?.into())
    }

    /// Plans `edit` from the journal alone. The plan is marked as offline, and cannot be confirmed.
    ///
    /// # Errors
    /// Fails if a provider cannot be built, or if the edit is invalid or forbidden.
    pub fn plan_from_journal(
        &self,
        options: &Options,
        edit: &Edit,
    ) -> Result<PlanView, OfflineError> {
        let change = driver_protocol::Edit::from(edit.clone()).into();
        Ok(self.propose_from_journal(options, &change)?.into())
    }
}
