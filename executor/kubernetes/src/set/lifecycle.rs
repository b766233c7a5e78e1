//! Creates, finds and deletes the set of a Pod.

use std::time::{Duration, Instant};

use executor_plugin::EffectContext;
use reconciler_model::effect::EffectFailure;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use crate::{
    api::{
        client::{LEASES, PODS, STATEFUL_SETS},
        error::{ApiError, ambiguous},
        objects::{Meta, Pod, Set},
    },
    context::{Cluster, in_time},
    lease::{identity::Identity, lifecycle::Lease},
    names,
    resource::claims,
};

pub(super) const POLL: Duration = Duration::from_millis(100);

/// Stores `spec` in the lease, for the handover and for repairs.
pub(crate) async fn store(cluster: &Cluster, lease: &Meta, spec: &Value) -> Result<(), ApiError> {
    cluster.api.patch(LEASES, "", lease, json!({"data": {"statefulset": spec.to_string()}})).await
}

/// The spec that the last start of `lease` has stored, for claims as they are now.
pub(super) async fn stored(cluster: &Cluster, lease: &Lease) -> Result<Option<Value>, ApiError> {
    let text = lease.set.as_deref().unwrap_or_default();
    let Ok(mut spec) = serde_json::from_str::<Value>(text) else { return Ok(None) };

    // A namespace that assigns the groups itself would refuse every Pod of the set.
    if let Some(mut opened) = claims::opened(cluster, &spec["template"]).await? {
        let template = opened.clone();
        opened["metadata"] = json!({"generateName": "trial-"});
        match cluster.api.dry_run(PODS, &opened).await {
            Err(error) if error.has_code(403) && !error.may_pass() => {}
            Ok(_) | Err(_) => spec["template"] = template,
        }
    }
    Ok(Some(spec))
}

/// Creates the set of the Pod `pod`, if that was made for one.
pub(crate) async fn hand_over(
    cluster: &Cluster,
    ctx: &EffectContext,
    pod: &str,
) -> Result<(), EffectFailure> {
    let Some(name) = names::set_of(pod) else { return Ok(()) };
    let pod: Option<Pod> = cluster.api.get(PODS, pod).await?;
    let Some(pod) = pod.filter(|pod| pod.heals() && !pod.is_deleted()) else { return Ok(()) };

    cluster.admit(ctx.fence)?;
    let lease = Lease::read(cluster, ctx).await?;
    let Some(spec) = stored(cluster, &lease).await? else { return Ok(()) };

    // A set adopts only a Pod that has no controller.
    let owner = json!({"uid": lease.object.uid, "controller": false});
    let release = json!({"metadata": {"ownerReferences": [owner]}});
    cluster.api.patch(PODS, "", &pod.metadata, release).await?;

    Ok(create(cluster, &lease, name, &spec).await?)
}

pub(super) async fn create(
    cluster: &Cluster,
    lease: &Lease,
    name: &str,
    spec: &Value,
) -> Result<(), ApiError> {
    let set = json!({"metadata": lease.metadata(cluster, name), "spec": spec});
    cluster.api.create_or_get::<IgnoredAny>(STATEFUL_SETS, &set).await.map(drop)
}

/// The set that the Pod `pod` may have. Credentials that may not read sets create only bare Pods.
pub(crate) async fn find(cluster: &Cluster, pod: &str) -> Result<Option<Set>, ApiError> {
    let Some(name) = names::set_of(pod) else { return Ok(None) };
    match cluster.api.get(STATEFUL_SETS, name).await {
        Err(error) if error.has_code(403) && !cluster.cache.any(Pod::heals) => Ok(None),
        found => found,
    }
}

/// Deletes the set of the Pod `pod`. Returns false if it has none.
pub(crate) async fn retire(
    cluster: &Cluster,
    ctx: &EffectContext,
    pod: &str,
) -> Result<bool, EffectFailure> {
    cluster.sets.await_repair().await;
    let Some(mut set) = find(cluster, pod).await? else { return Ok(false) };
    Identity::owned(ctx, &set.metadata)?;

    // A busy controller could create a Pod after its set is gone, which would be a second writer.
    // Once it reports that it has seen zero replicas, it has no such request left.
    if set.spec.template.spec.volumes.iter().any(|volume| volume.claim.is_some()) {
        let patch = json!({"spec": {"replicas": 0}});
        cluster.api.patch(STATEFUL_SETS, "", &set.metadata, patch).await?;

        while set.spec.replicas > 0 || set.status.observed_generation < set.metadata.generation {
            if Instant::now() > in_time(ctx.deadline) {
                let name = &set.metadata.name;
                return Err(ambiguous(&format!(
                    "no controller has stopped the StatefulSet {name}"
                )));
            }
            tokio::time::sleep(POLL).await;
            let Some(now) = find(cluster, pod).await? else { return Ok(true) };
            set = now;
        }
    }

    cluster.api.delete(STATEFUL_SETS, &set.metadata, None).await?;
    Ok(true)
}
