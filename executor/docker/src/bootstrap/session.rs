//! Runs the verify commands, and starts and stops a node's container.

use std::time::{Duration, Instant};

use bollard::query_parameters::StopContainerOptions;
use executor_docker_engine::{
    Engine,
    container::{
        container_state::{Run, handle},
        labels::{Identity, Role, verify_name},
        listed::ListedContainer,
    },
    error::Problem,
};
use executor_plugin::{EffectContext, SessionObservation, SessionSink, StartRequest, Stopped};
use executor_secret::Missing;
use reconciler_model::{
    desired::JoinMode,
    effect::{Certainty, EffectFailure, ExitStatus},
    id::SessionId,
    observed::{LeaseFacts, ProviderMetadata, SessionStage},
    redact::Redacted,
};

use super::helper_container::{create_helper, run_to_end};
use crate::{
    context::{Container, DockerContext},
    lease::{
        create_request::{ContainerSpec, HelperCommand},
        lifecycle::remove,
        links,
        ownership::owned_containers,
        secret_files,
    },
    network::shared,
};

/// The part of an effect's time that is kept for SIGKILL and the report.
const MARGIN: Duration = Duration::from_secs(2);

/// Numbers and sends the progress reports of a session.
struct Progress {
    sink: SessionSink,
    seq: u64,
}

impl Progress {
    fn report(&mut self, stage: SessionStage, line: Option<Redacted>) {
        self.seq += 1;
        (self.sink)(SessionObservation { seq: self.seq, stage, line });
    }
}

/// Runs the verify commands, then starts the workload.
pub(crate) async fn start(
    provider: &DockerContext,
    ctx: &EffectContext,
    start: &StartRequest,
    sink: SessionSink,
) -> Result<ProviderMetadata, EffectFailure> {
    let failed = |problem: Problem| problem.failure();
    let node = find(provider, ctx, start).await.map_err(failed)?;
    let identity = DockerContext::owned(ctx, &node).map_err(failed)?;
    provider.exit_waiters.unmute(&node.id);
    if let Some(started) = adopted(provider, ctx, start, &node) {
        provider.record_start(ctx.attempt.uuid, ctx.key, &started);
        return Ok(handle(&started));
    }
    same_secrets(provider, start, &node).map_err(failed)?;
    let spec = (&start.request, identity.data.as_ref());
    secret_files::upload(provider, spec, &node.id, ctx.deadline).await.map_err(failed)?;
    let linked = links::upload(&provider.engine, &start.request.spec, &node.id, ctx.deadline);
    linked.await.map_err(failed)?;
    let mut progress = Progress { sink, seq: 0 };
    if let Err(problem) = verify(provider, ctx, start, &identity, &mut progress).await {
        let failure = problem.failure();
        if failure.certainty == Certainty::Definite {
            progress.report(SessionStage::BootCheckFailed, Some(failure.message.clone()));
        }
        return Err(failure);
    }
    progress.report(SessionStage::SwactorStarting, None);
    shared::stop_guests(provider, &start.request, ctx.deadline).await.map_err(failed)?;
    provider.pinned.before_start(&node.id).await;
    if start.request.spec.has_terminal() && start.request.spec.join != JoinMode::Agent {
        provider.terminals.before_start(provider, &node).await;
    }
    let result = launch(provider, ctx, &node).await.map_err(failed);
    match &result {
        Ok(_) => progress.report(SessionStage::WaitingForSwactorJoin, None),
        Err(failure) if failure.certainty == Certainty::Definite => {
            progress.report(SessionStage::StartFailed, Some(failure.message.clone()));
        }
        // The next inspection shows whether the container started.
        Err(_) => {}
    }
    result
}

async fn find(
    provider: &DockerContext,
    ctx: &EffectContext,
    start: &StartRequest,
) -> Result<Container, Problem> {
    let id = start.lease.id.as_str();
    // The cache does not hold the environment, which is needed to compare secrets.
    let plain = start.request.spec.boot.secret_env.is_empty();
    if let Some(created) = provider.created.take_fresh(id).filter(|_| plain) {
        return Ok(Container::fresh(id, created));
    }
    let found = provider.inspect(id, ctx.deadline).await?;
    found.ok_or_else(|| Problem::NoLease(id.to_owned()))
}

/// The start time of the workload, if this same request already started it.
fn adopted(
    provider: &DockerContext,
    ctx: &EffectContext,
    start: &StartRequest,
    node: &Container,
) -> Option<String> {
    let started = node.run.started()?;
    let ours = match node.run {
        Run::Running { .. } => true,
        // In the first session, no other request can have started the container.
        Run::Ended { .. } => {
            start.session <= SessionId::new(1)
                || provider.has_started(ctx.attempt.uuid, ctx.key, started)
        }
        Run::Never | Run::Unclear => false,
    };
    ours.then(|| started.to_owned())
}

/// Fails if a secret has changed, because a container keeps the environment that it was created
/// with.
fn same_secrets(
    provider: &DockerContext,
    start: &StartRequest,
    node: &Container,
) -> Result<(), Problem> {
    let secrets = provider.env.secrets.of(start.request.revision).resolve(&start.request.spec.boot);
    let secrets = secrets.map_err(|missing| Problem::Secrets(Missing::summary(&missing)))?;
    for (name, value) in &secrets {
        let line = format!("{name}={}", value.expose());
        if !node.env.contains(&line) {
            return Err(Problem::OldSecret(name.clone()));
        }
    }
    Ok(())
}

async fn verify(
    provider: &DockerContext,
    ctx: &EffectContext,
    start: &StartRequest,
    identity: &Identity,
    progress: &mut Progress,
) -> Result<(), Problem> {
    let (request, all) = (&start.request, &start.request.spec.boot.verify);
    if all.is_empty() {
        return Ok(());
    }
    let image = provider.images.locked(&provider.engine, request, ctx.deadline).await?;
    let container_spec = ContainerSpec {
        provider,
        request,
        fence: ctx.fence,
        ports: &identity.ports,
        data: identity.data.as_ref(),
        image: &image,
    };
    let limit = ctx.deadline.min(Instant::now() + start.timeout);
    for command in all {
        let program = command.argv.first().map(String::as_str).unwrap_or_default();
        progress.report(SessionStage::BootChecking, Some(Redacted::new(program)));
        let helper = HelperCommand { argv: &command.argv, hook: None, node: None };
        let name = verify_name(&ctx.slot, ctx.attempt.uuid);
        let id = create_helper(&container_spec, &helper, name, ctx.deadline).await?;
        let time = Duration::from_millis(command.timeout.get());
        let time = time.min(limit.saturating_duration_since(Instant::now()));
        let ended = run_to_end(provider, &id, time, ctx.deadline).await;
        remove(provider, ctx, &id).await?;
        if let Some(problem) = ended?.problem(&format!("verify command `{program}`")) {
            return Err(problem);
        }
    }
    Ok(())
}

/// Starts the container, and inspects it to learn the outcome even if the call failed.
async fn launch(
    provider: &DockerContext,
    ctx: &EffectContext,
    node: &Container,
) -> Result<ProviderMetadata, Problem> {
    // tidy: reads the messages of the Docker Engine
    let id = node.id.as_str();
    let start = |client: bollard::Docker| async move { client.start_container(id, None).await };
    let result = provider.engine.call(ctx.deadline, start).await;
    let after = match &result {
        Err(error) if error.is_absence() && error.message().contains("No such container") => None,
        Ok(()) | Err(_) => {
            provider.inspect(id, ctx.deadline.max(Engine::inspect_deadline())).await?
        }
    };
    let Some(after) = after else { return Err(Problem::NoLease(id.to_owned())) };
    match (after.run.started(), result) {
        (Some(started), _) if Some(started) != node.run.started() => {
            provider.record_start(ctx.attempt.uuid, ctx.key, started);
            Ok(handle(started))
        }
        // The engine reported an error and nothing started, so the failure is definite.
        (_, Err(error))
            if matches!(error, executor_docker_engine::error::EngineError::Refused { .. }) =>
        {
            Err(Problem::Workload(format!("the container cannot be started: {}", error.message())))
        }
        (_, Err(error)) => Err(error.into()),
        (_, Ok(())) => Err(Problem::Ambiguous(
            "the engine reported a successful start, but the container is not running".to_owned(),
        )),
    }
}

/// Stops the session and the workload of `ctx`. Succeeds if there is none.
pub(crate) async fn cancel(
    provider: &DockerContext,
    ctx: &EffectContext,
    lease: &LeaseFacts,
    grace: Duration,
) -> Result<Stopped, EffectFailure> {
    cancel_any(provider, ctx, lease, grace).await.map_err(|problem| problem.partial_failure())
}

async fn cancel_any(
    provider: &DockerContext,
    ctx: &EffectContext,
    lease: &LeaseFacts,
    grace: Duration,
) -> Result<Stopped, Problem> {
    let all = owned_containers(provider, ctx, lease).await?;
    let mut stopped = Stopped::Gracefully;
    // Helper containers that an earlier driver left running are killed first, without a grace
    // period.
    for one in all.iter().filter(|one| one.runs || one.is_unclear) {
        if one.is(Role::Node) {
            let mute = provider.exit_waiters.mute(&one.id);
            stopped = stop(provider, ctx, one, grace).await?;
            mute.keep();
        } else {
            provider.engine.kill(&one.id, ctx.deadline).await?;
        }
    }
    Ok(stopped)
}

/// Sends the stop signal to a container, and SIGKILL after `grace`.
async fn stop(
    provider: &DockerContext,
    ctx: &EffectContext,
    one: &ListedContainer,
    grace: Duration,
) -> Result<Stopped, Problem> {
    let id = one.id.as_str();
    if one.paused {
        // A paused container cannot handle the stop signal.
        let resume = |client: bollard::Docker| async move { client.unpause_container(id).await };
        match provider.engine.call(ctx.deadline, resume).await {
            Err(error) if !error.is_conflict() && !error.is_absence() => return Err(error.into()),
            Ok(()) | Err(_) => {}
        }
    }
    let left = ctx.deadline.saturating_duration_since(Instant::now()).saturating_sub(MARGIN);
    let (grace, stop_started) = (grace.min(left), Instant::now());
    let options = StopContainerOptions { signal: None, t: Some(whole_seconds(grace)) };
    let stop =
        |client: bollard::Docker| async move { client.stop_container(id, Some(options)).await };
    match provider.engine.call(ctx.deadline, stop).await {
        Err(error) if !error.is_absence() => Err(error.into()),
        // An agent kills its workload shortly before the grace period ends.
        Ok(()) if stop_started.elapsed() >= grace / 2 && was_killed(provider, ctx, id).await => {
            Ok(Stopped::Killed)
        }
        Ok(()) | Err(_) => Ok(Stopped::Gracefully),
    }
}

/// True if the container ended by SIGKILL, and not because it ran out of memory.
async fn was_killed(provider: &DockerContext, ctx: &EffectContext, id: &str) -> bool {
    let run =
        provider.inspect(id, ctx.deadline).await.ok().flatten().map(|container| container.run);
    matches!(run, Some(Run::Ended { status: ExitStatus::Signal(libc::SIGKILL), why: None, .. }))
}

/// Rounds up to seconds, the engine's unit.
fn whole_seconds(grace: Duration) -> i32 {
    let up = u64::from(grace.subsec_nanos() > 0);
    i32::try_from(grace.as_secs().saturating_add(up)).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grace_is_never_shortened() {
        let rows = [(0, 0), (1, 1), (999, 1), (1_000, 1), (1_001, 2), (10_000, 10)];
        for (millis, seconds) in rows {
            assert_eq!(whole_seconds(Duration::from_millis(millis)), seconds, "{millis}");
        }
    }
}
