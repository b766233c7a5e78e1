//! Runs a command in a new container with the image, the variables and the volumes of a node.
//!
//! The engine runs none in a container that has exited, and a node's image does not have Levelhead.

use bollard::{
    Docker,
    query_parameters::{CreateContainerOptions, RemoveContainerOptions},
};
use executor_docker_engine::{Engine, error::Problem};
use executor_kit::unique::unique_name;
use executor_plugin::{AccessError, ExecCall, ExecIo};
use reconciler_model::{effect::ExitStatus, observed::LeaseId};

use super::{agent, exec};
use crate::{
    context::DockerContext,
    lease::create_request::{ContainerSpec, HelperCommand},
};

pub(super) async fn run(
    provider: &DockerContext,
    call: &ExecCall,
    io: ExecIo,
) -> Result<ExitStatus, AccessError> {
    let failed = |problem: Problem| AccessError::Failed(problem.failure().message);
    let (id, levelhead) = Box::pin(create(provider, call)).await.map_err(failed)?;
    let (mut inner, id) = (call.clone(), &id);
    inner.node.lease.id = LeaseId::new(id);
    inner.argv.splice(0..0, call.is_own.then_some(levelhead));
    let start = |client: Docker| async move { client.start_container(id, None).await };
    let status = match provider.engine.call(Engine::inspect_deadline(), start).await {
        Ok(()) => exec::in_container(provider, &inner, io).await,
        Err(error) => Err(failed(error.into())),
    };
    // One that stays behind is removed with the lease.
    let options = RemoveContainerOptions { v: true, force: true, link: false };
    let remove = |client: Docker| async move { client.remove_container(id, Some(options)).await };
    drop(provider.engine.call(Engine::inspect_deadline(), remove).await);
    status
}

/// Returns the id of the container, and the path of Levelhead in it.
async fn create(provider: &DockerContext, call: &ExecCall) -> Result<(String, String), Problem> {
    let (request, lease, limit) =
        (&call.node.request, &call.node.lease, Engine::inspect_deadline());
    let node = provider.inspect(lease.id.as_str(), limit).await?;
    let node = node.ok_or_else(|| Problem::NoLease(lease.id.to_string()))?;
    let identity = node.identity_of(request.run, &request.slot, request.attempt.uuid)?;
    let image = provider.images.locked(&provider.engine, request, limit).await?;
    let (fence, ports, data) = (identity.fence, &identity.ports, identity.data.as_ref());
    let spec = ContainerSpec { provider, request, fence, ports, data, image: &image };
    let argv = ["on-node", "idle"].map(String::from);
    let beside = call.needs_network.then_some(lease.id.as_str());
    let mut body = spec.helper(&HelperCommand { argv: &argv, hook: None, node: beside })?;
    body.cmd = Some(argv.to_vec());
    agent::enter_levelhead(&spec, &mut body)?;
    let name = format!("levelhead-{}-exec-{}", request.slot, unique_name());
    let options = CreateContainerOptions { name: Some(name), platform: spec.platform() };
    let make = |client: Docker| async move { client.create_container(Some(options), body).await };
    Ok((Box::pin(provider.engine.call(limit, make)).await?.id, agent::levelhead_path(&spec)))
}
