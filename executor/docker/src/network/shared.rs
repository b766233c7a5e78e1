//! Containers that join the network namespace of another group's node.
//!
//! The namespace ends when its owner stops, and a container cannot move to another. So each start of
//! the owner stops the containers in its earlier namespace, and the reconciler starts them again.

use std::time::Instant;

use bollard::{Docker, models::ContainerCreateBody, query_parameters::StopContainerOptions};
use executor_docker_engine::{
    container::{labels, labels::Role},
    error::Problem,
};
use executor_plugin::ResourceDirectory;
use reconciler_model::{
    desired::{ContainerSettings, GroupKind},
    effect::NodeRequest,
    id::LogicalNodeId,
};

use crate::context::DockerContext;

/// On a container that shares a network, the slot that owns it.
const OWNER: &str = "levelhead.network-of";

/// Replaces the network mode `group:NAME` by the container of that group's node with the same index,
/// or else of its first node.
pub(crate) async fn resolve(
    provider: &DockerContext,
    request: &NodeRequest,
    body: &mut ContainerCreateBody,
    limit: Instant,
) -> Result<(), Problem> {
    let mode = body.host_config.as_mut().and_then(|host| host.network_mode.as_mut());
    let mode = mode.filter(|mode| mode.starts_with(ContainerSettings::GROUP_NETWORK));
    let Some((mode, group)) = mode.zip(request.spec.container().network_owner()) else {
        return Ok(());
    };
    for index in [request.slot.index, 0] {
        let slot = LogicalNodeId::new(group.clone(), index).to_string();
        let wanted = [(labels::RUN, request.run.to_string()), (labels::SLOT, slot.clone())];
        let all = provider.engine.list(wanted, limit).await?;
        let running =
            all.iter().filter(|one| one.runs && one.is(Role::Node) && one.is_named_by_us());
        if let Some(owner) = running.max_by_key(|one| one.created) {
            *mode = format!("container:{}", owner.id);
            body.labels.get_or_insert_default().insert(OWNER.to_owned(), slot);
            return Ok(());
        }
    }
    Err(Problem::Unavailable(format!("no node of group `{group}` runs to share its network")))
}

/// Stops the nodes that are in an earlier network namespace of the slot that is about to start.
pub(crate) async fn stop_guests(
    provider: &DockerContext,
    owner: &NodeRequest,
    limit: Instant,
) -> Result<(), Problem> {
    let Some(shape) = provider.resources.get().and_then(ResourceDirectory::live_shape) else {
        return Ok(());
    };
    let dependents =
        shape.groups().filter(|group| group.policy.after.contains_key(&owner.slot.group));
    for guest in dependents {
        if guest.spec.container().network_owner().as_ref() != Some(&owner.slot.group) {
            continue;
        }
        let wanted = [(labels::RUN, owner.run.to_string()), (OWNER, owner.slot.to_string())];
        let is_guest = |slot: &String| {
            slot.parse::<LogicalNodeId>().is_ok_and(|slot| slot.group == guest.group)
        };
        // A clean exit would count as the completion of its work.
        let may_complete = guest.policy.kind == GroupKind::Job || guest.spec.settings().completes;
        for one in provider.engine.list(wanted, limit).await? {
            if !one.runs
                || !one.is_named_by_us()
                || !one.labels.get(labels::SLOT).is_some_and(is_guest)
            {
                continue;
            }
            let signal = may_complete.then(|| "SIGKILL".to_owned());
            let options = Some(StopContainerOptions { signal, t: None });
            let stop =
                |client: Docker| async move { client.stop_container(&one.id, options).await };
            match provider.engine.call(limit, stop).await {
                Err(error) if !error.is_absence() => return Err(error.into()),
                Ok(()) | Err(_) => {}
            }
        }
    }
    Ok(())
}
