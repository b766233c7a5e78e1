//! Connects a provider's volumes to the driver's resource steps, and to the nodes that mount them.

use std::sync::OnceLock;

use executor_plugin::{BoxFuture, ResourceCall, ResourceDirectory, ResourceHandler};
use executor_util::task::spawn_blocking;
use executor_volume::{Lock, Volume, VolumeError, VolumeStore, error::class_of};
use reconciler_model::{
    desired::{NodeSpec, VolumeMount},
    effect::{Certainty, EffectFailure, FailureClass},
    id::{LogicalNodeId, ResourceId, Uuid},
    observed::ProviderMetadata,
    redact::Redacted,
    resource::{ResourceAction, ResourceInspection, ResourceRecord, ResourceState},
    tree::CollectTree as _,
};

/// The volumes of a running provider.
#[derive(Debug)]
pub struct Volumes {
    pub store: VolumeStore,
    records: OnceLock<ResourceDirectory>,
}

/// A node's mounts with their volumes.
pub type Mounted = Vec<(VolumeMount, Volume)>;

impl Volumes {
    pub const fn new(store: VolumeStore) -> Self {
        Self { store, records: OnceLock::new() }
    }

    pub fn set_records(&self, records: &ResourceDirectory) {
        self.records.get_or_init(|| records.clone());
    }

    /// The volumes that a node with `spec` mounts.
    pub fn mounted(&self, run: Uuid, spec: &NodeSpec) -> Result<Mounted, VolumeError> {
        let find = |mount: VolumeMount| {
            let id = ResourceId::volume(mount.name.clone());
            let record = self.records.get().and_then(|records| records.get(&id));
            let volume = record.and_then(|record| volume_of(run, &record));
            let missing = || VolumeError::Missing(format!("volume `{}` does not exist", id.name));
            Ok((mount, volume.ok_or_else(missing)?))
        };
        spec.volume_mounts().into_iter().map(find).collect()
    }

    /// Runs `job` on a blocking thread.
    async fn run<T: Send + 'static>(
        &self,
        call: &ResourceCall,
        job: impl FnOnce(&VolumeStore, &Volume) -> Result<T, EffectFailure> + Send + 'static,
    ) -> Result<T, EffectFailure> {
        let Some(volume) = volume_of(call.run, &call.record) else {
            return Err(failure(&VolumeError::Invalid(format!("{} is no volume", call.record.id))));
        };
        let store = self.store.clone();
        let done = spawn_blocking(move || job(&store, &volume)).await;
        done.unwrap_or_else(|crash| Err(failure(&VolumeError::Io(crash.into()))))
    }
}

/// Checks that `slot` may use its volumes, and keeps restores out until the locks are dropped. It
/// blocks. A node `is_new` while its lease is created.
pub fn attach(
    store: &VolumeStore,
    mounted: &Mounted,
    slot: &LogicalNodeId,
    is_new: bool,
) -> Result<Vec<Lock>, VolumeError> {
    mounted
        .iter()
        .map(|(mount, it)| store.attach(it.part(slot), !mount.read_only, is_new))
        .collect()
}

fn failure(error: &VolumeError) -> EffectFailure {
    // An inspection follows an ambiguous failure, and it is what finds a missing volume lost.
    let is_ambiguous = matches!(error, VolumeError::Io(_) | VolumeError::Missing(_));
    EffectFailure {
        certainty: if is_ambiguous { Certainty::Ambiguous } else { Certainty::Definite },
        // Nothing frees space unless someone acts.
        class: if let VolumeError::NoSpace(_) = error {
            FailureClass::Invalid
        } else {
            class_of(error)
        },
        message: Redacted::new(&error.to_string()),
    }
}

fn volume_of(run: Uuid, record: &ResourceRecord) -> Option<Volume> {
    Some(Volume::new(run, record.id.name.clone(), record.spec.as_volume()?.clone()))
}

impl ResourceHandler for Volumes {
    fn ensure<'a>(
        &'a self,
        call: &'a ResourceCall,
    ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>> {
        let (fence, has_existed) = (call.fence, call.record.state != ResourceState::Absent);
        let run_name = call.run_name.clone();
        Box::pin(self.run(call, move |store, volume| {
            store.backend.admit(fence)?;
            let whole = volume.whole();
            let ensure = || {
                if has_existed && !store.exists(volume)? {
                    return Err(VolumeError::Missing(format!("{whole} is gone")));
                }
                if !has_existed
                    && let Some(why) = store.backend.objection(volume, Some(run_name.as_str()))?
                {
                    return Err(VolumeError::Invalid(why));
                }
                store.ensure(whole)?;
                Ok(store.backend.grow(volume)?)
            };
            ensure().map_err(|error| failure(&error))?;
            let location = (ResourceRecord::LOCATION.to_owned(), store.backend.location(whole));
            Ok(ProviderMetadata::new([location].into_iter().collect_tree()))
        }))
    }

    fn inspect<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, ResourceInspection> {
        let exists =
            self.run(call, |store, volume| store.exists(volume).map_err(|it| failure(&it.into())));
        Box::pin(async move {
            match exists.await {
                Ok(true) => ResourceInspection::Present,
                Ok(false) => ResourceInspection::Absent,
                Err(failure) => ResourceInspection::Unknown(failure.message),
            }
        })
    }

    fn is_empty<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, bool> {
        let report =
            self.run(call, |store, volume| store.report(volume).map_err(|error| failure(&error)));
        Box::pin(async move { report.await.is_ok_and(|report| report.size == Some(0)) })
    }

    fn remove<'a>(&'a self, call: &'a ResourceCall) -> BoxFuture<'a, Result<(), EffectFailure>> {
        let action = call.record.pending.as_ref().map(|pending| pending.action);
        let (fence, back_up) = (call.fence, action == Some(ResourceAction::BackUpAndRemove));
        Box::pin(self.run(call, move |store, volume| {
            store.backend.admit(fence)?;
            store.delete(volume, back_up).map_err(|error| failure(&error))
        }))
    }
}
