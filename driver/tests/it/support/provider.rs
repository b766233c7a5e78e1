//! A fake provider backed by a [`World`]. Calls succeed unless a fault is scripted.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use executor::plugin::{
    BoxFuture, BuildError, Capabilities, EffectContext, Exit, Fencing, Leased, OptionProblem,
    ProbeCall, Provider, ProviderEnv, ProviderFactory, ProviderOptions, SessionSink, StartRequest,
};
use reconciler_core::{
    effect::{
        Certainty, CommandKind, EffectFailure, FailureClass, HookRun, Inspection, LeaseRevision,
        Listing, NodeRequest, OwnedLease, Site, WorkloadState,
    },
    id::{AttemptId, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, LeaseId, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};

use super::world::{CallBehavior, Lease, ListingMode, World, WorldState};

/// The `kind` of the fake provider.
pub(crate) const KIND: &str = "fake";

/// Builds providers that share one world.
pub(crate) struct Factory {
    pub(crate) world: World,
    pub(crate) listing_period: Duration,
}

impl ProviderFactory for Factory {
    fn kind(&self) -> &'static str {
        KIND
    }

    fn capabilities(&self, _options: &ProviderOptions) -> Capabilities {
        Capabilities {
            kind: KIND,
            version: 1,
            fencing: Fencing::Advisory,
            visibility: Duration::ZERO,
            listing_period: self.listing_period,
            rate: None,
            images: false,
            resources: false,
            hooks: true,
            probes: true,
            agents: true,
            secrets: false,
            mounts: Vec::new(),
        }
    }

    fn validate(&self, _options: &ProviderOptions) -> Vec<OptionProblem> {
        Vec::new()
    }

    fn build(
        &self,
        options: &ProviderOptions,
        provider_env: &ProviderEnv,
    ) -> Result<Arc<dyn Provider>, BuildError> {
        let name =
            provider_env.state_dir.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let (world, capabilities) = (self.world.clone(), self.capabilities(options));
        Ok(Arc::new(FakeProvider { world, name, capabilities }))
    }
}

/// The provider of `world`, for a caller that is no driver.
pub(crate) fn provider_of(world: World) -> impl Provider {
    FakeProvider { world, name: KIND.to_owned(), capabilities: Capabilities::new(KIND) }
}

struct FakeProvider {
    world: World,
    name: String,
    capabilities: Capabilities,
}

/// A definite failure of this class.
pub(crate) fn failure(class: FailureClass) -> EffectFailure {
    let message = Redacted::new("scripted fault");
    EffectFailure { certainty: Certainty::Definite, class, message }
}

fn ambiguous_failure() -> EffectFailure {
    EffectFailure { certainty: Certainty::Ambiguous, ..failure(FailureClass::TimedOut) }
}

fn id(attempt: AttemptId) -> String {
    format!("lease-{}", attempt.uuid)
}

fn facts(lease: &Lease) -> LeaseFacts {
    let id = LeaseId::new(&id(lease.attempt));
    LeaseFacts { id, fence: lease.fence, handle: ProviderMetadata::default() }
}

fn endpoint() -> Endpoint {
    Endpoint { host: "127.0.0.1".into(), ports: Arc::default() }
}

fn handle(session: u64) -> ProviderMetadata {
    ProviderMetadata::new(BTreeMap::from([("session".to_owned(), session.to_string())]))
}

fn workload(lease: &Lease) -> WorkloadState {
    match (lease.session, &lease.exit) {
        (None, _) => WorkloadState::Absent,
        (Some(_), Some(status)) => {
            WorkloadState::Exited { status: status.clone(), tail: Redacted::default() }
        }
        (Some(session), None) => WorkloadState::Running { workload: handle(session) },
    }
}

impl FakeProvider {
    /// Runs one effect, applying any scripted fault.
    async fn effect<T>(
        &self,
        ctx: &EffectContext,
        kind: CommandKind,
        act: impl FnOnce(&mut WorldState) -> Result<T, EffectFailure> + Send,
    ) -> Result<T, EffectFailure> {
        let busy = self.world.enter(ctx, kind);
        let turn = self.world.with(|state| state.turn(ctx, kind));
        let result = match turn {
            CallBehavior::Do => self.world.with(act),
            CallBehavior::Fail(failure) => Err(failure),
            CallBehavior::LoseResponse { done } => {
                let _lost = done.then(|| self.world.with(act));
                Err(ambiguous_failure())
            }
            CallBehavior::Panic { done } => {
                let _lost = done.then(|| self.world.with(act));
                drop(busy);
                std::panic::resume_unwind(Box::new("scripted fault"));
            }
            CallBehavior::FalseSuccess => self.world.with(|state| {
                let before = state.leases.clone();
                let result = act(state);
                state.leases = before;
                result
            }),
            CallBehavior::Block => {
                self.world.gate().await;
                self.world.with(act)
            }
            CallBehavior::Die { done } => {
                let _lost = done.then(|| self.world.with(act));
                std::future::pending().await
            }
        };
        drop(busy);
        result
    }
}

impl Provider for FakeProvider {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        let (provider, slot, attempt, fence) =
            (self.name.clone(), ctx.slot.clone(), ctx.attempt, ctx.fence);
        let revision = LeaseRevision::new(request.revision);
        Box::pin(self.effect(ctx, CommandKind::CreateLease, move |state| {
            let lease =
                Lease { provider, slot, attempt, fence, revision, session: None, exit: None };
            // A repeated idempotency key adopts the existing lease.
            if !state.leases.contains_key(&id(attempt)) {
                World::made(state, id(attempt), lease.clone());
            }
            Ok(Leased { lease: facts(&lease), endpoint: None })
        }))
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        Box::pin(self.effect(ctx, CommandKind::LookupEndpoint, |state| {
            let known = state.leases.contains_key(lease.id.as_str());
            if known { Ok(Some(endpoint())) } else { Err(failure(FailureClass::NotFound)) }
        }))
    }

    fn list_owned(&self, _run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(async {
            if self.world.with(|state| state.listing == ListingMode::Delayed) {
                self.world.gate().await;
            }
            self.world.with(|state| {
                state.listings += 1;
                let listing = state.listing;
                let owned = |(id, lease): (&String, &Lease)| OwnedLease {
                    slot: lease.slot.clone(),
                    attempt: lease.attempt.uuid,
                    fence: lease.fence,
                    revision: Some(lease.revision),
                    lease: LeaseFacts { id: LeaseId::new(id), ..facts(lease) },
                    site: Site::default(),
                    endpoint: None,
                    workload: match listing {
                        ListingMode::Accurate | ListingMode::Delayed => workload(lease),
                        ListingMode::AllExited => {
                            let status = reconciler_core::effect::ExitStatus::Unknown;
                            WorkloadState::Exited { status, tail: Redacted::default() }
                        }
                        ListingMode::LeasesOnly | ListingMode::Empty | ListingMode::Failing => {
                            WorkloadState::Unknown
                        }
                    },
                };
                let here = state.leases.iter().filter(|(_, lease)| lease.provider == self.name);
                match listing {
                    ListingMode::Accurate
                    | ListingMode::Delayed
                    | ListingMode::AllExited
                    | ListingMode::LeasesOnly => Listing::Complete(here.map(owned).collect()),
                    ListingMode::Empty => Listing::Complete(Vec::new()),
                    ListingMode::Failing => {
                        Listing::Unknown(Redacted::new("the backend is unreachable"))
                    }
                }
            })
        })
    }

    fn inspect<'a>(
        &'a self,
        _run: Uuid,
        _slot: &'a LogicalNodeId,
        attempt: AttemptId,
        _lease: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(async move {
            if self.world.with(|state| state.inspect_waits) {
                self.world.gate().await;
            }
            self.world.with(|state| match state.leases.get(&id(attempt)) {
                _any if state.inspect_fails => {
                    Inspection::Unknown { why: "the backend is unreachable".into() }
                }
                None => Inspection::Absent,
                Some(lease) => {
                    let hook = reconciler_core::effect::HookSight::Untold;
                    let workload = if state.hides_workloads {
                        WorkloadState::Unknown
                    } else {
                        workload(lease)
                    };
                    let lease = facts(lease);
                    Inspection::Present { lease, endpoint: None, workload, hook }
                }
            })
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(self.effect(ctx, CommandKind::DestroyLease, |state| {
            state.leases.remove(lease.id.as_str());
            Ok(())
        }))
    }

    fn start_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        _sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(self.effect(ctx, CommandKind::StartBootstrap, |state| {
            let lease = state.leases.get_mut(start.lease.id.as_str());
            let lease = lease.ok_or_else(|| failure(FailureClass::NotFound))?;
            let session = *lease.session.get_or_insert(start.session.get());
            Ok(handle(session))
        }))
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
        _grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(self.effect(ctx, CommandKind::CancelBootstrap, |state| {
            if let Some(lease) = state.leases.get_mut(lease.id.as_str()) {
                (lease.session, lease.exit) = (None, None);
            }
            Ok(())
        }))
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        _lease: &'a LeaseFacts,
        _workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(self.effect(ctx, CommandKind::BootstrapConvergenceObserved, |_| Ok(())))
    }

    fn run_hook<'a>(
        &'a self,
        _ctx: &'a EffectContext,
        _run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async { Ok(()) })
    }

    fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer> {
        let fails = self.world.with(|state| {
            state.probed.push((call.request.slot.to_string(), call.kind));
            state.failing.contains(&call.kind)
        });
        Box::pin(async move {
            if fails { ProbeAnswer::Failed("sick".into()) } else { ProbeAnswer::Passed }
        })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { self.world.with(|state| state.closed = true) })
    }

    fn watch(
        &self,
        lease: &LeaseFacts,
        _workload: &ProviderMetadata,
    ) -> Option<BoxFuture<'static, Exit>> {
        if !self.world.with(|state| state.watched) {
            return None;
        }
        let (world, id) = (self.world.clone(), lease.id.to_string());
        Some(Box::pin(async move {
            let status = world.ended(&id).await;
            Exit { status, tail: Redacted::default() }
        }))
    }
}
