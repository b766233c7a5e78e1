//! A volume is a `PersistentVolumeClaim`, or one for each slot.

use std::sync::Arc;

use reconciler_core::{
    desired::{Reclaim, VolumeAccess, VolumeSpec},
    effect::{EffectFailure, NodeRequest},
    id::{LogicalNodeId, ResourceId, ResourceName},
    observed::ProviderMetadata,
    resource::{ResourceAction, ResourceInspection, ResourceRecord},
};
use serde_json::{Value, json};

use super::owned::{Owned, handle, inspection, object_name};
use crate::{
    plugin::{BoxFuture, ResourceCall, ResourceHandler},
    provider::kubernetes::{
        api::{client::CLAIMS, error::invalid},
        context::Cluster,
    },
};

const NO_BACKUPS: &str = "Levelhead cannot back up a PersistentVolumeClaim; use the snapshots of \
    its storage class, and set `reclaim` to \"keep\" or \"delete\"";

pub(crate) struct Volumes(pub(crate) Arc<Cluster>);

fn spec_of(record: &ResourceRecord) -> Result<&VolumeSpec, EffectFailure> {
    record.spec.as_volume().ok_or_else(|| invalid("the resource is not a volume"))
}

fn claim(cluster: &Cluster, volume: &ResourceName, spec: &VolumeSpec) -> Value {
    let options = &cluster.options;
    let mode = if spec.access == VolumeAccess::Shared { "ReadWriteMany" } else { "ReadWriteOnce" };
    let size = options.volume_sizes.get(volume.as_str()).unwrap_or(&options.volume_size);
    json!({
        "accessModes": [mode],
        "storageClassName": options.storage_class,
        "resources": {"requests": {"storage": size}},
    })
}

fn per_slot(cluster: &Cluster, id: &ResourceId) -> Option<VolumeSpec> {
    let record = cluster.resources.get()?.get(id)?;
    record.spec.as_volume().filter(|spec| spec.access == VolumeAccess::PerSlot).cloned()
}

/// The claim that `slot` mounts for `volume`.
pub(crate) fn claim_name(
    cluster: &Cluster,
    volume: &ResourceName,
    slot: &LogicalNodeId,
) -> Result<String, EffectFailure> {
    let id = ResourceId::volume(volume.clone());
    let name = cluster.object_of(&id)?;
    Ok(if per_slot(cluster, &id).is_some() { format!("{name}.{slot}") } else { name })
}

/// Creates the claims that belong to the slot of `request`.
pub(crate) async fn prepare(cluster: &Cluster, request: &NodeRequest) -> Result<(), EffectFailure> {
    for mount in request.spec.volume_mounts() {
        let id = ResourceId::volume(mount.name.clone());
        let Some(spec) = per_slot(cluster, &id) else { continue };
        let (name, claim) =
            (claim_name(cluster, &mount.name, &request.slot)?, claim(cluster, &mount.name, &spec));
        Owned { cluster, kind: CLAIMS, run: request.run, id: &id }.ensure(&name, &claim).await?;
    }
    Ok(())
}

impl ResourceHandler for Volumes {
    /// It does not wait until the claim is bound, which many storage classes leave to the first Pod.
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        Box::pin(async move {
            self.0.admit(call.fence)?;
            let (spec, owned) = (spec_of(&call.record)?, Owned::new(&self.0, CLAIMS, call));
            if spec.reclaim == Reclaim::BackupThenDelete {
                return Err(invalid(NO_BACKUPS));
            }
            let name = object_name(call, spec.name.as_deref(), spec.external);
            let mut location =
                format!("PersistentVolumeClaim {}/{name}", self.0.api.target.namespace);
            if spec.external {
                owned.require(&name).await?;
            } else if spec.access == VolumeAccess::PerSlot {
                location.push_str(".SLOT");
            } else {
                owned.ensure(&name, &claim(&self.0, &call.record.id.name, spec)).await?;
            }
            Ok(handle(&name, location))
        })
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        Box::pin(async move {
            let Ok(spec) = spec_of(&call.record) else { return ResourceInspection::Absent };
            let owned = Owned::new(&self.0, CLAIMS, call);
            if spec.access != VolumeAccess::PerSlot {
                let name = object_name(call, spec.name.as_deref(), spec.external);
                return inspection(owned.exists(&name, spec.external).await);
            }
            // It has no object of its own, so it exists from its `ensure` until its removal.
            let is_removing =
                call.record.pending.as_ref().is_some_and(|it| it.action != ResourceAction::Ensure);
            let is_ensured = call.record.location().is_some() && !is_removing;
            inspection(owned.list().await.map(|claims| is_ensured || !claims.is_empty()))
        })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move {
            self.0.admit(call.fence)?;
            if call
                .record
                .pending
                .as_ref()
                .is_some_and(|it| it.action == ResourceAction::BackUpAndRemove)
            {
                return Err(invalid(NO_BACKUPS));
            }
            if spec_of(&call.record)?.external {
                return Ok(());
            }
            Owned::new(&self.0, CLAIMS, call).remove().await
        })
    }
}
