//! A volume is a `PersistentVolumeClaim`, or one for each slot.

use std::{io, sync::Arc};

use executor_kit::volumes::{self, Volumes};
use executor_util::task::spawn_blocking;
use executor_volume::{
    Lock, Volume, VolumeError, VolumeStore, VolumeUser,
    archive::item::{Sink, Source},
    backend::{Found, Part, VolumeBackend},
    error::class_of,
    losses::Losses,
};
use reconciler_model::{
    desired::{ClusterShape, VolumeAccess},
    effect::{EffectFailure, FailureClass, NodeRequest},
    id::{Fence, LogicalNodeId, ResourceId, ResourceName},
};
use serde_json::json;
use tokio::runtime::Handle;

use super::{
    claims::{self, Resize},
    owned::Owned,
    transfer::{self, Transfer},
};
use crate::{
    api::{
        client::CLAIMS,
        error::{ApiError, definite},
        objects::Object,
    },
    context::Cluster,
    lease::identity::Identity,
    names,
};

struct Claims(Arc<Cluster>);

impl std::fmt::Debug for Claims {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the claims in {}", self.0.api.target)
    }
}

pub(crate) fn store(cluster: &Arc<Cluster>) -> VolumeStore {
    VolumeStore::new(Arc::new(Claims(Arc::clone(cluster))), &cluster.env.state_dir)
}

/// Waits for a request on a blocking thread.
pub(super) fn wait<T, E: Into<EffectFailure>>(
    request: impl Future<Output = Result<T, E>>,
) -> io::Result<T> {
    let result = Handle::current().block_on(Box::pin(request));
    result.map_err(|error| io::Error::other(error.into().message.to_string()))
}

pub(super) fn being_deleted(claim: &str) -> String {
    format!(
        "claim {claim} is being deleted, and its data goes when its Pod ends; stop nothing, and save the files with `levelhead cp`"
    )
}

fn name_of(part: Part<'_>) -> String {
    let Volume { run, name, spec, .. } = part.volume;
    let own = || names::label(&format!("{name}-{:.8}", run.to_string()));
    let base =
        spec.name.clone().unwrap_or_else(|| if spec.external { name.to_string() } else { own() });
    let whole = part.slot.map_or_else(|| base.clone(), |slot| format!("{base}.{slot}"));
    if spec.external && part.slot.is_none() { whole } else { names::object(&whole) }
}

/// A per-slot volume is only its slots' copies, and has no claim of its own.
fn is_virtual(part: Part<'_>) -> bool {
    part.volume.is_per_slot() && part.slot.is_none()
}

/// The claim that the node of `request` mounts for `volume`.
pub(crate) fn claim_name(
    cluster: &Cluster,
    volume: &ResourceName,
    request: &NodeRequest,
) -> Result<String, EffectFailure> {
    let record =
        cluster.resources.get().and_then(|all| all.get(&ResourceId::volume(volume.clone())));
    let missing =
        || definite(FailureClass::Unavailable, &format!("volume `{volume}` does not exist"));
    let spec = record.and_then(|record| record.spec.as_volume().cloned()).ok_or_else(missing)?;
    Ok(name_of(Volume::new(request.run, volume.clone(), spec).part(&request.slot)))
}

/// Checks that a node's volumes exist and are complete. No restore begins until the locks are
/// dropped. A node that `is_new` gets its slot's claims.
pub(crate) async fn attach(
    all: &Volumes,
    request: &NodeRequest,
    is_new: bool,
) -> Result<Vec<Lock>, EffectFailure> {
    let failed = |error: VolumeError| definite(class_of(&error), &error.to_string());
    let mounted = all.mounted(request.run, &request.spec).map_err(failed)?;
    if mounted.is_empty() {
        return Ok(Vec::new());
    }
    let (store, slot) = (all.store.clone(), request.slot.clone());
    let done = spawn_blocking(move || volumes::attach(&store, &mounted, &slot, is_new));
    done.await.unwrap_or_else(|crash| Err(VolumeError::Io(crash.into()))).map_err(failed)
}

impl Claims {
    fn with<T>(&self, volume: &Volume, job: impl FnOnce(Owned<'_>) -> T) -> T {
        let id = &ResourceId::volume(volume.name.clone());
        job(Owned { cluster: &self.0, kind: CLAIMS, run: volume.run, id })
    }
}

impl VolumeBackend for Claims {
    fn admit(&self, fence: Fence) -> Result<(), EffectFailure> {
        self.0.admit(fence)
    }

    fn set_shape(&self, shape: &ClusterShape) {
        self.0.resources.get_or_init(Default::default).set_shape(Arc::new(shape.clone()));
    }

    fn location(&self, part: Part<'_>) -> String {
        let (namespace, name) = (&self.0.api.target.namespace, name_of(part));
        format!(
            "PersistentVolumeClaim {namespace}/{name}{}",
            if is_virtual(part) { ".*" } else { "" }
        )
    }

    fn find(&self, part: Part<'_>) -> io::Result<Found> {
        let found: Option<Object> =
            if is_virtual(part) { None } else { wait(self.0.api.get(CLAIMS, &name_of(part)))? };
        let Some(found) = found else { return Ok(Found::Absent) };
        if found.metadata.deletion_timestamp.is_some() {
            return Err(io::Error::other(being_deleted(&found.metadata.name)));
        }
        let is_own =
            part.volume.spec.external || self.with(part.volume, |owned| owned.is_ours(&found));
        Ok(if is_own { Found::Present } else { Found::Foreign })
    }

    fn slots(&self, volume: &Volume) -> io::Result<Vec<LogicalNodeId>> {
        let claims = self.with(volume, |owned| wait(owned.list()))?;
        let slot = |Object { metadata, .. }: &Object| {
            let named = || metadata.name.rsplit_once('.')?.1.parse().ok();
            metadata.annotations.slot.parse().ok().or_else(named)
        };
        let mut slots: Vec<_> = claims.iter().filter_map(slot).collect();
        slots.sort();
        Ok(slots)
    }

    /// It does not wait until the claim is bound, which many storage classes leave to the first Pod.
    fn create(&self, part: Part<'_>) -> io::Result<()> {
        if is_virtual(part) {
            return Ok(());
        }
        let (options, volume) = (&self.0.options, part.volume);
        let mode = if volume.spec.access == VolumeAccess::Shared {
            "ReadWriteMany"
        } else {
            "ReadWriteOnce"
        };
        let declared = volume.spec.size.as_ref().or(options.volume_sizes.get(volume.name.as_str()));
        let size = declared.unwrap_or(&options.volume_size);
        let claim = json!({
            "accessModes": [mode],
            "storageClassName": options.storage_class,
            "resources": {"requests": {"storage": size}},
        });
        let mut annotations = json!({names::CONTENT: claims::EMPTY});
        if let Some(slot) = part.slot {
            annotations[names::SLOT] = json!(slot);
        }
        self.with(volume, |owned| {
            wait(owned.ensure_annotated(&name_of(part), &annotations, &claim))
        })
        .map(drop)
    }

    /// A refusal does not keep the nodes from their data. The plan warns of it, and it stays a problem.
    fn grow(&self, volume: &Volume) -> io::Result<()> {
        let Some(size) = &volume.spec.size else { return Ok(()) };
        for claim in self.with(volume, |owned| wait(owned.list_as()))? {
            match Handle::current().block_on(Box::pin(claims::grow(
                &self.0,
                &claim,
                size,
                Resize::Apply,
            ))) {
                Err(error @ ApiError::Refused { code: 403 | 422, .. }) => {
                    tracing::warn!(%error, volume = %volume.name, "cannot grow a claim");
                }
                grown => grown.map_err(io::Error::other)?,
            }
        }
        Ok(())
    }

    fn delete(&self, part: Part<'_>) -> io::Result<()> {
        let name = name_of(part);
        transfer::clean_up(&self.0, &name)?;
        self.with(part.volume, |owned| wait(owned.remove(Some(&name))))
    }

    fn size(&self, _part: Part<'_>) -> Option<u64> {
        None
    }

    fn users(&self, part: Part<'_>) -> io::Result<Vec<VolumeUser>> {
        let user = |pod: transfer::User| {
            let slot = Identity::of(&pod.metadata)
                .filter(|it| it.run == part.volume.run)
                .map(|it| it.slot);
            let name = slot
                .as_ref()
                .map_or_else(|| format!("pod {}", pod.metadata.name), ToString::to_string);
            VolumeUser {
                name,
                is_node: slot.is_some(),
                writes: pod.writes,
                running: pod.may_run,
                non_exhaustive: (),
            }
        };
        Ok(transfer::users(&self.0, &name_of(part))?.into_iter().map(user).collect())
    }

    fn export(&self, part: Part<'_>, sink: Sink<'_>, losses: &mut Losses) -> io::Result<()> {
        Transfer::open(&self.0, &part.volume.name, name_of(part))?.download(sink, losses)
    }

    fn overwrite(&self, part: Part<'_>, content: Source<'_>) -> io::Result<()> {
        Transfer::open(&self.0, &part.volume.name, name_of(part))?.replace(content)
    }
}
