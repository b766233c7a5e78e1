//! A provider whose responses count only if they come from the backend of its leases.
//!
//! The backend is checked before an effect, so that none goes to the wrong place. It is checked
//! again after every response that claims an absence, because it can change at any moment.

use std::{
    collections::BTreeSet,
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use executor::plugin::{
    Backend, BoxFuture, Capabilities, EffectContext, Exit, ImageRequest, ImageResponse, Leased,
    ProbeCall, Provider, ResourceDirectory, ResourceHandler, SessionSink, StartRequest, Stopped,
    Warning,
};
use reconciler_core::{
    desired::NodeSpec,
    effect::{
        Certainty, EffectFailure, ExitStatus, FailureClass, HookRun, Inspection, Listing,
        NodeRequest,
    },
    id::{AttemptId, Fence, LogicalNodeId, ResourceKind, RevisionDigest, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
    time::Millis,
};
use tokio::sync::Notify;

use super::{guard::Guard, record::unstamped};

/// The check before an effect may use an id of this age, so that a burst of effects shares one
/// query.
const ID_MAX_AGE: Duration = Duration::from_millis(500);
/// How long a provider that points elsewhere is paused before the next try.
const PAUSE: Millis = Millis::from_secs(2);

pub(super) struct Guarded(pub(super) Arc<Guard>);

impl Guarded {
    /// Refuses an effect on another backend. That pauses the provider and counts against no node.
    async fn admit(&self, lease: Option<&LeaseFacts>) -> Result<Instant, EffectFailure> {
        let now = Instant::now();
        self.0.refresh(now.checked_sub(ID_MAX_AGE).unwrap_or(now)).await;
        self.0.check_lease(lease).map_err(paused)?;
        Ok(Instant::now())
    }

    /// Runs an effect on `lease`. If `success_may_be_absence`, a success is verified like a
    /// failure.
    async fn effect<T>(
        &self,
        lease: &LeaseFacts,
        success_may_be_absence: bool,
        effect: impl Future<Output = Result<T, EffectFailure>>,
    ) -> Result<T, EffectFailure> {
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

    async fn create(
        &self,
        ctx: &EffectContext,
        request: &NodeRequest,
    ) -> Result<Leased, EffectFailure> {
        let guard = &self.0;
        let began = self.admit(None).await?;
        let unwritten = |error| paused(format!("cannot record the backend: {error}").into());
        let before = guard.bind().map_err(unwritten)?;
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
        guard.bind().unwrap_or(before).stamp(&mut leased.lease);
        Ok(leased)
    }

    async fn list(&self, run: Uuid) -> Listing {
        let (guard, began) = (&self.0, Instant::now());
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
            let record = guard.bind().unwrap_or_else(|error| {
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

/// True for a failure that another backend would give for a lease that it does not have.
const fn may_be_absence(failure: &EffectFailure) -> bool {
    matches!(failure.class, FailureClass::NotFound | FailureClass::Invalid | FailureClass::Workload)
}

const fn paused(message: Redacted) -> EffectFailure {
    let class = FailureClass::RateLimited { retry_after: PAUSE };
    EffectFailure { certainty: Certainty::Definite, class, message }
}

pub(super) const fn unknown_outcome(message: Redacted) -> EffectFailure {
    EffectFailure { certainty: Certainty::Ambiguous, class: FailureClass::Unavailable, message }
}

// A default method would hide the provider's own implementation.
#[deny(clippy::missing_trait_methods)]
impl Provider for Guarded {
    fn capabilities(&self) -> &Capabilities {
        self.0.provider.capabilities()
    }

    fn is_cheap_to_inspect(&self) -> bool {
        self.0.provider.is_cheap_to_inspect()
    }

    fn backend(&self) -> Option<&dyn Backend> {
        self.0.provider.backend()
    }

    fn recognizes(&self, lease: &LeaseFacts) -> bool {
        self.0.provider.recognizes(lease)
    }

    fn image<'a>(&'a self, request: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        self.0.provider.image(request)
    }

    fn pulls(&self) -> Vec<executor::plugin::PullProgress> {
        self.0.provider.pulls()
    }

    fn retain_images(&self, run: Uuid, in_use: &BTreeSet<RevisionDigest>) {
        self.0.provider.retain_images(run, in_use);
    }

    fn warnings(&self, run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        self.0.provider.warnings(run)
    }

    fn warnings_stale(&self) -> Option<Arc<Notify>> {
        self.0.provider.warnings_stale()
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        Box::pin(self.create(ctx, request))
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        let call = async move { self.0.provider.lookup_endpoint(ctx, &unstamped(lease)).await };
        Box::pin(self.effect(lease, false, call))
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(self.list(run))
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            let (guard, began, own) = (&self.0, Instant::now(), lease.map(unstamped));
            let mut inspection = guard.provider.inspect(run, slot, attempt, own.as_ref()).await;
            let vouched = match &mut inspection {
                Inspection::Unknown { .. } => return inspection,
                Inspection::Absent => guard.vouch(began).await,
                Inspection::Present { lease: found, .. } => {
                    guard.note_reported(began);
                    if guard.check().is_err() {
                        guard.refresh(began).await;
                    }
                    guard.binding().wanted_record().stamp(found);
                    Ok(())
                }
            };
            vouched
                .and_then(|()| guard.check_lease(lease))
                .map_or_else(|why| Inspection::Unknown { why }, |()| inspection)
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        // The lease is forgotten only after an inspection, which is verified.
        let call = async move { self.0.provider.destroy_lease(ctx, &unstamped(lease)).await };
        Box::pin(self.effect(lease, false, call))
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let own = StartRequest { lease: unstamped(&start.lease), ..start.clone() };
        let call = async move { self.0.provider.start_bootstrap(ctx, &own, sink).await };
        Box::pin(self.effect(&start.lease, false, call))
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move { self.stop_workload(ctx, lease, workload, grace).await.map(drop) })
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>> {
        let own = unstamped(lease);
        let call = async move { self.0.provider.stop_workload(ctx, &own, workload, grace).await };
        Box::pin(self.effect(lease, true, call))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let own = unstamped(lease);
        let call = async move { self.0.provider.complete_bootstrap(ctx, &own, workload).await };
        Box::pin(self.effect(lease, false, call))
    }

    fn run_hook<'a>(
        &'a self,
        ctx: &'a EffectContext,
        run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let own = HookRun { lease: unstamped(&run.lease), ..run.clone() };
        let call = async move { self.0.provider.run_hook(ctx, &own).await };
        Box::pin(self.effect(&run.lease, false, call))
    }

    fn probe<'a>(&'a self, request: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        Box::pin(async move {
            let own = ProbeCall { lease: unstamped(&request.lease), ..request.clone() };
            let began = Instant::now();
            let answer = self.0.provider.probe(&own).await;
            if !matches!(answer, ProbeAnswer::Failed(_)) {
                return answer;
            }
            self.0.vouch(began).await.map_or_else(ProbeAnswer::Unknown, |()| answer)
        })
    }

    fn host_address<'a>(
        &'a self,
        spec: &'a NodeSpec,
    ) -> BoxFuture<'a, Result<IpAddr, EffectFailure>> {
        self.0.provider.host_address(spec)
    }

    fn relay(&self) -> Option<Duration> {
        self.0.provider.relay()
    }

    fn port_address<'a>(
        &'a self,
        lease: &'a LeaseFacts,
        endpoint: &'a Endpoint,
        port: u16,
    ) -> BoxFuture<'a, Result<(String, u16), Redacted>> {
        let own = unstamped(lease);
        Box::pin(async move { self.0.provider.port_address(&own, endpoint, port).await })
    }

    fn last_lines<'a>(&'a self, lease: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        Box::pin(async move { self.0.provider.last_lines(&unstamped(lease)).await })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        let (guard, lease, workload) = (Arc::clone(&self.0), unstamped(lease), workload.clone());
        let mut end = guard.provider.watch(&lease, &workload)?;
        Some(Box::pin(async move {
            loop {
                let exit = end.await;
                // An exit without a status may only mean that another backend does not know the
                // lease.
                if exit.status != ExitStatus::Unknown || guard.vouch(Instant::now()).await.is_ok() {
                    return exit;
                }
                tokio::time::sleep(Duration::from_millis(PAUSE.get())).await;
                let again = guard.provider.watch(&lease, &workload);
                end = again.unwrap_or_else(|| Box::pin(std::future::ready(exit)));
            }
        }))
    }

    fn resource_handler(&self, kind: ResourceKind) -> Option<&dyn ResourceHandler> {
        self.0.provider.resource_handler(kind).and(Some(self))
    }

    fn set_resources(&self, resources: ResourceDirectory) {
        self.0.provider.set_resources(resources);
    }

    fn serves(&self, slot: &LogicalNodeId, attempt: AttemptId) {
        self.0.provider.serves(slot, attempt);
    }

    fn forget(&self, slot: &LogicalNodeId, fence: Fence) {
        self.0.provider.forget(slot, fence);
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.0.provider.close()
    }
}
