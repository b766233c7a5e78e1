//! Creates and destroys leases.

use std::time::Duration;

use executor_plugin::{EffectContext, Leased};
use reconciler_model::{
    effect::{EffectFailure, FailureClass, NodeRequest},
    observed::LeaseFacts,
};
use serde_json::{Value, json};

use super::identity::{Identity, pod_name, subdomain};
use crate::{
    api::{
        client::LEASES,
        error::{ApiError, definite},
        objects::{Meta, Object},
    },
    context::Cluster,
    names,
    pod::remove::remove_named,
    set::form::Form,
};

/// A lease that exists, and that an effect may act on.
pub(crate) struct Lease {
    pub(crate) object: Meta,
    pub(crate) identity: Identity,
    /// The spec of its set as JSON, if a start has stored one.
    pub(crate) set: Option<String>,
}

impl Lease {
    pub(crate) async fn read(
        cluster: &Cluster,
        ctx: &EffectContext,
    ) -> Result<Self, EffectFailure> {
        let name = names::lease(&ctx.slot, ctx.attempt.uuid);
        let gone =
            || definite(FailureClass::NotFound, &format!("the ConfigMap {name} was deleted"));
        let Object { metadata, data, .. } =
            cluster.api.get(LEASES, &name).await?.ok_or_else(gone)?;
        Ok(Self {
            identity: Identity::owned(ctx, &metadata)?,
            object: metadata,
            set: data.statefulset,
        })
    }

    /// The lease of a Pod or a set, for a repair. `None` if it has none.
    pub(crate) async fn of(cluster: &Cluster, part: &Meta) -> Result<Option<Self>, ApiError> {
        let Some(identity) = Identity::of(part) else { return Ok(None) };
        let found: Option<Object> = cluster.api.get(LEASES, &identity.name()).await?;
        Ok(found.map(|lease| Self {
            identity,
            object: lease.metadata,
            set: lease.data.statefulset,
        }))
    }

    /// The metadata of an object that is deleted with this lease.
    pub(crate) fn metadata(&self, cluster: &Cluster, name: &str) -> Value {
        let Meta { name: owner, uid, .. } = &self.object;
        let mut metadata = self.identity.metadata(cluster, name);

        // `kubectl drain` refuses a Pod that has no controller.
        metadata["ownerReferences"] = json!([
            {"apiVersion": "v1", "kind": "ConfigMap", "name": owner, "uid": uid, "controller": true}
        ]);
        metadata
    }
}

pub(crate) async fn create(
    cluster: &Cluster,
    ctx: &EffectContext,
    request: &NodeRequest,
) -> Result<Leased, EffectFailure> {
    cluster.admit(ctx.fence)?;
    let mut wanted = Identity::new(cluster, request, ctx.fence)?;

    if let Some(network) = subdomain(cluster, &request.spec)? {
        // The Pods of a set are found only through the Service of their slot.
        if Form::of(cluster, &wanted, request).await?.is_some() {
            let slot = names::label(&request.slot.to_string());
            wanted.endpoint.host = format!("{slot}.{}.svc", cluster.api.target.namespace).into();
        }

        // A slot without its own Service has a bare Pod, which the network's Service names.
        for slot in &cluster.groups.update(cluster).await?.slots {
            wanted.full_names.insert(slot.clone(), format!("{slot}.{network}"));
        }
    }

    let object = json!({"metadata": wanted.metadata(cluster, &wanted.name())});
    let found: Object = match cluster.api.create_or_get(LEASES, &object).await {
        // Another provider of the group may have room.
        Err(error) if error.is_over_quota() && request.spec.is_placed() => {
            return Err(definite(FailureClass::Quota, &error.to_string()));
        }
        created => created?,
    };
    let identity = Identity::owned(ctx, &found.metadata)?;
    if identity.revision.is_other_than(request.revision) {
        let message =
            format!("the ConfigMap {} is left from another revision; delete it", wanted.name());
        return Err(definite(FailureClass::Invalid, &message));
    }
    Ok(Leased { lease: identity.lease(), endpoint: Some(identity.endpoint) })
}

/// Deletes the `ConfigMap` last, so that the lease is listed until nothing of it runs. The cluster's
/// garbage collector then deletes the Secret.
pub(crate) async fn destroy(
    cluster: &Cluster,
    ctx: &EffectContext,
    lease: &LeaseFacts,
) -> Result<(), EffectFailure> {
    cluster.admit(ctx.fence)?;
    let name = lease.id.as_str();
    let found: Option<Object> = cluster.api.get(LEASES, name).await?;
    found.as_ref().map(|it| Identity::owned(ctx, &it.metadata)).transpose()?;
    let helper = names::helper(name);
    let remove = |pod| Box::pin(remove_named(cluster, ctx, pod, Duration::ZERO));
    tokio::try_join!(remove(&helper), remove(pod_name(lease)))?;
    cluster.forwards.close(pod_name(lease));
    cluster.groups.update(cluster).await?;
    let Some(found) = found else { return Ok(()) };
    Ok(cluster.api.delete(LEASES, &found.metadata, None).await?)
}
