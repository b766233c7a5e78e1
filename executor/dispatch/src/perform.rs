//! Performs one effect: checks the fence, runs the preflights, calls the provider, and inspects the
//! result.
//!
//! There is always a result. A call that times out is an ambiguous failure, since it may still take
//! effect, and a provider that panics fails only its step. The inspection travels in the same report
//! as the result, so the fold sees both at once.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use executor_plugin::{EffectContext, Provider, SessionSink, StartRequest};
use executor_proxy::service::has_addresses;
use executor_util::{mutex::locked, task};
use reconciler_model::{
    effect::{
        Action, Certainty, EffectFailure, EffectOutcome, EffectResult, FailureClass, Inspection,
        Intent, NodeManagerCommand,
        follow_up::{needs_inspection, normalised},
    },
    id::SessionId,
    redact::Redacted,
};

use super::{
    inspect::{INSPECT_TIMEOUT, or_unknown},
    kill::Kills,
    notice::Notice,
    report::{Report, ReportSink},
    shared::Shared,
    throttle::{
        deadline::{Finish, TIMEOUT_MAX, within},
        provider::ThrottledProvider,
    },
};

/// Performs `intent`. Returns its result, and the follow-up inspection if one was needed.
pub(super) async fn perform(
    shared: &Shared,
    throttled: &ThrottledProvider,
    intent: &Arc<Intent>,
) -> (EffectResult, Option<Inspection>) {
    if let Some(refusal) = fenced(shared, intent) {
        return (Err(refusal), None);
    }

    if let Some(refusal) = preflight(shared, throttled, intent).await {
        return (Err(refusal), None);
    }

    // A leader's lease may run out during the preflights.
    if let Some(refusal) = fenced(shared, intent) {
        return (Err(refusal), None);
    }

    let kind = intent.action.kind();
    let result = normalised(kind, effect(shared, throttled, Arc::clone(intent)).await);

    // The limit is the provider's, so all of its calls pause and not only this slot's.
    if let Err(EffectFailure { class: FailureClass::RateLimited { retry_after }, .. }) = &result {
        throttled.rate_limit.pause(Duration::from_millis(retry_after.get()));
    }

    if !needs_inspection(kind, &result) {
        tracing::trace!(slot = %intent.slot, ?kind, "not inspecting after an effect");
        return (result, None);
    }

    // The report waits for this inspection, so it does not queue. It delays later calls instead.
    throttled.rate_limit.charge();
    let inspection = inspect(shared, throttled, Arc::clone(intent)).await;
    (result, Some(inspection))
}

/// Inspects the attempt of `intent`. A timeout or a panic gives an unknown result.
async fn inspect(
    shared: &Shared,
    throttled: &ThrottledProvider,
    intent: Arc<Intent>,
) -> Inspection {
    let run = shared.run;
    let provider = Arc::clone(&throttled.provider);
    let work = async move {
        provider.inspect(run, &intent.slot, intent.attempt, intent.action.lease()).await
    };
    or_unknown(within(INSPECT_TIMEOUT, work).await)
}

/// Reads the current fence, and returns a failure if `intent` was written under another.
fn fenced(shared: &Shared, intent: &Intent) -> Option<EffectFailure> {
    let current = (shared.fence)();
    let expected = intent.fence;
    if current == expected {
        return None;
    }

    tracing::debug!(slot = %intent.slot, %current, "not performing a step of a replaced driver");
    let text = format!("driver {expected} wrote the step, but driver {current} has taken over");
    Some(definite(FailureClass::Fenced, &text))
}

/// Runs the preflights in order, and returns the first failure.
async fn preflight(
    shared: &Shared,
    throttled: &ThrottledProvider,
    intent: &Intent,
) -> Option<EffectFailure> {
    let checks = Arc::clone(&locked(&shared.preflights));
    for check in checks.iter() {
        if let Err(refusal) = check.check(intent, throttled.provider.as_ref()).await {
            tracing::debug!(
                slot = %intent.slot, check = check.name(),
                "a preflight check rejected an effect"
            );
            return Some(refusal);
        }
    }
    None
}

/// Calls the provider within the intent's timeout, which begins here.
async fn effect(
    shared: &Shared,
    throttled: &ThrottledProvider,
    intent: Arc<Intent>,
) -> EffectResult {
    let timeout = Duration::from_millis(intent.timeout.get()).min(TIMEOUT_MAX);
    let ctx = EffectContext {
        run: shared.run,
        slot: intent.slot.clone(),
        attempt: intent.attempt,
        operation: intent.operation,
        step: intent.step,
        key: intent.key,
        fence: intent.fence,
        deadline: (tokio::time::Instant::now() + timeout).into_std(),
    };

    // The call owns all that it uses, because it may outlive its timeout.
    let report = Arc::clone(&shared.report);
    let provider = Arc::clone(&throttled.provider);
    let notices = Arc::clone(&shared.notices);
    let kills = shared.kills.clone();
    let services = shared.services.get().cloned();
    let work = async move {
        let filled = match services {
            // Few effects have addresses, so the others do not pay for this future's size.
            Some(services) if has_addresses(&intent.action) => {
                Some(Box::pin(services.fill_action(&intent.action)).await?)
            }
            Some(services) => services.with_release_variables(&intent.action),
            None => None,
        };
        let action = filled.as_ref().unwrap_or(&intent.action);
        call(provider.as_ref(), &ctx, action, report, &notices, &kills).await
    };

    match within(timeout, work).await {
        Finish::Done(result) => result,
        Finish::TimedOut(rest) => {
            // Let the call finish in the background, since cancelling could leave it half done. Its
            // result is dropped.
            task::spawn(rest);
            let text = format!("timed out after {}", executor_util::duration::shown(timeout));
            Err(ambiguous(FailureClass::TimedOut, &text))
        }
        // An inspection follows. If that fails too, the fold treats the outcome as unknown.
        Finish::Crashed(message) => {
            Err(definite(FailureClass::Crashed, &format!("the provider crashed: {message}")))
        }
    }
}

/// Calls the provider's method for `action`.
async fn call(
    provider: &dyn Provider,
    ctx: &EffectContext,
    action: &Action,
    report: ReportSink,
    notices: &Mutex<Vec<Notice>>,
    kills: &Kills,
) -> EffectResult {
    let command = match action {
        Action::Command(command) => command,
        Action::Hook(run) => {
            provider.run_hook(ctx, run).await?;
            return Ok(EffectOutcome::Hooked(run.point));
        }
    };

    match command {
        NodeManagerCommand::CreateLease(request) => {
            let leased = provider.create_lease(ctx, request).await?;
            Ok(EffectOutcome::Leased { lease: leased.lease, endpoint: leased.endpoint })
        }
        NodeManagerCommand::LookupEndpoint(lease) => {
            Ok(EffectOutcome::Endpoint(provider.lookup_endpoint(ctx, lease).await?))
        }
        NodeManagerCommand::StartBootstrap { request, lease, endpoint, session, timeout } => {
            let start = StartRequest {
                request: *request.clone(),
                lease: lease.clone(),
                endpoint: endpoint.clone(),
                session: *session,
                timeout: Duration::from_millis(timeout.get()),
            };
            let sink = session_sink(report, ctx, *session);
            let workload = provider.start_bootstrap(ctx, &start, sink).await?;
            Ok(EffectOutcome::Started { workload })
        }
        NodeManagerCommand::BootstrapConvergenceObserved { lease, workload, session: _ } => {
            provider.complete_bootstrap(ctx, lease, workload).await?;
            Ok(EffectOutcome::Closed)
        }
        NodeManagerCommand::CancelBootstrap { lease, workload, grace, session: _ } => {
            let grace = Duration::from_millis(grace.get());
            let stop = |grace| provider.stop_workload(ctx, lease, workload, grace);
            if let Some(grace) = kills.stop(&ctx.slot.group, grace, stop).await? {
                locked(notices).push(Notice::killed(&ctx.slot, grace));
            }
            Ok(EffectOutcome::Cancelled)
        }
        NodeManagerCommand::DestroyLease(lease) => {
            provider.destroy_lease(ctx, lease).await?;
            Ok(EffectOutcome::Released)
        }
    }
}

fn session_sink(report: ReportSink, ctx: &EffectContext, session: SessionId) -> SessionSink {
    let slot = ctx.slot.clone();
    let attempt = ctx.attempt;
    Arc::new(move |observation| {
        report(Report::Session { slot: slot.clone(), attempt, session, observation });
    })
}

/// A failure that certainly changed nothing.
pub(super) fn definite(class: FailureClass, message: &str) -> EffectFailure {
    EffectFailure { certainty: Certainty::Definite, class, message: Redacted::new(message) }
}

/// A failure after which the effect may still have happened.
pub(super) fn ambiguous(class: FailureClass, message: &str) -> EffectFailure {
    EffectFailure { certainty: Certainty::Ambiguous, class, message: Redacted::new(message) }
}
