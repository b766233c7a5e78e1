//! Finds the volumes of a run in its file and its journal, and their snapshots on disk.

use std::{collections::BTreeMap, fs, time::Duration};

use driver_client::Offline;
use driver_controller::{StartMode, snapshot::published::Snapshot, system_clock};
use driver_data::VolumeReader;
use executor_util::task::spawn_blocking;
use executor_volume::{SavedCopy, Snapshots, Volume, VolumeError};
use reconciler_core::{
    desired::ResourceSpec,
    id::{ResourceId, ResourceName},
    leadership::is_older,
    resource::{ResourceRecord, ResourceState},
    tree::CollectTree as _,
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

use crate::data_task::failure_of;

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
    Ok(declared
        .chain(created.filter_map(|record| known(&record.id, &record.spec, Some(record))))
        .collect_tree())
}

pub(super) fn reader(context: &Context, volume: Volume) -> Result<VolumeReader, Failure> {
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    let name = volume.name.clone();
    let provider = volume.spec.provider.clone();
    VolumeReader::open(&options, &context.loaded.shape, volume).map_err(|error| {
        Failure::new(Exit::Invalid, format!("cannot open volume `{name}`: {error}"))
            .hint(format!("declare [provider.{provider}] as it was when the volume was created"))
    })
}

/// The snapshots by volume. Those at every provider count, because a volume may have moved.
pub(super) fn snapshots(
    context: &Context,
) -> Result<BTreeMap<ResourceName, Vec<SavedCopy>>, Failure> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let dirs = fs::read_dir(context.paths.providers()).into_iter().flatten().flatten();
    for snapshots in dirs.filter(|dir| dir.path().is_dir()).map(|dir| Snapshots::new(&dir.path())) {
        for volume in snapshots.volumes().map_err(|error| failure_of(VolumeError::Io(error)))? {
            let of_volume =
                snapshots.of(&volume).map_err(|error| failure_of(VolumeError::Io(error)))?;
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

/// True if a running driver would ignore the host of an archive, or that a snapshot is to be deleted.
pub(super) async fn has_old_driver(context: &Context) -> Result<bool, Failure> {
    let Some(driver) = context.attached().await? else { return Ok(false) };
    let run = driver.query(driver_protocol::query::Run).await?;
    Ok(run.driver.as_ref().is_some_and(|driver| is_older(&driver.version, "0.1.5")))
}

/// Runs a call of a store on a blocking thread.
pub(super) async fn blocking<T: Send + 'static>(
    job: impl FnOnce() -> Result<T, VolumeError> + Send + 'static,
) -> Result<T, Failure> {
    let done = spawn_blocking(job).await;
    done.map_err(|error| Failure::internal("a task failed", &error))?.map_err(failure_of)
}
