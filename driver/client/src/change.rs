//! Plans and confirms changes, through an embedded or attached driver or from the journal.

use driver_api::RequestError;
use driver_controller::{options::Options, snapshot::orphans};
use driver_event_loop::providers::StartError;
use driver_planner::plan::{deploy::FollowedTags, secrets::RunningSecrets};
use driver_protocol::{Accepted, Change, Consent, Plan, Refusal, Requester};
use executor_dispatch::supply::Verifier;

use super::{
    connection::DriverClient,
    offline::{Offline, OfflineError},
    offline_inspect::{images, observe},
};

/// An error from planning without a driver.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// A provider cannot be built.
    #[error(transparent)]
    Start(#[from] StartError),
    #[error(transparent)]
    Refused(#[from] Refusal),
}

impl From<PlanError> for OfflineError {
    fn from(error: PlanError) -> Self {
        match error {
            PlanError::Start(error) => error.into(),
            PlanError::Refused(refusal) => refusal.into(),
        }
    }
}

impl From<Refusal> for OfflineError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal.into())
    }
}

impl DriverClient {
    /// Plans `change` without changing anything.
    #[doc(hidden)]
    pub async fn propose(&self, change: Change) -> Result<Plan, RequestError> {
        match self {
            Self::Embedded(handle) => Ok(handle.propose(change).await?),
            Self::Attached(client) => client.propose(change).await,
        }
    }

    /// Applies `change` if `consent` covers its current plan. Returns once it is in the journal.
    #[doc(hidden)]
    pub async fn confirm(
        &self,
        change: Change,
        consent: Consent,
        source: Requester,
    ) -> Result<Accepted, RequestError> {
        match self {
            Self::Embedded(handle) => Ok(handle.confirm(change, consent, source).await?),
            Self::Attached(client) => client.confirm(change, consent, source).await,
        }
    }
}

impl Offline {
    /// Observes every provider and plans `change`. The hash is the one that a driver computes for
    /// the same state.
    #[doc(hidden)]
    pub async fn propose(&self, options: &Options, mut change: Change) -> Result<Plan, PlanError> {
        let edit = &change.edit;
        let (providers, mut state) = self.checked_controller(options, true)?;
        observe(&mut state, options, &providers, Some(&change), |state| {
            state.state().recovery_inspections(edit)
        })
        .await;
        state.providers().backends().check(state.cluster())?;
        driver_event_loop::inventory::gpus::observe(&mut state, options, &providers, edit).await;
        let tags = FollowedTags::of(edit, state.shape());
        tags.note_moved(&images(&providers, tags.lookups()).await, &mut change.edit);
        note_changed_secrets(&state, &mut change);
        let mut job = state.prepare_plan(&change, (options.clock)())?;
        let found = images(&providers, job.image_requests()).await;
        job.set_images(found)?;
        let (base_dir, clock) = (options.base_dir.clone(), std::sync::Arc::clone(&options.clock));
        let verifier = Verifier::new(providers.clone(), base_dir, clock);
        let (policy, subjects) = job.images.to_verify();
        job.images.supply.verified(verifier.verify_all(&policy, &subjects).await)?;
        for provider in state
            .providers()
            .providers_with_warnings(state.cluster())
            .iter()
            .filter_map(|name| providers.get(name))
        {
            job.add_warnings(provider.warnings(options.uuid).await.unwrap_or_default());
        }
        job.set_surveyed(driver_controller::snapshot::survey_files(job.survey(), &providers).await);
        let (view, (base, target)) = (job.view()?, job.shapes_to_check());
        driver_gateway::check(base, target, &providers, (options.clock)()).await?;
        Ok(view)
    }

    /// Plans `change` from the journal alone. The plan is marked as offline, and cannot be
    /// confirmed.
    #[doc(hidden)]
    pub fn propose_from_journal(
        &self,
        options: &Options,
        change: &Change,
    ) -> Result<Plan, PlanError> {
        let (_, mut state) = self.checked_controller(options, false)?;
        state.recall_orphans(
            orphans::remembered(&self.recovered, &self.event_details)
                .iter()
                .map(orphans::as_listed),
        );
        let mut change = change.clone();
        note_changed_secrets(&state, &mut change);
        let view = state.prepare_plan(&change, (options.clock)())?.view()?;
        Ok(Plan { offline: true, ..view })
    }
}

fn note_changed_secrets(controller: &driver_controller::Controller, change: &mut Change) {
    if let Some(secrets) = RunningSecrets::of(&change.edit, controller.state()) {
        secrets.note_changed(&mut change.edit);
    }
}
