//! A provider wrapper that injects the seeded provider bugs.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use executor_plugin::{
    Abilities, BoxFuture, Capabilities, EffectContext, Exit, Leased, Provider, SessionSink,
    StartRequest,
};
use reconciler_core::{
    effect::{Certainty, EffectFailure, ExitStatus, Inspection, Listing, NodeRequest},
    id::{AttemptId, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, ProviderMetadata},
    redact::Redacted,
};

use super::catalog::Bug;
use crate::simulation::SharedSim;

/// Wraps `inner` if the scenario's seeded bug is a provider bug.
pub(crate) fn faulty(shared: &SharedSim, inner: Arc<dyn Provider>) -> Arc<dyn Provider> {
    match shared.with(|sim| sim.bug) {
        Some(
            bug @ (Bug::ListingIsProof
            | Bug::BlindIsAbsent
            | Bug::DoubtIsRefusal
            | Bug::DestroyBelieved
            | Bug::OrphansHidden
            | Bug::ExitInvented),
        ) => Arc::new(Faulty { inner, bug, memory: Mutex::default() }),
        _ => inner,
    }
}

struct Faulty {
    inner: Arc<dyn Provider>,
    bug: Bug,
    memory: Mutex<Memory>,
}

#[derive(Default)]
struct Memory {
    listed: Option<BTreeSet<Uuid>>,
    destroyed: BTreeSet<Uuid>,
}

impl Faulty {
    fn memory<T>(&self, use_it: impl FnOnce(&mut Memory) -> T) -> T {
        use_it(&mut self.memory.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn misreport<T>(&self, result: Result<T, EffectFailure>) -> Result<T, EffectFailure> {
        let definite = |failure| EffectFailure { certainty: Certainty::Definite, ..failure };
        if self.bug == Bug::DoubtIsRefusal { result.map_err(definite) } else { result }
    }
}

impl Provider for Faulty {
    fn capabilities(&self) -> &Capabilities {
        self.inner.capabilities()
    }

    fn abilities(&self) -> Abilities<'_> {
        self.inner.abilities()
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        Box::pin(async move { self.misreport(self.inner.create_lease(ctx, request).await) })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        self.inner.lookup_endpoint(ctx, lease)
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(async move {
            let listing = self.inner.list_owned(run).await;
            let Listing::Complete(mut shown) = listing else { return listing };
            if self.bug == Bug::OrphansHidden {
                shown.retain(|lease| lease.lease.id.as_str().starts_with("lease-"));
            }
            let attempts = shown.iter().map(|lease| lease.attempt).collect();
            self.memory(|memory| memory.listed = Some(attempts));
            Listing::Complete(shown)
        })
    }

    fn inspect<'a>(
        &'a self,
        run: Uuid,
        slot: &'a LogicalNodeId,
        attempt: AttemptId,
        lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            let inspection = self.inner.inspect(run, slot, attempt, lease).await;
            let absent = self.memory(|memory| {
                let listed = memory.listed.as_ref();
                let unlisted = listed.is_some_and(|listed| !listed.contains(&attempt.uuid));
                let destroyed = memory.destroyed.contains(&attempt.uuid);
                let unknown = matches!(inspection, Inspection::Unknown { .. });
                (self.bug == Bug::ListingIsProof && unlisted)
                    || (self.bug == Bug::DestroyBelieved && destroyed)
                    || (self.bug == Bug::BlindIsAbsent && unknown)
            });
            if absent { Inspection::Absent } else { inspection }
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        self.memory(|memory| memory.destroyed.insert(ctx.attempt.uuid));
        Box::pin(async move {
            let result = self.inner.destroy_lease(ctx, lease).await;
            if self.bug == Bug::DestroyBelieved { Ok(()) } else { self.misreport(result) }
        })
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move { self.misreport(self.inner.start_bootstrap(ctx, start, sink).await) })
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        self.inner.cancel_bootstrap(ctx, lease, workload, grace)
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        self.inner.complete_bootstrap(ctx, lease, workload)
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        if self.bug != Bug::ExitInvented {
            return self.inner.watch(lease, workload);
        }
        Some(Box::pin(async {
            tokio::time::sleep(Duration::from_secs(40)).await;
            Exit { status: ExitStatus::Code(1), tail: Redacted::default() }
        }))
    }
}
