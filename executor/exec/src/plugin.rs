//! Implements the two plugin traits by calling the user's program once per method.

use std::time::Duration;

use executor_kit::template::{TemplateError, Values};
use executor_plugin::{
    Abilities, AccessError, Backend, BoxFuture, Capabilities, EffectContext, Leased, LogRequest,
    LogSender, Logs, ProviderPlugin, ProvisionPlugin, SessionObservation, SessionSink,
    StartRequest, Stopped,
};
use reconciler_model::{
    desired::JoinMode,
    effect::{
        Certainty, EffectFailure, FailureClass, HookRun, Inspection, LeaseRevision, Listing,
        NodeRequest, WorkloadState,
    },
    id::{AttemptId, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, ProviderMetadata, SessionStage},
    redact::Redacted,
};
use serde_json::Value;

use super::{
    agent::wrap_in_agent,
    backend::Identity,
    call::failed,
    fence::FenceLock,
    program::Program,
    request::{Call, HookCall, Request, spec_value, with_secret_vars},
    response,
    visibility_window::VisibilityWindow,
};

/// The size limit of a response about one node.
pub(super) const RESPONSE_MAX: usize = 1024 * 1024;
/// The size limit of a listing, which is enough for 100,000 entries.
const LISTING_MAX: usize = 32 * 1024 * 1024;

/// Delegates machines and workloads to a user-supplied program.
#[derive(Debug)]
pub(crate) struct ExecPlugin {
    pub(super) program: Program,
    pub(super) identity: Identity,
    pub(super) fences: FenceLock,
    capabilities: Capabilities,
    pub(super) timeout: Duration,
    recent: VisibilityWindow,
    /// The path of the agent on the nodes.
    agent: Option<String>,
    /// Limits the concurrent `logs` calls. `None` if the program has no such call.
    pub(super) log_calls: Option<tokio::sync::Semaphore>,
    /// How long a machine may be idle. `None` leaves that to the driver's default.
    pub(super) stop_after: Option<Duration>,
    /// True with the SSH bootstrap.
    only_rents: bool,
}

impl ExecPlugin {
    /// `timeout` limits each call of the program.
    pub(super) fn new(
        program: Program,
        identity: Identity,
        fences: FenceLock,
        capabilities: Capabilities,
        timeout: Duration,
    ) -> Self {
        let recent = VisibilityWindow::new(capabilities.visibility);
        Self {
            program,
            identity,
            fences,
            capabilities,
            timeout,
            recent,
            agent: None,
            log_calls: None,
            stop_after: None,
            only_rents: false,
        }
    }

    pub(super) fn with_logs(self, has_logs: bool) -> Self {
        Self {
            log_calls: has_logs.then(|| tokio::sync::Semaphore::new(super::logs::CALLS_MAX)),
            ..self
        }
    }

    pub(super) fn only_renting(self, stop_after: Option<Duration>) -> Self {
        Self { stop_after, only_rents: true, ..self }
    }

    pub(super) fn with_agent(self, agent: Option<String>) -> Self {
        Self { agent, ..self }
    }
}

impl ProviderPlugin for ExecPlugin {
    fn abilities(&self) -> Abilities<'_> {
        Abilities { machines: self.only_rents.then_some(self), ..Abilities::default() }
    }

    fn capabilities(&self) -> Capabilities {
        self.capabilities.clone()
    }

    fn backend(&self) -> Option<&dyn Backend> {
        Some(self)
    }

    fn create_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        request: &'a NodeRequest,
    ) -> BoxFuture<'a, Result<Leased, EffectFailure>> {
        Box::pin(async move {
            let call = Request {
                spec: Some(spec_value(&request.spec)),
                revision: Some(LeaseRevision::new(request.revision)),
                ..Request::effect(Call::CreateLease, ctx)
            };
            let known = self.recent.holds(ctx.attempt.uuid);
            self.recent.note(ctx.attempt.uuid);
            let read = |ok: &Value| response::leased(ok, ctx.fence);
            let mut result = self.effect(ctx, call, Duration::ZERO, read).await;
            if let Ok(leased) = &mut result {
                self.add_stop_after(&mut leased.lease);
            }
            let definite = |failure: &EffectFailure| failure.certainty == Certainty::Definite;
            if result.as_ref().is_err_and(definite) && !known {
                self.recent.forget(ctx.attempt.uuid);
            } else {
                self.recent.note(ctx.attempt.uuid);
            }
            result
        })
    }

    fn lookup_endpoint<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>> {
        Box::pin(async move {
            let call = Request { lease: Some(lease), ..Request::effect(Call::LookupEndpoint, ctx) };
            self.effect(ctx, call, Duration::ZERO, response::looked_up).await
        })
    }

    fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(async move {
            let call = Request::of_run(Call::ListOwned, run);
            let read = |ok: &Value| response::listed(ok, run, &self.program);
            let mut listing =
                self.observe(call, LISTING_MAX, read).await.unwrap_or_else(Listing::Unknown);
            if let Listing::Complete(owned) | Listing::Partial(owned, _) = &mut listing {
                for listed in owned {
                    self.add_stop_after(&mut listed.lease);
                }
            }
            listing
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
            let call = Request { lease, ..Request::of_attempt(Call::Inspect, run, slot, attempt) };
            let read = |ok: &Value| response::inspected(ok, lease, &self.program);
            match self.observe(call, RESPONSE_MAX, read).await {
                Ok(Inspection::Absent) if self.recent.holds(attempt.uuid) => {
                    Inspection::Unknown { why: Redacted::new(Inspection::NOT_VISIBLE_YET) }
                }
                Ok(mut inspection) => {
                    if let Inspection::Present { lease, .. } = &mut inspection {
                        self.add_stop_after(lease);
                    }
                    inspection
                }
                Err(why) => Inspection::Unknown { why },
            }
        })
    }

    fn destroy_lease<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            let call = Request { lease: Some(lease), ..Request::effect(Call::DestroyLease, ctx) };
            let result = self.effect(ctx, call, Duration::ZERO, |_| Ok(())).await;
            if result.is_ok() {
                self.recent.forget(ctx.attempt.uuid);
            }
            absent_is_done(result, ())
        })
    }
}

impl ProvisionPlugin for ExecPlugin {
    fn workload_abilities(&self) -> Abilities<'_> {
        Abilities { logs: self.log_calls.is_some().then_some(self), ..Abilities::default() }
    }

    fn start_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        start: &'a StartRequest,
        sink: SessionSink,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            let StartRequest { request, endpoint, .. } = start;
            let (attempt, boot) = (request.attempt.uuid, &request.spec.boot);
            let values = Values::new(&request.slot, attempt, boot, &endpoint.ports);
            let values = values.with_secrets(self.secrets(request)?.0);
            let (spec, mut secrets) = with_secret_vars(&request.spec, &values)
                .map_err(|error| failed(Certainty::Definite, FailureClass::Invalid, &error))?;
            let spec = match (spec.join, &self.agent) {
                (JoinMode::None | JoinMode::Probe, _) => spec,
                (JoinMode::Agent, agent) => {
                    let granted = agent.as_ref().zip(self.program.secrets().grants());
                    let (agent, grants) = granted.ok_or_else(|| {
                        let why = "the driver is not listening for agents, or the provider has no `agent` option";
                        failed(Certainty::Definite, FailureClass::Unavailable, &why)
                    })?;
                    let agent_env =
                        grants.env(&ctx.slot, attempt, ctx.fence, (boot, &endpoint.ports));
                    wrap_in_agent(agent, agent_env, spec, &mut secrets)
                }
            };
            sink(SessionObservation { seq: 1, stage: SessionStage::SwactorStarting, line: None });
            let call = Request {
                spec: Some(spec_value(&spec)),
                lease: Some(&start.lease),
                endpoint: Some(&start.endpoint),
                session: Some(start.session),
                timeout_ms: u64::try_from(start.timeout.as_millis()).ok(),
                secrets,
                ..Request::effect(Call::StartBootstrap, ctx)
            };
            let result = self.effect(ctx, call, start.timeout, response::started).await;
            let (stage, line) = match &result {
                Ok(_) => (SessionStage::WaitingForSwactorJoin, None),
                Err(failure) if failure.certainty == Certainty::Definite => {
                    (SessionStage::StartFailed, Some(failure.message.clone()))
                }
                // The next inspection shows whether the workload started.
                Err(_) => return result,
            };
            sink(SessionObservation { seq: 2, stage, line });
            result
        })
    }

    fn stop_workload<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<Stopped, EffectFailure>> {
        Box::pin(async move {
            let call = Request {
                lease: Some(lease),
                workload: Some(workload),
                grace_ms: u64::try_from(grace.as_millis()).ok(),
                ..Request::effect(Call::CancelBootstrap, ctx)
            };
            absent_is_done(
                self.effect(ctx, call, grace, response::stopped).await,
                Stopped::Gracefully,
            )
        })
    }

    fn complete_bootstrap<'a>(
        &'a self,
        ctx: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            // Exits are not watched, so check the workload before the node counts as joined: it may
            // have exited already, or never started. The next inspection reports its status.
            let inspection = self.inspect(ctx.run, &ctx.slot, ctx.attempt, Some(lease)).await;
            if shows_no_workload(&inspection) {
                let class = FailureClass::Workload;
                return Err(failed(
                    Certainty::Ambiguous,
                    class,
                    &"the workload is no longer running",
                ));
            }
            let call = Request {
                lease: Some(lease),
                workload: Some(workload),
                ..Request::effect(Call::CompleteBootstrap, ctx)
            };
            absent_is_done(self.effect(ctx, call, Duration::ZERO, |_| Ok(())).await, ())
        })
    }

    fn run_hook<'a>(
        &'a self,
        ctx: &'a EffectContext,
        run: &'a HookRun,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            let (attempt, boot) = (run.request.attempt.uuid, &run.request.spec.boot);
            let values = Values::new(&run.request.slot, attempt, boot, &run.endpoint.ports);
            let refuse = |error| failed(Certainty::Definite, FailureClass::Invalid, &error);
            let values = values.with_secrets(self.secrets(&run.request)?.0);
            let (spec, secrets) = with_secret_vars(&run.request.spec, &values).map_err(refuse)?;
            let argv = run.hook.argv.iter().map(|text| values.fill(text));
            let argv = argv.collect::<Result<_, TemplateError>>().map_err(refuse)?;
            let timeout = Duration::from_millis(run.hook.timeout.get());
            let call = Request {
                spec: Some(spec_value(&spec)),
                lease: Some(&run.lease),
                endpoint: Some(&run.endpoint),
                session: Some(run.session),
                timeout_ms: Some(run.hook.timeout.get()),
                secrets,
                hook: Some(HookCall { hook: run.point.as_str(), argv }),
                ..Request::effect(Call::RunHook, ctx)
            };
            self.effect(ctx, call, timeout, |_| Ok(())).await
        })
    }
}

/// True if the program reported that the attempt has no running workload.
const fn shows_no_workload(inspection: &Inspection) -> bool {
    match inspection {
        Inspection::Present { workload, .. } => {
            matches!(workload, WorkloadState::Exited { .. } | WorkloadState::Absent)
        }
        Inspection::Absent => true,
        Inspection::Unknown { .. } => false,
    }
}

/// Treats a definite "not found" as success, for effects that stop or destroy something.
fn absent_is_done<T>(result: Result<T, EffectFailure>, done: T) -> Result<T, EffectFailure> {
    match result {
        Err(EffectFailure {
            certainty: Certainty::Definite,
            class: FailureClass::NotFound,
            ..
        }) => Ok(done),
        other => other,
    }
}

impl Logs for ExecPlugin {
    fn stream<'a>(
        &'a self,
        request: &'a LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'a, Result<(), AccessError>> {
        Box::pin(async move { self.send_logs(request, &sink).await })
    }
}
