//! Manages the volumes of an attempt, and cleans up after a node whose container was removed from
//! outside.
//!
//! Only objects with this provider's labels and names are removed, and only if the engine has just
//! reported that their node is gone.

use std::{collections::BTreeSet, time::Instant};

use bollard::{
    models::VolumeCreateRequest,
    query_parameters::{ListVolumesOptions, RemoveContainerOptions, RemoveVolumeOptions},
};
use executor_docker_engine::{
    container::{labels, labels::Role, listed::ListedContainer, node_data::NodeData},
    error::{EngineError, Problem},
};
use executor_plugin::EffectContext;
use reconciler_model::{effect::NodeRequest, id::Uuid, tree::CollectTree as _};

use super::{mounts::volume_name, secret_files};
use crate::context::DockerContext;

/// Creates the volumes of an attempt with their labels. Podman drops labels that come with a mount.
pub(crate) async fn create_volumes(
    provider: &DockerContext,
    ctx: &EffectContext,
    request: &NodeRequest,
    data: &NodeData,
) -> Result<(), Problem> {
    let for_secrets = secret_files::volumes(&provider.options, &request.spec, Some(data))?;
    for volume in provider.options.volumes.iter().chain(&for_secrets).filter(|volume| !volume.keep)
    {
        let volume = VolumeCreateRequest {
            name: Some(volume_name(volume, request.attempt.uuid)),
            labels: Some(labels::of_attempt(request, &provider.name, ctx.fence)),
            ..VolumeCreateRequest::default()
        };
        let create = |client: bollard::Docker| async move { client.create_volume(volume).await };
        provider.engine.call(ctx.deadline, create).await?;
    }
    Ok(())
}

/// Removes the volumes that were created for an attempt.
pub(crate) async fn volumes_of(
    provider: &DockerContext,
    run: Uuid,
    attempt: Uuid,
    limit: Instant,
) -> Result<(), Problem> {
    let labels = [(labels::RUN, run.to_string()), (labels::ATTEMPT, attempt.to_string())];
    let mut names: BTreeSet<String> =
        volumes(provider, labels, limit).await?.into_iter().map(|(name, _)| name).collect_tree();
    // A volume that Podman created for a mount has no labels, but its name contains the attempt.
    let declared = provider.options.volumes.iter().filter(|volume| !volume.keep);
    names.extend(declared.map(|volume| volume_name(volume, attempt)));
    for name in names {
        remove_volume(provider, name, limit).await?;
    }
    Ok(())
}

/// The volumes with these labels, each with its attempt.
async fn volumes<const N: usize>(
    provider: &DockerContext,
    wanted: [(&str, String); N],
    limit: Instant,
) -> Result<Vec<(String, String)>, EngineError> {
    let options = ListVolumesOptions { filters: Some(labels::filter(wanted)) };
    let list = |client: bollard::Docker| async move { client.list_volumes(Some(options)).await };
    let found = provider.engine.call(limit, list).await?.volumes.unwrap_or_default();
    let named = |volume: bollard::models::Volume| {
        let attempt = volume.labels.get(labels::ATTEMPT).cloned()?;
        Some((volume.name, attempt))
    };
    Ok(found.into_iter().filter_map(named).collect())
}

async fn remove_volume(
    provider: &DockerContext,
    name: String,
    limit: Instant,
) -> Result<(), Problem> {
    let remove = |client: bollard::Docker| async move {
        client.remove_volume(&name, None::<RemoveVolumeOptions>).await
    };
    match provider.engine.call(limit, remove).await {
        Err(error) if !error.is_absence() => Err(error.into()),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// The provider's volumes in `run`. Call this before listing the containers that use them.
pub(crate) async fn volumes_of_run(
    provider: &DockerContext,
    run: Uuid,
    limit: Instant,
) -> Result<Vec<(String, String)>, EngineError> {
    if provider.options.volumes.iter().all(|volume| volume.keep) {
        return Ok(Vec::new());
    }
    let ours = [(labels::RUN, run.to_string()), (labels::PROVIDER, provider.name.clone())];
    volumes(provider, ours, limit).await
}

/// Removes the helper containers and volumes whose node is not in `all`, which must be a complete
/// listing.
pub(crate) async fn remove_leftovers(
    provider: &DockerContext,
    all: &[ListedContainer],
    volumes: Vec<(String, String)>,
    limit: Instant,
) {
    let attempt = |one: &ListedContainer| one.labels.get(labels::ATTEMPT).cloned();
    let nodes: BTreeSet<String> =
        all.iter().filter(|one| one.is(Role::Node)).filter_map(attempt).collect_tree();
    let alone = |attempt: &Option<String>| attempt.as_ref().is_some_and(|at| !nodes.contains(at));
    let left = all.iter().filter(|one| !one.is(Role::Node) && alone(&attempt(one)));
    for one in left.filter(|one| one.is_named_by_us()) {
        let options = RemoveContainerOptions { v: true, force: true, link: false };
        let id = one.id.as_str();
        let remove = |client: bollard::Docker| async move {
            client.remove_container(id, Some(options)).await
        };
        if let Err(error) = provider.engine.call(limit, remove).await {
            tracing::debug!(%error, container = one.name, "cannot remove a helper container");
        }
    }
    for (name, attempt) in volumes.into_iter().filter(|(_, attempt)| !nodes.contains(attempt)) {
        // A volume of a node that is being created is in use, so the engine refuses to remove it.
        if let Err(problem) = remove_volume(provider, name, limit).await {
            tracing::debug!(%problem, attempt, "cannot remove the volume of a node that is gone");
        }
    }
}
