//! Decides which volumes stay when a node's container is removed: all that are not proven empty.

use std::{collections::BTreeMap, time::Instant};

use bollard::{Docker, query_parameters::RemoveVolumeOptions};
use executor_docker_engine::{
    container::{
        container_state::Run,
        labels::{Identity, Role},
        listed::ListedContainer,
        node_data::normalized,
    },
    error::{EngineError, Problem},
};
use executor_kit::ledger::DataSet;
use executor_plugin::EffectContext;
use reconciler_model::tree::CollectTree as _;

use super::{archive, claims::holders};
use crate::Storage;

/// Prepares the removal of `container`. Returns its empty volumes, for [`remove_empty`] afterwards.
///
/// The anonymous volumes of a container made by release 0.1 are recorded as the slot's own.
pub async fn release(
    storage: &Storage,
    ctx: &EffectContext,
    container: &ListedContainer,
) -> Result<Vec<String>, Problem> {
    let identity =
        Identity::read(&container.labels).ok().filter(|identity| identity.role == Role::Node);
    let Some(identity) = identity else { return Ok(Vec::new()) };
    storage.data.ledgers.flush().await;
    let mut volumes = match &identity.data {
        Some(data) => data.volumes.clone(),
        None => anonymous_volumes(storage, &container.id, &identity, ctx.deadline).await?,
    };
    let mut empty = Vec::new();
    for path in empty_paths(storage, &container.id, &volumes, ctx.deadline).await? {
        empty.extend(volumes.remove(&path));
    }
    for volume in volumes.values() {
        tracing::info!(slot = %ctx.slot, volume, "data is kept");
    }
    if identity.data.is_none() && !volumes.is_empty() {
        let holders = holders(storage, ctx).await?;
        let adopted = storage.data.update(&ctx.slot, move |ledger| {
            if !ledger.adopted.values().any(|known| *known == volumes) {
                let set = ledger.adopt(&holders, ledger.adopted.contains_key(&DataSet::FIRST));
                ledger.adopted.insert(set, volumes);
            }
        });
        adopted.await?;
    }
    Ok(empty)
}

/// The mount paths of the volumes that are empty and can no longer be written.
async fn empty_paths(
    storage: &Storage,
    container: &str,
    volumes: &BTreeMap<String, String>,
    limit: Instant,
) -> Result<Vec<String>, EngineError> {
    let mut empty = Vec::new();
    if volumes.is_empty() {
        return Ok(empty);
    }
    let run = match storage.engine.inspect_container(container, limit).await {
        Err(error) if error.is_absence() => return Ok(empty),
        found => Run::of(&found?),
    };
    if !matches!(run, Run::Never | Run::Ended { .. }) {
        return Ok(empty);
    }
    for path in volumes.keys() {
        match archive::is_empty(storage, container, path, limit).await {
            Ok(is_empty) => empty.extend(is_empty.then(|| path.clone())),
            Err(error) => tracing::debug!(%error, path, "cannot tell whether a volume is empty"),
        }
    }
    Ok(empty)
}

/// Removes empty volumes. One that stays does no harm.
pub async fn remove_empty(storage: &Storage, names: Vec<String>, limit: Instant) {
    for name in names {
        if let Err(error) = remove_volume(storage, &name, limit).await {
            tracing::debug!(%error, name, "cannot remove an empty volume");
        }
    }
}

/// Succeeds if there is no such volume. The engine refuses while a container mounts it.
pub(super) async fn remove_volume(
    storage: &Storage,
    name: &str,
    limit: Instant,
) -> Result<(), EngineError> {
    let remove = |client: Docker| async move {
        client.remove_volume(name, None::<RemoveVolumeOptions>).await
    };
    match storage.engine.call(limit, remove).await {
        Err(error) if !error.is_absence() => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// The volumes that the engine made for the `VOLUME`s of a container's image, by mount path.
pub(super) async fn anonymous_volumes(
    storage: &Storage,
    container: &str,
    identity: &Identity,
    limit: Instant,
) -> Result<BTreeMap<String, String>, EngineError> {
    let mounts = match storage.engine.inspect_container(container, limit).await {
        Err(error) if error.is_absence() => None,
        found => found?.mounts,
    };
    let declared = identity.mounts.as_deref().unwrap_or_default();
    let is_anonymous = |name: &String| {
        name.len() == 64 && name.bytes().all(|c| c.is_ascii_hexdigit()) && !declared.contains(name)
    };
    let volumes = mounts.into_iter().flatten().filter_map(|mount| {
        Some((normalized(&mount.destination?), mount.name.filter(is_anonymous)?))
    });
    Ok(volumes.collect_tree())
}
