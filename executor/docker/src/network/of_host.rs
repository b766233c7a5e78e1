//! The network on which a run's containers on one SSH host find each other, with `service_names`.
//!
//! It holds no state, so it is part of the leases: the first container creates it, and the last removes it.

use bollard::Docker;
use executor_docker_engine::{container::labels, error::Problem};
use executor_plugin::EffectContext;
use reconciler_model::{desired::NodeSpec, id::PlanHash};
use serde_json::json;
use tokio::sync::{Mutex, MutexGuard};

use crate::context::DockerContext;

/// Exists in the provider's directory once the network was created.
const MARK: &str = "has-network";

/// Keeps the network from being removed while a container is created on it.
#[derive(Debug, Default)]
pub(crate) struct HostNetwork(Mutex<()>);

pub(super) fn name(provider: &DockerContext) -> String {
    // The directory has the run's UUID.
    format!(
        "levelhead-{}",
        PlanHash::of(provider.env.state_dir.as_os_str().as_encoded_bytes()).short()
    )
}

/// Creates the network if `spec` needs it. It stays at least as long as the result.
pub(crate) async fn ensure<'a>(
    provider: &'a DockerContext,
    ctx: &EffectContext,
    spec: &NodeSpec,
) -> Result<Option<MutexGuard<'a, ()>>, Problem> {
    if spec.container().service_names.is_none() {
        return Ok(None);
    }
    let alone = provider.host_network.0.lock().await;
    let name = name(provider);
    let found = provider.engine.list_networks(&name, ctx.deadline).await?;
    if found.as_array().is_none_or(Vec::is_empty) {
        let failed = |error: &dyn std::fmt::Display| {
            Problem::Unavailable(format!("cannot create network {name}: {error}"))
        };
        std::fs::write(provider.env.state_dir.join(MARK), "").map_err(|error| failed(&error))?;
        let body = json!({ "Name": name, "CheckDuplicate": true, "Labels": { labels::RUN: ctx.run.to_string() } });
        provider
            .engine
            .post("/networks/create", &body, ctx.deadline)
            .await
            .map_err(|error| failed(&error))?;
    }
    Ok(Some(alone))
}

/// Removes the network once the run has no container here. A stopped one still needs it.
pub(crate) async fn remove_if_unused(
    provider: &DockerContext,
    ctx: &EffectContext,
) -> Result<(), Problem> {
    if !provider.env.state_dir.join(MARK).exists() {
        return Ok(());
    }
    let _alone = provider.host_network.0.lock().await;
    if !provider.engine.list([(labels::RUN, ctx.run.to_string())], ctx.deadline).await?.is_empty() {
        return Ok(());
    }
    let name = &name(provider);
    let remove = |client: Docker| async move { client.remove_network(name).await };
    // Somebody else's container may have joined it, which must not block the removal of a node.
    if let Err(error) = provider.engine.call(ctx.deadline, remove).await
        && !error.is_absence()
    {
        tracing::warn!(%error, "cannot remove network {name}");
    }
    Ok(())
}
