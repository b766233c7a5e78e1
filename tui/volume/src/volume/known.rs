//! Finds the volumes of a run in its file and its journal, and their snapshots on disk.

use std::{collections::BTreeMap, fs};

use driver_controller::{snapshot::published::Snapshot, system_clock};
use driver_runtime::Offline;
use executor_plugin::{
    ProviderEnv,
    secret::Secrets,
    volume::{SavedCopy, Snapshots, Volume, VolumeError, VolumeStore},
};
use reconciler_core::{
    desired::ResourceSpec,
    id::{ResourceId, ResourceName},
    resource::{ResourceRecord, ResourceState},
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

/// A volume that is declared or has a record.
pub(super) struct Known {
    /// As it was applied, or else as the file declares it.
    pub(super) volume: Volume,
    /// Its record, if it has been created.
    pub(super) record: Option<ResourceRecord>,
    /// What the live shape asks for. `None` if it is undeclared there, or the run is down.
    pub(super) wanted: Option<ResourceSpec>,
}

/// The run as its journal has it.
pub(super) fn live(context: &Context) -> Result<Snapshot, Failure> {
    let file = &context.loaded.shape;
    context.migrate_journal()?;
    Ok(Offline::open(&context.paths)?.published(&file.run, file.uuid, system_clock()()))
}

pub(super) fn volumes(context: &Context) -> Result<BTreeMap<ResourceName, Known>, Failure> {
    let file = &context.loaded.shape;
    let live = live(context)?;
    let known = |id: &ResourceId, spec: &ResourceSpec, record: Option<&ResourceRecord>| {
        let spec = spec.as_volume()?;
        let name_on_host = spec.copy_of.as_ref().unwrap_or(&id.name);
        let volume = Volume::new(file.uuid, name_on_host.clone(), spec.clone());
        let wanted = live.shape().resources().get(id).filter(|_| !live.shape().origin().down);
        let wanted = wanted.map(|spec| ResourceSpec::clone(spec));
        Some((id.name.clone(), Known { volume, record: record.cloned(), wanted }))
    };
    let declared = file.resources().iter().filter_map(|(id, spec)| known(id, spec, None));
    let created = live.cluster().resources().filter(|it| it.state != ResourceState::Absent);
    Ok(declared.chain(created.filter_map(|it| known(&it.id, &it.spec, Some(it)))).collect())
}

/// The store of the provider that holds `volume`.
pub(super) fn store(context: &Context, volume: &Volume) -> Result<VolumeStore, Failure> {
    let (name, provider) = (&volume.name, &volume.spec.provider);
    let unusable = |why: &dyn std::fmt::Display| {
        Failure::new(Exit::Invalid, format!("volume `{name}` is on provider `{provider}`: {why}"))
            .hint(format!("declare [provider.{provider}] as it was when the volume was created"))
    };
    // The built-in provider for containers is not among the file's once nothing uses it.
    let (kind, options) = (provider.to_string(), executor_plugin::ProviderOptions::new());
    let built_in =
        (kind == "docker").then_some(driver_config::ProviderDecl { kind, options, capacity: None });
    let declared = context.loaded.providers.get(provider).or(built_in.as_ref());
    let declared = declared.ok_or_else(|| unusable(&"it is not in the file"))?;
    let (state_dir, base_dir) = (context.paths.provider(provider), context.base_dir());
    let env = ProviderEnv { state_dir, base_dir, secrets: Secrets::default() };
    let store =
        context.catalogue.get(&declared.kind).map(|it| it.volume_store(&declared.options, &env));
    let store = store.transpose().map_err(|error| unusable(&error))?;
    let store = store.flatten().ok_or_else(|| unusable(&"its volumes cannot be read"))?;
    store.backend.set_shape(&context.loaded.shape);
    Ok(store)
}

/// The snapshots by volume. Those at every provider count, because a volume may have moved.
pub(super) fn snapshots(
    context: &Context,
) -> Result<BTreeMap<ResourceName, Vec<SavedCopy>>, Failure> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let dirs = fs::read_dir(context.paths.providers()).into_iter().flatten().flatten();
    for snapshots in dirs.filter(|dir| dir.path().is_dir()).map(|dir| Snapshots::new(&dir.path())) {
        for volume in snapshots.volumes().map_err(|error| failure(&error.into()))? {
            let of_volume = snapshots.of(&volume).map_err(|error| failure(&error.into()))?;
            all.entry(volume).or_default().extend(of_volume);
        }
    }
    all.retain(|_, snapshots| !snapshots.is_empty());
    Ok(all)
}

/// Says that a deletion leaves the snapshots, if there are any.
pub fn note_snapshots(context: &Context) {
    if context.remote.is_none() && snapshots(context).is_ok_and(|all| !all.is_empty()) {
        print::note(format!("snapshots are kept; `{}` shows them", context.command("volume list")));
    }
}

/// Runs a call of a store on a blocking thread.
pub(super) async fn blocking<T: Send + 'static>(
    job: impl FnOnce() -> Result<T, VolumeError> + Send + 'static,
) -> Result<T, Failure> {
    let done = tokio::task::spawn_blocking(job).await;
    done.map_err(|error| Failure::internal("a task failed", &error))?.map_err(|it| failure(&it))
}

pub(super) fn failure(error: &VolumeError) -> Failure {
    let (exit, hint) = match error {
        VolumeError::Invalid(_) | VolumeError::Missing(_) => {
            (Exit::Invalid, "levelhead volume list")
        }
        VolumeError::InUse(_) => (
            Exit::Refused,
            "add --stop to stop the nodes that mount it and start them again; stop other containers yourself",
        ),
        VolumeError::Busy(_) => (Exit::Refused, "try again when it has finished"),
        VolumeError::Incomplete(_) => (Exit::Partial, "levelhead volume list"),
        VolumeError::NoSpace(_) | VolumeError::Io(_) | _ => {
            (Exit::Unavailable, "fix that and run the command again")
        }
    };
    Failure::new(exit, error.to_string()).hint(hint)
}
