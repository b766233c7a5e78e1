//! Creates a Pod, with the settings that depend on other objects of the namespace.

use serde_json::{Value, json};

use crate::{
    api::{error::ApiError, objects::Pod},
    context::Cluster,
    resource::claims,
};

pub(crate) async fn create(cluster: &Cluster, mut pod: Value) -> Result<Pod, ApiError> {
    hide_other_runs(cluster, &mut pod).await?;
    Box::pin(claims::create_pod(cluster, &pod)).await
}

/// Keeps a name such as `db` from leading to the database of another run.
pub(crate) async fn hide_other_runs(cluster: &Cluster, pod: &mut Value) -> Result<(), ApiError> {
    let conflicts = cluster.groups.update(cluster).await?;
    let taken: Vec<_> = conflicts.groups.iter().chain(&conflicts.slots).collect();
    if !taken.is_empty()
        && let Some(aliases) = pod["spec"]["hostAliases"].as_array_mut()
    {
        aliases.push(json!({"ip": "0.0.0.0", "hostnames": taken}));
    }
    Ok(())
}
