//! Creates or adopts the container of an attempt, and removes it with its helpers and volumes.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bollard::query_parameters::{CreateContainerOptions, RemoveContainerOptions};
use executor_docker_engine::{
    container::{
        labels,
        labels::{Identity, Role},
        port_pair::PortPair,
    },
    error::{EngineError, Problem},
};
use executor_docker_storage::{data, data::Claim, written};
use executor_kit::template::{Values, check, mount_paths, port_names};
use executor_plugin::{EffectContext, Leased};
use executor_util::task::spawn_blocking;
use reconciler_model::{
    effect::{EffectFailure, NodeRequest},
    observed::LeaseFacts,
    tree::CollectTree as _,
};

use super::{cleanup, create_request::ContainerSpec, ownership::owned_containers};
use crate::{
    context::{Container, DockerContext, lease},
    logs,
    network::{Membership, connect_rest, of_host, shared},
};

/// The polling interval while the engine is already removing a container.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Creates the container of an attempt, or adopts it.
pub(crate) async fn create(
    provider: &DockerContext,
    ctx: &EffectContext,
    request: &NodeRequest,
) -> Result<Leased, EffectFailure> {
    let prepared = prepare(provider, ctx, request).await.map_err(|problem| problem.failure())?;
    let (image, ports, claim) = prepared;
    let data = Some(&claim.data);
    let container_spec =
        ContainerSpec { provider, request, fence: ctx.fence, ports: &ports, data, image: &image };
    let name = labels::node_name(&request.slot, request.attempt.uuid);
    let mut body =
        container_spec.node(ctx.key, claim.image_has_check).map_err(|problem| problem.failure())?;
    let joined = shared::resolve(provider, request, &mut body, ctx.deadline).await;
    joined.map_err(|problem| problem.failure())?;
    let own = body.labels.clone().unwrap_or_default();
    let identity = Identity::read(&own).map_err(|why| Problem::Invalid(why).failure())?;
    let platform = container_spec.platform();
    let options = CreateContainerOptions { name: Some(name.clone()), platform };
    let create =
        |client: bollard::Docker| async move { client.create_container(Some(options), body).await };
    let network = of_host::ensure(provider, ctx, &request.spec).await.map_err(|problem| {
        provider.ports.free(&ports);
        problem.failure()
    })?;
    let created = provider.engine.call(ctx.deadline, create).await;
    drop(network);
    match created {
        Ok(created) => {
            // The container now exists, so any later failure leaves the create partly applied.
            connect_networks(provider, ctx, &container_spec, &created.id, &[])
                .await
                .map_err(|p| p.partial_failure())?;
            let initialized = claim.initialize(&provider.storage, ctx, &created.id).await;
            initialized.map_err(|problem| problem.partial_failure())?;
            if request.spec.boot.verify.is_empty() {
                provider.created.note(&created.id, name, own);
            }
            let endpoint = Some(provider.endpoint(&identity));
            Ok(Leased { lease: lease(&created.id, &identity), endpoint })
        }
        Err(error) if error.is_name_in_use() => {
            provider.ports.free(&ports);
            let adopted =
                adopt(provider, ctx, &container_spec, &name).await.map_err(|p| p.failure())?;
            claim
                .initialize(&provider.storage, ctx, &name)
                .await
                .map_err(|problem| problem.partial_failure())?;
            Ok(adopted)
        }
        Err(error) => {
            let failure = create_failure(provider, ctx, request, &name, error).await.failure();
            if failure.certainty == reconciler_model::effect::Certainty::Definite {
                provider.ports.free(&ports);
            }
            Err(failure)
        }
    }
}

/// Classifies a failed create. If the engine reported an internal error and has no container of
/// that name, nothing was created and the failure is definite.
async fn create_failure(
    provider: &DockerContext,
    ctx: &EffectContext,
    request: &NodeRequest,
    name: &str,
    error: EngineError,
) -> Problem {
    // tidy: reads the messages of the Docker Engine
    if error.message().to_ascii_lowercase().contains("no command") {
        let image = request.spec.shape.image.as_deref().unwrap_or_default();
        return Problem::Invalid(format!(
            "image {image} has no ENTRYPOINT or CMD; set `boot.command`"
        ));
    }
    if error.is_internal_error()
        && let Ok(None) = provider.inspect(name, ctx.deadline).await
    {
        return Problem::Unavailable(error.to_string());
    }
    refused(error, request)
}

/// Resolves the image, the ports and the volumes before the container is created.
async fn prepare(
    provider: &DockerContext,
    ctx: &EffectContext,
    request: &NodeRequest,
) -> Result<(String, BTreeMap<String, PortPair>, Claim), Problem> {
    let boot = &request.spec.boot;
    if request.spec.shape.image.is_none() {
        return Err(Problem::Invalid("a node of this provider needs `shape.image`".to_owned()));
    }
    if request.spec.shape.gpus.is_some()
        && provider.options.gpu_driver.as_deref() != Some(super::create_request::CDI)
        && provider.engine.is_podman().await?
    {
        let text = "Podman would start the container without its GPUs; create a CDI specification \
                    with `nvidia-ctk cdi generate`, and set `gpu_driver = \"cdi\"` in the provider";
        return Err(Problem::Invalid(text.to_owned()));
    }
    let id = provider.images.locked(&provider.engine, request, ctx.deadline).await?;
    let claim = match data::claim(&provider.storage, ctx, request, &id).await {
        Err(Problem::Engine(error)) if error.is_absence() => return Err(refused(error, request)),
        claim => claim?,
    };
    let names = port_names(boot)?;
    if !names.is_empty() && provider.ports.are_unread() {
        let all =
            provider.engine.list([(labels::ROLE, Role::Node.as_str().to_owned())], ctx.deadline);
        let identities: Vec<Identity> =
            all.await?.iter().filter_map(|one| Identity::read(&one.labels).ok()).collect();
        let taken =
            identities.iter().flat_map(|identity| identity.ports.values().map(|pair| pair.outside));
        provider.ports.note(taken);
    }
    provider.log_limit.detect_driver(&provider.engine, ctx.deadline).await;
    cleanup::create_volumes(provider, ctx, request, &claim.data).await?;
    let here = provider.engine.host.is_here();
    let declared = |name: &str| super::ports::declared(&request.spec, name, &provider.options);
    let ports =
        provider.ports.reserve(&names, declared, request.attempt.uuid, &provider.options, here)?;
    let inside = ports.iter().map(|(name, pair)| (name.clone(), pair.inside)).collect_tree();
    let values = Values::new(&request.slot, request.attempt.uuid, boot, &inside);
    check(boot, &values.with_data(claim.data.dir()).with_volumes(mount_paths(&request.spec)))?;
    Ok((id, ports, claim))
}

/// Explains a create that failed because the locked image is gone.
fn refused(error: EngineError, request: &NodeRequest) -> Problem {
    if !error.is_absence() {
        return error.into();
    }
    let image = request.spec.shape.image.as_deref().unwrap_or_default();
    Problem::Invalid(format!(
        "{image} is locked to an image that is no longer on the engine ({}). Load it again, or change the group (a label is enough) to use the current {image}",
        error.message()
    ))
}

/// Adopts the container with the attempt's name, if the same request created it.
async fn adopt(
    provider: &DockerContext,
    ctx: &EffectContext,
    container_spec: &ContainerSpec<'_>,
    name: &str,
) -> Result<Leased, Problem> {
    let Some(container) = provider.inspect(name, ctx.deadline).await? else {
        return Err(Problem::Ambiguous(format!(
            "container {name} disappeared while it was being adopted"
        )));
    };
    let identity = DockerContext::owned(ctx, &container)?;
    if identity.role != Role::Node || identity.key != Some(ctx.key) {
        let why = "another request created it".to_owned();
        return Err(Problem::Foreign { name: container.name, why });
    }
    if identity.revision.is_some_and(|it| it.is_other_than(container_spec.request.revision)) {
        return Err(Problem::Invalid(format!("container {name} was created for another revision")));
    }
    connect_networks(provider, ctx, container_spec, &container.id, &container.networks).await?;
    provider.ports.note(identity.ports.values().map(|pair| pair.outside));
    let endpoint = Some(provider.endpoint(&identity));
    Ok(Leased { lease: lease(&container.id, &identity), endpoint })
}

/// Connects a container to its additional networks. Older engines accept only one at creation.
async fn connect_networks(
    provider: &DockerContext,
    ctx: &EffectContext,
    container_spec: &ContainerSpec<'_>,
    id: &str,
    has: &[String],
) -> Result<(), Problem> {
    let networks = Membership::of(provider, container_spec.request)?;
    connect_rest(provider, &networks, id, has, ctx.deadline).await
}

/// Removes everything that was created for an attempt. Succeeds if there is nothing.
pub(crate) async fn destroy(
    provider: &Arc<DockerContext>,
    ctx: &EffectContext,
    lease: &LeaseFacts,
) -> Result<(), EffectFailure> {
    let found =
        owned_containers(provider, ctx, lease).await.map_err(|problem| problem.failure())?;
    for node in found.iter().filter(|one| one.is(Role::Node)) {
        let saved = written::before_removal(&provider.storage, ctx, &node.id).await;
        saved.map_err(|problem| problem.failure())?;
    }
    for identity in found.iter().filter_map(|one| Identity::read(&one.labels).ok()) {
        provider.ports.free(&identity.ports);
    }
    logs::archive(provider, ctx, &found).await;
    for one in &found {
        let empty = data::release(&provider.storage, ctx, one)
            .await
            .map_err(|problem| problem.partial_failure())?;
        // The anonymous volumes of a node are its slot's data.
        let removed = remove_with(provider, ctx, &one.id, !one.is(Role::Node)).await;
        removed.map_err(|problem| problem.partial_failure())?;
        data::remove_empty(&provider.storage, empty, ctx.deadline).await;
    }
    // If no container is left to show whether there were volumes, ask the engine.
    if found.is_empty() || found.iter().any(|one| one.labels.contains_key(labels::VOLUMES)) {
        cleanup::volumes_of(provider, ctx.run, ctx.attempt.uuid, ctx.deadline)
            .await
            .map_err(|problem| problem.partial_failure())?;
    }
    let shared = Arc::clone(provider);
    let effect = ctx.clone();
    let refreshed = spawn_blocking(move || {
        written::image_files::after_removal(&shared.storage, effect.run, &effect.slot)
    });
    refreshed.await.unwrap_or_else(|crash| Err(crash.into())).map_err(|error| {
        Problem::Unavailable(format!("cannot copy the image's files to a volume: {error}"))
            .partial_failure()
    })?;
    of_host::remove_if_unused(provider, ctx).await.map_err(|problem| problem.partial_failure())?;
    provider.forget(ctx.attempt.uuid);
    // If the container was removed from outside, its watcher must inspect it.
    provider.exit_waiters.unmute(lease.id.as_str());
    Ok(())
}

/// Force-removes one container.
pub(crate) async fn remove(
    provider: &DockerContext,
    ctx: &EffectContext,
    id: &str,
) -> Result<(), Problem> {
    remove_with(provider, ctx, id, true).await
}

async fn remove_with(
    provider: &DockerContext,
    ctx: &EffectContext,
    id: &str,
    anonymous_volumes: bool,
) -> Result<(), Problem> {
    let options = RemoveContainerOptions { v: anonymous_volumes, force: true, link: false };
    let remove =
        |client: bollard::Docker| async move { client.remove_container(id, Some(options)).await };
    match provider.engine.call(ctx.deadline, remove).await {
        Err(error) if error.is_conflict() => gone(provider, ctx, id).await?,
        Err(error) if !error.is_absence() => return Err(error.into()),
        Ok(()) | Err(_) => {}
    }
    provider.created.forget(id);
    super::interruptions::forget(provider, id);
    provider.exit_waiters.removed(id);
    Ok(())
}

/// Waits for a removal that is already in progress.
async fn gone(provider: &DockerContext, ctx: &EffectContext, id: &str) -> Result<(), Problem> {
    while let Some(Container { .. }) = provider.inspect(id, ctx.deadline).await? {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
