//! Creates a Pod, with the settings that depend on other objects of the namespace.

use serde_json::{Value, json};

use crate::{
    api::{error::ApiError, objects::Pod},
    context::Cluster,
    resource::claims,
};

pub(crate) async fn create(cluster: &Cluster, mut pod: Value) -> Result<Pod, ApiError> {
    let taken = cluster.groups.update(cluster).await?;
    // Otherwise `db` would lead to the database of another run.
    if !taken.is_empty()
        && let Some(aliases) = pod["spec"]["hostAliases"].as_array_mut()
    {
        aliases.push(json!({"ip": "0.0.0.0", "hostnames": taken}));
    }
    Box::pin(claims::create_pod(cluster, &pod)).await
}
