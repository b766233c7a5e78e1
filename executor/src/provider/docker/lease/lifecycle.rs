//! Leases: a container is created, or the one that the same request made before is adopted; and it is removed with
//! all that was made for its attempt.

use std::{collections::BTreeMap, time::Duration};

use bollard::{
    models::NetworkConnectRequest,
    query_parameters::{CreateContainerOptions, RemoveContainerOptions},
};
use reconciler_core::{
    effect::{EffectFailure, NodeRequest},
    observed::LeaseFacts,
};

use super::{
    cleanup,
    container_spec::Blueprint,
    labels,
    labels::{Mark, Role},
    mounts,
    ownership::ours,
    ports::PortPair,
};
use crate::{
    plugin::{EffectContext, Leased},
    provider::{
        common::template::{Values, check, port_names},
        docker::{
            context::{Container, DockerContext, lease},
            data,
            data::Claim,
            error::{EngineError, Problem},
            logs,
        },
    },
};

/// Time between two looks whether a container is gone that the engine is removing already.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// Creates the container of an attempt, or adopts it.
pub(crate) async fn create(
    ground: &DockerContext,
    ctx: &EffectContext,
    request: &NodeRequest,
) -> Result<Leased, EffectFailure> {
    let prepared = prepare(ground, ctx, request).await.map_err(|problem| problem.failure())?;
    let (image, ports, claim) = prepared;
    let data = Some(&claim.data);
    let blueprint =
        Blueprint { ground, request, fence: ctx.fence, ports: &ports, data, image: &image };
    let name = labels::node_name(&request.slot, request.attempt.uuid);
    let body = blueprint.node(ctx.key).map_err(|problem| problem.failure())?;
    let lone = body.labels.clone().filter(|_| request.spec.boot.verify.is_empty());
    let platform = ground.options.platform.clone().unwrap_or_default();
    let options = CreateContainerOptions { name: Some(name.clone()), platform };
    let ask =
        |client: bollard::Docker| async move { client.create_container(Some(options), body).await };
    match ground.engine.ask(ctx.deadline, ask).await {
        Ok(made) => {
            // From here on there is something, so whatever fails is for a look to judge.
            join(ground, ctx, &blueprint, &made.id, &[]).await.map_err(|p| p.half_done())?;
            let initialized = claim.initialize(ground, ctx, &made.id).await;
            initialized.map_err(|problem| problem.half_done())?;
            if let Some(labels) = lone {
                ground.lone.note(&made.id, name, labels);
            }
            let mounts = Some(mounts::told(&ground.options).join("\n"));
            let (lease, endpoint) = (lease(&made.id, ctx.fence, mounts), ground.endpoint(&ports));
            Ok(Leased { lease, endpoint: Some(endpoint) })
        }
        Err(error) if error.is_name_in_use() => {
            ground.ports.free(&ports);
            let adopted = adopt(ground, ctx, &blueprint, &name).await.map_err(|p| p.failure())?;
            claim.initialize(ground, ctx, &name).await.map_err(|problem| problem.half_done())?;
            Ok(adopted)
        }
        Err(error) => {
            let failure = unmade(ground, ctx, request, (&name, error)).await.failure();
            if failure.certainty == reconciler_core::effect::Certainty::Definite {
                ground.ports.free(&ports);
            }
            Err(failure)
        }
    }
}

/// What a creation that failed came to. An engine that answered that it failed has ended its work, so one that has nothing
/// by that name made nothing: its words are told then, and nothing is in doubt.
async fn unmade(
    ground: &DockerContext,
    ctx: &EffectContext,
    request: &NodeRequest,
    (name, error): (&str, EngineError),
) -> Problem {
    if error.words().to_ascii_lowercase().contains("no command") {
        let image = request.spec.shape.image.as_deref().unwrap_or_default();
        return Problem::Invalid(format!(
            "image {image} has no ENTRYPOINT or CMD; set `boot.command`"
        ));
    }
    if error.is_own_failure()
        && let Ok(None) = ground.inspect(name, ctx.deadline).await
    {
        return Problem::Away(error.to_string());
    }
    refused(error, request)
}

/// What has to be known before anything is made.
async fn prepare(
    ground: &DockerContext,
    ctx: &EffectContext,
    request: &NodeRequest,
) -> Result<(String, BTreeMap<String, PortPair>, Claim), Problem> {
    let boot = &request.spec.boot;
    let Some(image) = &request.spec.shape.image else {
        return Err(Problem::Invalid("a node of this provider needs `shape.image`".to_owned()));
    };
    let id = ground.images.locked(&ground.engine, request.revision, image, ctx.deadline).await?;
    let claim = match data::claim(ground, ctx, request, &id).await {
        Err(Problem::Engine(error)) if error.is_absence() => return Err(refused(error, request)),
        claim => claim?,
    };
    let names = port_names(boot)?;
    if !names.is_empty() && ground.ports.are_unread() {
        let all = ground.list([(labels::ROLE, Role::Node.as_str().to_owned())], ctx.deadline);
        let marks: Vec<Mark> =
            all.await?.iter().filter_map(|one| Mark::read(&one.labels).ok()).collect();
        let taken = marks.iter().flat_map(|mark| mark.ports.values().map(|pair| pair.outside));
        ground.ports.note(taken);
    }
    ground.log_limit.detect_driver(&ground.engine, ctx.deadline).await;
    cleanup::create_volumes(ground, ctx, request).await?;
    let here = ground.engine.host.is_here();
    let ports = ground.ports.reserve(&names, request.attempt.uuid, &ground.options, here)?;
    let inside = ports.iter().map(|(name, pair)| (name.clone(), pair.inside)).collect();
    let values = Values::new(&request.slot, request.attempt.uuid, boot, &inside);
    check(boot, &values.with_data(claim.data.dir()))?;
    Ok((id, ports, claim))
}

/// A creation that was refused for its image says so in words that help.
fn refused(error: EngineError, request: &NodeRequest) -> Problem {
    if !error.is_absence() {
        return error.into();
    }
    let image = request.spec.shape.image.as_deref().unwrap_or_default();
    Problem::Invalid(format!(
        "the engine has lost what {image} was when its revision was made first ({}). Load it again, or change \
         the group (a label is enough) to run what {image} names now",
        error.words()
    ))
}

/// Takes over what has the attempt's name, if the same request made it.
async fn adopt(
    ground: &DockerContext,
    ctx: &EffectContext,
    blueprint: &Blueprint<'_>,
    name: &str,
) -> Result<Leased, Problem> {
    let Some(container) = ground.inspect(name, ctx.deadline).await? else {
        return Err(Problem::Doubt(format!("container {name} was there and is gone")));
    };
    let mark = DockerContext::owned(ctx, &container)?;
    if mark.role != Role::Node || mark.key != Some(ctx.key) {
        let why = "another request made it".to_owned();
        return Err(Problem::Foreign { name: container.name, why });
    }
    if mark.revision.is_some_and(|it| it.is_other_than(blueprint.request.revision)) {
        return Err(Problem::Invalid(format!("container {name} was made of another revision")));
    }
    join(ground, ctx, blueprint, &container.id, &container.networks).await?;
    ground.ports.note(mark.ports.values().map(|pair| pair.outside));
    let endpoint = Some(ground.endpoint(&mark.ports));
    Ok(Leased { lease: lease(&container.id, mark.fence, mark.mounts.clone()), endpoint })
}

/// Connects a container to the networks that it is not made with: older engines take one at the creation.
async fn join(
    ground: &DockerContext,
    ctx: &EffectContext,
    blueprint: &Blueprint<'_>,
    id: &str,
    has: &[String],
) -> Result<(), Problem> {
    for network in ground.options.networks.iter().skip(1).filter(|name| !has.contains(name)) {
        let request = NetworkConnectRequest {
            container: id.to_owned(),
            endpoint_config: Some(blueprint.member_of(network)),
        };
        let connect =
            |client: bollard::Docker| async move { client.connect_network(network, request).await };
        ground.engine.ask(ctx.deadline, connect).await?;
    }
    Ok(())
}

/// Removes everything that was made for an attempt; succeeds if there is nothing.
pub(crate) async fn destroy(
    ground: &DockerContext,
    ctx: &EffectContext,
    lease: &LeaseFacts,
) -> Result<(), EffectFailure> {
    let found = ours(ground, ctx, lease).await.map_err(|problem| problem.failure())?;
    for mark in found.iter().filter_map(|one| Mark::read(&one.labels).ok()) {
        ground.ports.free(&mark.ports);
    }
    logs::archive(ground, ctx, &found).await;
    for one in &found {
        let empty = data::release(ground, ctx, one).await.map_err(|problem| problem.half_done())?;
        // The anonymous volumes of a node are its slot's data.
        let removed = remove_with(ground, ctx, &one.id, !one.is(Role::Node)).await;
        removed.map_err(|problem| problem.half_done())?;
        data::remove_empty(ground, empty, ctx.deadline).await;
    }
    // Where nothing is left to say whether there were volumes, the engine is asked.
    if found.is_empty() || found.iter().any(|one| one.labels.contains_key(labels::VOLUMES)) {
        cleanup::volumes_of(ground, ctx.run, ctx.attempt.uuid, ctx.deadline)
            .await
            .map_err(|problem| problem.half_done())?;
    }
    ground.forget(ctx.attempt.uuid);
    // Where somebody else removed it before, whoever waits for its end may look.
    ground.wakes.listen_to(lease.id.as_str());
    Ok(())
}

/// Removes one container by its id, by force.
pub(crate) async fn remove(
    ground: &DockerContext,
    ctx: &EffectContext,
    id: &str,
) -> Result<(), Problem> {
    remove_with(ground, ctx, id, true).await
}

async fn remove_with(
    ground: &DockerContext,
    ctx: &EffectContext,
    id: &str,
    anonymous_volumes: bool,
) -> Result<(), Problem> {
    let options = RemoveContainerOptions { v: anonymous_volumes, force: true, link: false };
    let take =
        |client: bollard::Docker| async move { client.remove_container(id, Some(options)).await };
    match ground.engine.ask(ctx.deadline, take).await {
        Err(error) if error.is_conflict() => gone(ground, ctx, id).await?,
        Err(error) if !error.is_absence() => return Err(error.into()),
        Ok(()) | Err(_) => {}
    }
    ground.lone.forget(id);
    ground.wakes.removed(id);
    Ok(())
}

/// Waits for a removal that is under way already.
async fn gone(ground: &DockerContext, ctx: &EffectContext, id: &str) -> Result<(), Problem> {
    while let Some(Container { .. }) = ground.inspect(id, ctx.deadline).await? {
        tokio::time::sleep(LOOK_AGAIN).await;
    }
    Ok(())
}
