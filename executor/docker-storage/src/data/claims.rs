//! Chooses and creates the slot volumes of a new container, so that no two attempts share them.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    path::Path,
    sync::{Arc, Mutex},
};

use bollard::{Docker, models::VolumeCreateRequest};
use executor_docker_engine::{
    container::{
        labels,
        labels::{Identity, Role},
        node_data::{DATA_MOUNT, NodeData, normalized, volume_name},
    },
    error::{EngineError, Problem},
};
use executor_kit::ledger::{DataSet, Holder, Ledger, Ledgers};
use executor_plugin::EffectContext;
use executor_util::mutex::locked;
use reconciler_model::{
    desired::{HealthCheck, MountSource},
    effect::NodeRequest,
    id::{LogicalNodeId, Uuid},
    tree::CollectTree as _,
};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

use super::archive;
use crate::Storage;

/// The provider's state for slot volumes.
#[derive(Debug)]
pub struct Claims {
    pub ledgers: Ledgers,
    /// By image id, whose content never changes.
    images: AsyncMutex<BTreeMap<String, ImageConfig>>,
    /// Locked while a container of the slot is created.
    slots: Mutex<BTreeMap<LogicalNodeId, Arc<AsyncMutex<()>>>>,
}

#[derive(Clone, Debug)]
struct ImageConfig {
    volumes: Vec<String>,
    user: Option<String>,
    has_check: bool,
}

/// The volumes of a container that is being created. Keep it until the container exists.
#[derive(Debug, Default)]
pub struct Claim {
    pub data: NodeData,
    /// True if the image has a `HEALTHCHECK`.
    pub image_has_check: bool,
    user: Option<String>,
    _slot: Option<OwnedMutexGuard<()>>,
}

impl Claims {
    pub fn new(state_dir: &Path) -> Self {
        let ledgers = Ledgers::new(state_dir);
        Self { ledgers, images: AsyncMutex::default(), slots: Mutex::default() }
    }

    /// Makes the volumes of `attempt` the slot's data.
    pub fn promote(&self, slot: &LogicalNodeId, attempt: Uuid) {
        self.ledgers.promote(slot, attempt);
    }

    pub async fn update<T: Send + 'static>(
        &self,
        slot: &LogicalNodeId,
        change: impl FnOnce(&mut Ledger) -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let failed =
            |error| Problem::Unavailable(format!("cannot record the volumes of {slot}: {error}"));
        self.ledgers.update_async(slot, change).await.map_err(failed)
    }
}

impl Claim {
    /// Creates the directory `{data}` in the new container, unless its volume has content already.
    pub async fn initialize(
        &self,
        storage: &Storage,
        ctx: &EffectContext,
        container: &str,
    ) -> Result<(), Problem> {
        if self.data.dir().is_none()
            || !archive::is_empty(storage, container, DATA_MOUNT, ctx.deadline).await?
        {
            return Ok(());
        }
        Ok(archive::create_data_dir(storage, container, self.user.as_deref(), ctx.deadline).await?)
    }
}

/// Chooses the volumes for the container of `request`, and creates those that do not exist.
pub async fn claim(
    storage: &Storage,
    ctx: &EffectContext,
    request: &NodeRequest,
    image: &str,
) -> Result<Claim, Problem> {
    let config = image_config(storage, ctx, image).await?;
    let paths = mount_paths(storage, request, &config);
    if paths.is_empty() {
        return Ok(Claim { image_has_check: config.has_check, ..Claim::default() });
    }
    let slot = Arc::clone(locked(&storage.data.slots).entry(ctx.slot.clone()).or_default());
    let slot = slot.lock_owned().await;
    let holders = holders(storage, ctx).await?;
    let context = ctx.clone();
    let revision = request.revision;
    let assigned = storage.data.update(&ctx.slot, move |ledger| {
        let set = ledger.assign(&context, revision, &holders);
        (set, ledger.adopted.get(&set).cloned().unwrap_or_default())
    });
    let (set, mut adopted) = assigned.await?;
    let mut data = NodeData { set, volumes: BTreeMap::new() };
    for path in paths {
        let name = adopted.remove(&path);
        let name = name.unwrap_or_else(|| volume_name(ctx.run, &ctx.slot, set, &path));
        create_volume(storage, ctx, set, &name).await?;
        data.volumes.insert(path, name);
    }
    let user =
        request.spec.settings().user.or_else(|| storage.defaults.user.clone()).or(config.user);
    Ok(Claim { data, image_has_check: config.has_check, user, _slot: Some(slot) })
}

/// The name of the volume that the next container of `slot` would get at `path`. It may not exist.
pub(crate) fn current_volume(
    storage: &Storage,
    run: Uuid,
    slot: &LogicalNodeId,
    path: &str,
) -> std::io::Result<String> {
    let ledger = storage.data.ledgers.read(slot)?;
    let adopted = ledger.adopted.get(&ledger.current).and_then(|volumes| volumes.get(path));
    Ok(adopted.cloned().unwrap_or_else(|| volume_name(run, slot, ledger.current, path)))
}

async fn image_config(
    storage: &Storage,
    ctx: &EffectContext,
    image: &str,
) -> Result<ImageConfig, EngineError> {
    let mut images = storage.data.images.lock().await;
    if let Some(known) = images.get(image) {
        return Ok(known.clone());
    }
    let config =
        storage.engine.inspect_image(image, ctx.deadline).await?.config.unwrap_or_default();
    let test = config.healthcheck.and_then(|check| check.test).unwrap_or_default();
    let has_check = test.first().is_some_and(|word| word != HealthCheck::OFF);
    let config =
        ImageConfig { volumes: config.volumes.unwrap_or_default(), user: config.user, has_check };
    images.insert(image.to_owned(), config.clone());
    Ok(config)
}

/// The paths that get a slot volume. A mount in the provider's options takes precedence over the
/// image's `VOLUME`.
fn mount_paths(storage: &Storage, request: &NodeRequest, image: &ImageConfig) -> BTreeSet<String> {
    let mut paths: BTreeSet<String> =
        image.volumes.iter().map(|path| normalized(path)).collect_tree();
    for mounted in &storage.defaults.mounted_paths {
        paths.remove(&normalized(mounted));
    }
    for declared in request.spec.volume_mounts().iter().filter_map(|mount| mount.path.as_ref()) {
        paths.remove(declared);
    }
    for (path, mount) in request.spec.container().mounts {
        if mount.source == MountSource::SlotData {
            paths.insert(path);
        } else {
            paths.remove(&path);
        }
    }
    paths.extend(request.spec.boot.uses_data().then(|| DATA_MOUNT.to_owned()));
    paths
}

/// The other nodes of the slot that may write to their volumes.
pub(super) async fn holders(
    storage: &Storage,
    ctx: &EffectContext,
) -> Result<Vec<Holder>, Problem> {
    let slot = [(labels::RUN, ctx.run.to_string()), (labels::SLOT, ctx.slot.to_string())];
    let listed = storage.engine.list(slot, ctx.deadline).await?;
    let nodes = listed.iter().filter(|one| one.is(Role::Node) && one.is_named_by_us());
    let holders = nodes.filter_map(|one| {
        let Identity { attempt, revision, data, .. } = Identity::read(&one.labels).ok()?;
        let set = data
            .map_or(Some(DataSet::FIRST), |data| (!data.volumes.is_empty()).then_some(data.set))?;
        // A later attempt that has ended is left over from a journal that was restored or lost.
        let may_write = one.runs || attempt.ordinal < ctx.attempt.ordinal;
        (may_write && attempt.uuid != ctx.attempt.uuid).then_some(Holder {
            attempt: attempt.uuid,
            revision,
            set,
        })
    });
    Ok(holders.collect())
}

/// Creates a volume unless it exists. It has no attempt label, so no cleanup of an attempt finds
/// it.
async fn create_volume(
    storage: &Storage,
    ctx: &EffectContext,
    set: DataSet,
    name: &str,
) -> Result<(), EngineError> {
    let labels = HashMap::from([
        (labels::RUN.to_owned(), ctx.run.to_string()),
        (labels::SLOT.to_owned(), ctx.slot.to_string()),
        (labels::DATA.to_owned(), set.name(&ctx.slot)),
    ]);
    let name = Some(name.to_owned());
    let volume = VolumeCreateRequest { name, labels: Some(labels), ..Default::default() };
    let create = |client: Docker| async move { client.create_volume(volume).await };
    storage.engine.call(ctx.deadline, create).await.map(drop)
}
