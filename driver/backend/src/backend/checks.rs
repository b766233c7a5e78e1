//! The checks of the backend around each call to a guarded provider.

use std::{
    future::ready,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{
    AccessError, BoxFuture, EffectContext, FailedProbe, ImageStore, Leased, Tunnels,
};
use reconciler_core::{
    effect::{Certainty, EffectFailure, FailureClass, Listing, NodeRequest},
    id::Uuid,
    image::StoredImage,
    observed::LeaseFacts,
    redact::Redacted,
    time::Millis,
};

use super::guard::Guard;

/// The check before an effect may use an id of this age, so that a burst of effects shares one
/// query.
const ID_MAX_AGE: Duration = Duration::from_millis(500);
/// How long a provider that points elsewhere is paused before the next try.
pub(super) const PAUSE: Millis = Millis::from_secs(2);

const ELSEWHERE: &str = "its engine is on another driver's machine";

pub(super) struct Guarded(pub(super) Arc<Guard>);

impl Guarded {
    /// Refuses an effect on another backend. That pauses the provider and counts against no node.
    pub(super) async fn admit(&self, lease: Option<&LeaseFacts>) -> Result<Instant, EffectFailure> {
        let now = Instant::now();
        self.0.refresh(now.checked_sub(ID_MAX_AGE).unwrap_or(now)).await;
        self.0.check_lease(lease).map_err(paused)?;
        Ok(Instant::now())
    }

    /// Runs an effect on `lease`. If `success_may_be_absence`, a success is verified like a
    /// failure.
    pub(super) async fn effect<T>(
        &self,
        lease: &LeaseFacts,
        success_may_be_absence: bool,
        effect: impl Future<Output = Result<T, EffectFailure>>,
    ) -> Result<T, EffectFailure> {
        if self.0.is_gone().await {
            return Err(self.0.lease_is_gone());
        }
        let began = self.admit(Some(lease)).await?;
        let result = effect.await;
        if result.as_ref().map_or_else(may_be_absence, |_| success_may_be_absence) {
            self.0.vouch(began).await.map_err(unknown_outcome)?;
        } else {
            self.0.note_reported(began);
            self.0.check_lease(Some(lease)).map_err(unknown_outcome)?;
        }
        result
    }

    pub(super) async fn create(
        &self,
        ctx: &EffectContext,
        request: &NodeRequest,
    ) -> Result<Leased, EffectFailure> {
        let guard = &self.0;
        if guard.is_gone().await {
            let class = FailureClass::RateLimited { retry_after: Millis::ZERO };
            return Err(EffectFailure { class, ..guard.lease_is_gone() });
        }
        let began = self.admit(None).await?;
        let unwritten = |error| paused(format!("cannot record the backend: {error}").into());
        let before = guard.bind_async().await.map_err(unwritten)?;
        let mut leased = guard.provider.create_lease(ctx, request).await?;
        let _unreachable = guard.vouch(began).await;
        if let Err(why) = guard.check_lease(None) {
            // The backend changed during the call. No record could find this lease again, so give
            // it back now.
            let outcome = match guard.provider.destroy_lease(ctx, &leased.lease).await {
                Ok(()) => "nothing is left there",
                Err(_) => "remove it there by hand",
            };
            let text = format!(
                "lease {} may have gone to another backend ({outcome}); {why}",
                leased.lease.id
            );
            return Err(unknown_outcome(text.into()));
        }
        // The response may have brought the first id.
        guard.bind_async().await.unwrap_or(before).stamp(&mut leased.lease);
        Ok(leased)
    }

    pub(super) async fn list(&self, run: Uuid) -> Listing {
        let (guard, began) = (&self.0, Instant::now());
        if let Err(mismatch) = guard.check_machine() {
            return Listing::Unknown(guard.reason(&mismatch));
        }
        guard.reread_gone();
        if guard.is_gone().await {
            return Listing::Complete(Vec::new());
        }
        let mut listing = guard.provider.list_owned(run).await;
        guard.seek_proof(&listing).await;
        let (Listing::Complete(owned) | Listing::Partial(owned, _)) = &mut listing else {
            guard.note_reported(began);
            let moved = guard.check().err().filter(|it| guard.refusal(it).is_some());
            return moved.map_or(listing, |mismatch| Listing::Unknown(guard.reason(&mismatch)));
        };
        if let Err(why) = guard.vouch(began).await {
            return Listing::Unknown(why);
        }
        if !owned.is_empty() || !guard.binding().held().is_empty() {
            let record = guard.bind_async().await.unwrap_or_else(|error| {
                tracing::warn!(provider = %guard.name, %error, "cannot record the backend");
                guard.binding().wanted_record()
            });
            for one in owned {
                record.stamp(&mut one.lease);
            }
        }
        listing
    }
}

/// Stands for the missing way to the nodes of another machine, so that a failed probe does not
/// count against them.
impl Tunnels for Guarded {
    fn route<'a>(
        &'a self,
        _request: &'a NodeRequest,
        _lease: Option<&'a LeaseFacts>,
        target: SocketAddr,
    ) -> BoxFuture<'a, Result<SocketAddr, EffectFailure>> {
        Box::pin(ready(self.0.check_lease(None).map(|()| target).map_err(paused)))
    }

    fn check<'a>(&'a self, _probe: FailedProbe<'a>) -> BoxFuture<'a, Result<(), Redacted>> {
        Box::pin(ready(self.0.check_lease(None)))
    }
}

/// True for a failure that another backend would give for a lease that it does not have.
pub(super) const fn may_be_absence(failure: &EffectFailure) -> bool {
    matches!(failure.class, FailureClass::NotFound | FailureClass::Invalid | FailureClass::Workload)
}

pub(super) const fn paused(message: Redacted) -> EffectFailure {
    let class = FailureClass::RateLimited { retry_after: PAUSE };
    EffectFailure { certainty: Certainty::Definite, class, message }
}

pub(super) const fn unknown_outcome(message: Redacted) -> EffectFailure {
    EffectFailure { certainty: Certainty::Ambiguous, class: FailureClass::Unavailable, message }
}

/// Refuses every call about the images of an engine on another driver's machine.
impl ImageStore for Guarded {
    fn images(&self, _run: Uuid) -> BoxFuture<'_, Vec<Result<StoredImage, AccessError>>> {
        Box::pin(ready(vec![Err(AccessError::failed(ELSEWHERE))]))
    }

    fn remove_image<'a>(
        &'a self,
        _run: Uuid,
        _image: &'a StoredImage,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(ready(Err(AccessError::failed(ELSEWHERE))))
    }
}
