//! The size of a claim, and who may write to it.
//!
//! A new disk belongs to root, and an image may name any user. `fsGroup` opens the disk to that user, but it
//! also changes the mode of existing files, which a database may refuse. So only the Pods of an empty claim get
//! it, and later ones merely join its group.

use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::{
    access::usage::quantity,
    api::{
        client::{CLAIMS, PODS},
        error::ApiError,
        objects::{Meta, Object, Pod},
    },
    context::Cluster,
    names,
};

const GROUP: u32 = 65_532;
pub(super) const EMPTY: &str = "empty";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Resize {
    Apply,
    DryRun,
}

/// Raises the request of `claim` to `size`. A claim never shrinks.
pub(crate) async fn grow(
    cluster: &Cluster,
    claim: &Value,
    size: &str,
    how: Resize,
) -> Result<(), ApiError> {
    let requested = claim["spec"]["resources"]["requests"]["storage"].as_str().and_then(quantity);
    if requested >= quantity(size) {
        return Ok(());
    }
    let object = Meta::deserialize(&claim["metadata"]).unwrap_or_default();
    let patch = json!({"spec": {"resources": {"requests": {"storage": size}}}});
    let query = if how == Resize::DryRun { "?dryRun=All" } else { "" };
    cluster.api.patch(CLAIMS, query, &object, patch).await
}

async fn mounted(cluster: &Cluster, pod: &Value) -> Result<Vec<Meta>, ApiError> {
    let mut claims = Vec::new();
    for volume in pod["spec"]["volumes"].as_array().into_iter().flatten() {
        if let Some(name) = volume["persistentVolumeClaim"]["claimName"].as_str() {
            claims
                .extend(cluster.api.get::<Object>(CLAIMS, name).await?.map(|claim| claim.metadata));
        }
    }
    Ok(claims)
}

/// `pod` with the groups that it needs to write to its claims. `None` if it needs none.
pub(crate) async fn opened(cluster: &Cluster, pod: &Value) -> Result<Option<Value>, ApiError> {
    let claims = mounted(cluster, pod).await?;
    let contents: Vec<_> = claims.iter().map(|claim| claim.annotations.content.as_str()).collect();
    if contents.iter().all(|content| content.is_empty()) {
        return Ok(None);
    }

    let mut opened = pod.clone();
    let context = &mut opened["spec"]["securityContext"];
    if contents.contains(&EMPTY) && !contents.contains(&"") && context["fsGroup"].is_null() {
        context["fsGroup"] = GROUP.into();
        context["fsGroupChangePolicy"] = "OnRootMismatch".into();
    }
    let others = context["supplementalGroups"].as_array().into_iter().flatten().cloned();
    let groups = contents.iter().filter_map(|content| content.parse::<u32>().ok());
    context["supplementalGroups"] = others.chain(groups.map(Value::from)).collect();
    Ok(Some(opened))
}

/// Creates `pod` so that it can write to its claims.
pub(crate) async fn create_pod(cluster: &Cluster, pod: &Value) -> Result<Pod, ApiError> {
    if let Some(opened) = opened(cluster, pod).await? {
        match cluster.api.create_or_get(PODS, &opened).await {
            // The namespace may assign the groups itself, as on OpenShift.
            Err(error) if error.has_code(403) && !error.may_pass() => {}
            created => return created,
        }
    }
    cluster.api.create_or_get(PODS, pod).await
}

/// Call it once a Pod has started with the claim. Without the right to, all later Pods get `fsGroup`.
pub(crate) async fn mark_used(cluster: &Cluster, name: &str, group: Option<u32>) {
    let mark = async {
        let claim = cluster.api.get::<Object>(CLAIMS, name).await?;
        let Some(claim) = claim.filter(|claim| claim.metadata.annotations.content == EMPTY) else {
            return Ok(());
        };
        let patch = json!({"metadata": {"annotations": {names::CONTENT: group.unwrap_or(GROUP).to_string()}}});
        cluster.api.patch(CLAIMS, "", &claim.metadata, patch).await
    };
    if let Err(error) = mark.await {
        tracing::warn!(%error, name, "cannot mark a claim as used");
    }
}
