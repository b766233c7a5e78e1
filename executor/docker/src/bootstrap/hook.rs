//! Runs each hook once per idempotency key, in a helper container.
//!
//! The container is named after the key, so it cannot be created twice. It keeps the exit status
//! until another hook of the same point starts, or the lease is destroyed.

use std::time::{Duration, Instant};

use executor_docker_engine::{
    container::{
        container_state::Run,
        labels,
        labels::{Identity, Role, hook_name},
        listed::ListedContainer,
    },
    error::{EngineError, Problem},
};
use executor_plugin::EffectContext;
use reconciler_model::effect::{EffectFailure, ExitStatus, HookRun, HookSight, HookState};

use super::helper_container::{create_helper, run_to_end};
use crate::{
    context::DockerContext,
    engine::events::with_why,
    lease::{
        create_request::{ContainerSpec, HelperCommand},
        lifecycle::remove,
    },
    logs::tail::tail,
};

/// Runs the hook of `ctx` to completion, unless it has already succeeded.
pub(crate) async fn run(
    provider: &DockerContext,
    ctx: &EffectContext,
    hook: &HookRun,
) -> Result<(), EffectFailure> {
    let failed = |problem: Problem| problem.failure();
    provider.created.forget(hook.lease.id.as_str());
    let node = provider.inspect(hook.lease.id.as_str(), ctx.deadline).await;
    let Some(node) = node.map_err(|error| failed(error.into()))? else {
        return Err(failed(Problem::NoLease(hook.lease.id.to_string())));
    };
    let identity = DockerContext::owned(ctx, &node).map_err(failed)?;
    if already_succeeded(provider, ctx, hook).await.map_err(failed)? {
        return Ok(());
    }
    let image = provider.images.locked(&provider.engine, &hook.request, ctx.deadline).await;
    let image = image.map_err(failed)?;
    let container_spec = ContainerSpec {
        provider,
        request: &hook.request,
        fence: ctx.fence,
        ports: &identity.ports,
        data: identity.data.as_ref(),
        image: &image,
    };
    let runs = matches!(node.run, Run::Running { .. });
    let helper = HelperCommand {
        argv: &hook.hook.argv,
        hook: Some((hook.point, ctx.key)),
        node: runs.then_some(node.id.as_str()),
    };
    let name = hook_name(&ctx.slot, ctx.attempt.uuid, ctx.key);
    let id = create_helper(&container_spec, &helper, name, ctx.deadline).await.map_err(failed)?;
    let time = Duration::from_millis(hook.hook.timeout.get());
    let ended = run_to_end(provider, &id, time, ctx.deadline).await.map_err(failed)?;
    let what = format!("the {} hook", hook.point.as_str());
    ended.problem(&what).map_or(Ok(()), |problem| Err(failed(problem)))
}

/// True if this request already succeeded. Removes the containers of earlier runs of the same hook.
async fn already_succeeded(
    provider: &DockerContext,
    ctx: &EffectContext,
    hook: &HookRun,
) -> Result<bool, Problem> {
    let all = provider.of_attempt(ctx.run, ctx.attempt.uuid, ctx.deadline).await?;
    let point = hook.point.as_str();
    let same =
        |one: &&ListedContainer| one.labels.get(labels::HOOK).is_some_and(|label| label == point);
    for one in all.iter().filter(same) {
        let key = Identity::read(&one.labels).ok().and_then(|identity| identity.key);
        let Some(container) = provider.inspect(&one.id, ctx.deadline).await? else { continue };
        match container.run {
            Run::Ended { status: ExitStatus::Code(0), .. } if key == Some(ctx.key) => {
                return Ok(true);
            }
            Run::Running { .. } | Run::Unclear => {
                return Err(Problem::Ambiguous(format!(
                    "an earlier {point} hook is still running"
                )));
            }
            Run::Ended { .. } | Run::Never if !one.is_named_by_us() => {}
            // A hook that failed or never started may run again.
            Run::Ended { .. } | Run::Never => remove(provider, ctx, &one.id).await?,
        }
    }
    Ok(false)
}

/// The state of the hook that was started last, given all containers of an attempt.
pub(crate) async fn last_hook(
    provider: &DockerContext,
    all: &[ListedContainer],
    limit: Instant,
) -> Result<HookSight, EngineError> {
    let mut hooks: Vec<&ListedContainer> = all.iter().filter(|one| one.is(Role::Hook)).collect();
    hooks.sort_by_key(|one| std::cmp::Reverse(one.created));
    for one in hooks {
        let Some(key) = Identity::read(&one.labels).ok().and_then(|identity| identity.key) else {
            continue;
        };
        let Some(container) = provider.inspect(&one.id, limit).await? else { continue };
        let state = match container.run {
            Run::Never => continue,
            Run::Running { .. } | Run::Unclear => HookState::Running,
            Run::Ended { status, why, .. } => {
                let tail = with_why(why, &tail(provider, &one.id).await);
                HookState::Ended { status, tail }
            }
        };
        return Ok(HookSight::Begun { key, state });
    }
    Ok(HookSight::Nothing)
}
