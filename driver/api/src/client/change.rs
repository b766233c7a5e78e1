//! Plans and confirms changes through the API.

use driver_protocol::{
    Accepted, Change, Consent, Edit, Plan, Requester,
    released::{self, AcceptedView, PlanView},
};
use reconciler_core::id::{Generation, PlanHash};

use super::{
    error::{CallError, RequestError},
    http::Client,
    old_changes::Needed,
};
use crate::wire::{ApplyCall, PlanCall};

impl Client {
    /// Plans `change` without changing anything.
    #[doc(hidden)]
    pub async fn propose(&self, change: Change) -> Result<Plan, RequestError> {
        self.refuse_unknown_keys(&change).await?;
        let needed = Needed::by(&change);
        match self.post("/v1/plan", &PlanCall::from(change)).await {
            Ok(plan) => Ok(plan),
            Err(error) => Err(self.explain_old_driver(error, needed).await),
        }
    }

    /// Applies `change` if `consent` covers its current plan.
    #[doc(hidden)]
    pub async fn confirm(
        &self,
        mut change: Change,
        consent: Consent,
        source: Requester,
    ) -> Result<Accepted, RequestError> {
        self.refuse_unknown_keys(&change).await?;
        // An earlier driver would refuse the field, and nothing may refuse `down`.
        if !change.stop_graces.is_empty() && self.predates("0.2.0").await? {
            change.stop_graces.clear();
        }

        let needed = Needed::by(&change);
        match self.change("/v1/apply", &ApplyCall::new(change, consent, source)).await {
            Ok(accepted) => Ok(accepted),
            Err(error) => Err(self.explain_old_driver(error, needed).await),
        }
    }
}

/// The released methods, as conversions.
impl Client {
    /// Returns the plan for `edit` without applying it.
    ///
    /// # Errors
    ///
    /// Fails if the driver refuses the request or does not respond.
    pub async fn plan(&self, edit: released::Edit) -> Result<PlanView, CallError> {
        Ok(self.propose(Edit::from(edit).into()).await?.into())
    }

    /// Applies `edit` if its plan still has the given `hash`.
    ///
    /// # Errors
    ///
    /// Fails if the driver refuses the request or does not respond.
    pub async fn apply(
        &self,
        edit: released::Edit,
        hash: PlanHash,
        source: Requester,
    ) -> Result<Generation, CallError> {
        Ok(self.accept(edit, Consent::to(hash), source).await?.generation)
    }

    /// Applies `edit` if `consent` covers its current plan.
    ///
    /// # Errors
    ///
    /// Fails if the driver refuses the request or does not respond.
    pub async fn accept(
        &self,
        edit: released::Edit,
        consent: Consent,
        source: Requester,
    ) -> Result<AcceptedView, CallError> {
        Ok(self.confirm(Edit::from(edit).into(), consent, source).await?.into())
    }
}
