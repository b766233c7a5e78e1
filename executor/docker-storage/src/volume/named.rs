//! The named volumes of a run on one engine.

use std::{
    collections::HashMap,
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use bollard::{
    Docker,
    models::{ContainerSummary, VolumeCreateRequest},
    query_parameters::{ListVolumesOptions, RemoveVolumeOptions},
};
use executor_docker_engine::{
    Engine,
    container::{labels, listed::ListedContainer},
    error::{EngineError, Problem},
    fence_file::RecordedFence,
};
use executor_kit::fence_file::{FenceFile, check_fence};
use executor_volume::{
    Volume, VolumeUser,
    archive::item::{Sink, Source},
    backend::{Directory, Found, Part, VolumeBackend},
    file_tree,
    losses::Losses,
    pause::Writers,
};
use reconciler_model::{
    effect::EffectFailure,
    id::{Fence, LogicalNodeId},
};
use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::{
    takeover,
    transfer::{self, Purpose, Transfer},
};
use crate::written::forget_volume;

/// On a declared volume, its name in the config file.
const VOLUME_LABEL: &str = "levelhead.volume";

/// The volumes of a Docker provider.
#[derive(Debug)]
pub(crate) struct NamedVolumes {
    pub(super) engine: Engine,
    state_dir: PathBuf,
    fence: Arc<RecordedFence>,
    /// The engine's disk usage, which is slow to compute and covers all volumes, and when it was read.
    usage: Mutex<Option<(Instant, Value)>>,
}

/// Waits for a request on a blocking thread.
pub(crate) fn wait<T>(request: impl Future<Output = Result<T, EngineError>>) -> io::Result<T> {
    Handle::current().block_on(request).map_err(io::Error::other)
}

/// The name of a part at the engine.
pub(crate) fn engine_name(part: Part<'_>) -> String {
    let Volume { run, name, spec, .. } = part.volume;
    let default =
        || if spec.external { name.to_string() } else { format!("levelhead-{run}-volume-{name}") };
    let base = spec.name.clone().unwrap_or_else(default);
    part.slot.map_or_else(|| base.clone(), |slot| format!("{base}.{slot}"))
}

fn labels_of(part: Part<'_>) -> HashMap<String, String> {
    let own =
        [(labels::RUN, part.volume.run.to_string()), (VOLUME_LABEL, part.volume.name.to_string())];
    let slot = part.slot.map(|slot| (labels::SLOT, slot.to_string()));
    own.into_iter().chain(slot).map(|(key, value)| (key.to_owned(), value)).collect()
}

/// A per-slot volume is only its slots' copies, and has no volume of its own.
fn is_virtual(part: Part<'_>) -> bool {
    part.volume.is_per_slot() && part.slot.is_none()
}

impl NamedVolumes {
    pub(crate) fn new(engine: &Engine, state_dir: &Path, fence: Arc<RecordedFence>) -> Self {
        Self {
            engine: Engine::new(engine.host.clone()),
            state_dir: state_dir.to_owned(),
            fence,
            usage: Mutex::new(None),
        }
    }

    fn get(&self, path: String) -> Result<Value, EngineError> {
        Handle::current().block_on(self.engine.get(path, Engine::inspect_deadline()))
    }

    fn inspect(&self, part: Part<'_>) -> io::Result<Option<Value>> {
        match self.get(format!("/volumes/{}", engine_name(part))) {
            Err(error) if error.is_absence() => Ok(None),
            found => found.map(Some).map_err(io::Error::other),
        }
    }

    /// The directory of a part, if this process can use it in place of the engine's API, which loses
    /// holes, ACLs and most extended attributes, and cannot replace the content in one step.
    fn mountpoint(&self, part: Part<'_>) -> io::Result<Option<PathBuf>> {
        if !self.engine.host.is_here() || !rustix::process::geteuid().is_root() {
            return Ok(None);
        }
        let found = self.inspect(part)?.unwrap_or_default();
        // With options, the data is mounted there only while a container runs.
        let is_plain = found["Driver"] == "local"
            && found["Options"].as_object().is_none_or(serde_json::Map::is_empty);
        let dir = found["Mountpoint"].as_str().map(PathBuf::from);
        let Some(dir) = dir.filter(|dir| is_plain && dir.is_dir()) else { return Ok(None) };
        // The socket may lead to another machine, and a user namespace shifts the owners.
        let transfer = Transfer::open(&self.engine, part)?;
        let (before, seen, after) = (dir.metadata()?, transfer.root()?, dir.metadata()?);
        // The engine rounds times, and a writer may be changing the directory.
        let is_same = (seen.uid, seen.gid) == (after.uid(), after.gid())
            && (before.mtime()..=after.mtime() + 1).contains(&seen.modified.cast_signed());
        Ok(is_same.then_some(dir))
    }

    /// The containers that mount a part.
    pub(super) fn containers(
        &self,
        part: Part<'_>,
    ) -> io::Result<Vec<(ListedContainer, VolumeUser)>> {
        let filter = json!({ "volume": [engine_name(part)] });
        let all = wait(self.engine.list_containers(&filter, Engine::inspect_deadline()))?;
        Ok(all.into_iter().filter_map(|found| Self::user(part, found)).collect())
    }

    fn user(part: Part<'_>, found: ContainerSummary) -> Option<(ListedContainer, VolumeUser)> {
        let name = Some(engine_name(part));
        let mut mounts =
            found.mounts.iter().flatten().filter(|mount| mount.name == name).peekable();
        let writes = mounts.peek().is_none() || mounts.any(|mount| mount.rw != Some(false));
        let found = ListedContainer::of(found)
            .ok()
            .filter(|found| !transfer::is_for(part.volume, &found.name))?;
        let is_node = found.is_named_by_us()
            && found.labels.get(labels::RUN) == Some(&part.volume.run.to_string());
        let slot = found.labels.get(labels::SLOT).filter(|_| is_node);
        let name = slot.cloned().unwrap_or_else(|| format!("container {}", found.name));
        let running = found.runs || found.is_unclear;
        Some((found, VolumeUser { name, is_node, writes, running, non_exhaustive: () }))
    }
}

impl VolumeBackend for NamedVolumes {
    fn admit(&self, fence: Fence) -> Result<(), EffectFailure> {
        let seen = FenceFile::new(&self.state_dir).read().unwrap_or_default();
        check_fence(fence, seen)
            .map_err(Problem::from)
            .and_then(|()| self.fence.raise(&self.state_dir, fence))
            .map_err(|problem| problem.failure())
    }

    fn location(&self, part: Part<'_>) -> String {
        format!("{}{}", engine_name(part), if is_virtual(part) { ".*" } else { "" })
    }

    fn find(&self, part: Part<'_>) -> io::Result<Found> {
        let found = if is_virtual(part) { None } else { self.inspect(part)? };
        let Some(found) = found else { return Ok(Found::Absent) };
        let is_own = labels_of(part).into_iter().all(|(key, value)| found["Labels"][key] == value);
        let is_adopted = part.volume.spec.adopt && found["Labels"][labels::RUN].is_null();
        Ok(if is_own || is_adopted || part.volume.spec.external {
            Found::Present
        } else {
            Found::Foreign
        })
    }

    fn objection(&self, volume: &Volume, new_in: Option<&str>) -> io::Result<Option<String>> {
        if volume.spec.adopt {
            return takeover::other_user(&self.engine, volume);
        }
        let is_default =
            volume.spec.name.is_none() && !volume.spec.external && !volume.is_per_slot();
        match new_in.filter(|_| is_default) {
            Some(run) if self.find(volume.whole())? == Found::Absent => {
                takeover::unadopted(&self.engine, volume, run)
            }
            Some(_) | None => Ok(None),
        }
    }

    fn slots(&self, volume: &Volume) -> io::Result<Vec<LogicalNodeId>> {
        let wanted =
            [(labels::RUN, volume.run.to_string()), (VOLUME_LABEL, volume.name.to_string())];
        let options = ListVolumesOptions { filters: Some(labels::filter(wanted)) };
        let list = |client: Docker| async move { client.list_volumes(Some(options)).await };
        let all = wait(self.engine.call(Engine::inspect_deadline(), list))?.volumes;
        let slot = |found: bollard::models::Volume| {
            let slot = found.labels.get(labels::SLOT)?.parse().ok()?;
            (found.name == engine_name(volume.part(&slot))).then_some(slot)
        };
        let mut slots: Vec<_> = all.into_iter().flatten().filter_map(slot).collect();
        slots.sort();
        Ok(slots)
    }

    fn create(&self, part: Part<'_>) -> io::Result<()> {
        if is_virtual(part) {
            return Ok(());
        }
        let (name, labels) = (Some(engine_name(part)), Some(labels_of(part)));
        let request = VolumeCreateRequest { name, labels, ..Default::default() };
        let create = |client: Docker| async move { client.create_volume(request).await };
        wait(self.engine.call(Engine::inspect_deadline(), create))?;
        // The engine also succeeds if someone else has just taken the name.
        match self.find(part)? {
            Found::Present => Ok(()),
            Found::Absent | Found::Foreign => {
                Err(io::Error::other(format!("the name of {part} is taken")))
            }
        }
    }

    fn delete(&self, part: Part<'_>) -> io::Result<()> {
        for purpose in Purpose::ALL {
            transfer::clean_up(&self.engine, &purpose.tag(part.volume))?;
        }
        forget_volume(&self.state_dir, part)?;
        let name = engine_name(part);
        let remove = |client: Docker| async move {
            client.remove_volume(&name, None::<RemoveVolumeOptions>).await
        };
        wait(transfer::unless_absent(self.engine.call(transfer::deadline(), remove)))
    }

    /// The engine does not report free space, so it is known only if its files are on this machine.
    fn disk(&self, part: Part<'_>) -> Option<PathBuf> {
        if !self.engine.host.is_here() {
            return None;
        }

        let existing = |found: &Value, key: &str| {
            found[key].as_str().map(PathBuf::from).filter(|path| path.exists())
        };
        let own = if is_virtual(part) { None } else { self.inspect(part).ok()? };
        let mountpoint = own.as_ref().and_then(|found| existing(found, "Mountpoint"));
        mountpoint.or_else(|| existing(&self.get("/info".to_owned()).ok()?, "DockerRootDir"))
    }

    fn size(&self, part: Part<'_>) -> Option<u64> {
        /// Long enough for the volumes of one listing to share a request.
        const FRESH: Duration = Duration::from_secs(1);

        let mut known = self.usage.lock().unwrap_or_else(PoisonError::into_inner);
        known.take_if(|(read_at, _)| read_at.elapsed() > FRESH);
        let (_, usage) = known.get_or_insert_with(|| {
            let usage = self.get("/system/df?type=volume".to_owned()).unwrap_or_default();
            (Instant::now(), usage)
        });

        let name = engine_name(part);
        let found = usage["Volumes"].as_array()?.iter().find(|volume| volume["Name"] == name)?;
        found["UsageData"]["Size"].as_u64()
    }

    fn users(&self, part: Part<'_>) -> io::Result<Vec<VolumeUser>> {
        Ok(self.containers(part)?.into_iter().map(|(_, user)| user).collect())
    }

    fn writers(&self) -> Option<&dyn Writers> {
        Some(self)
    }

    fn export(&self, part: Part<'_>, sink: Sink<'_>, losses: &mut Losses) -> io::Result<()> {
        match self.mountpoint(part)? {
            Some(dir) => file_tree::walk(&dir, sink, losses),
            None => Transfer::open(&self.engine, part)?.download(sink, losses),
        }
    }

    /// The engine looks the directory up whenever it starts a container, so it may be a new one.
    fn directory(&self, part: Part<'_>) -> io::Result<Option<Directory>> {
        let path = self.mountpoint(part)?;
        Ok(path.map(|path| Directory { path, is_replaceable: true, keeps_neighbours: false }))
    }

    fn forget_content(&self, part: Part<'_>) -> io::Result<()> {
        forget_volume(&self.state_dir, part)
    }

    fn overwrite(&self, part: Part<'_>, content: Source<'_>) -> io::Result<()> {
        forget_volume(&self.state_dir, part)?;
        if let Some(dir) = self.mountpoint(part)? {
            return file_tree::overwrite(&dir, content);
        }
        let transfer = Transfer::open(&self.engine, part)?;
        transfer.clear()?;
        transfer.upload(content)
    }
}
