//! Starts a new volume with the files that containers wrote at its path. All of it blocks.
//!
//! The engine copies the image's files into an empty volume when it creates a container. So the volume
//! is found empty before that, and is filled when its first writer starts. Old containers may serve on,
//! and their later files are added when they are removed. A file that nodes may have open is never
//! replaced.

use std::{
    cmp::Reverse,
    fs::{self, File},
    io::{self, BufReader},
    path::{Path, PathBuf},
};

use executor_docker_engine::{
    Engine,
    container::{
        labels,
        labels::{Identity, Role},
        listed::ListedContainer,
    },
    error::EngineError,
};
use executor_plugin::{EffectContext, KeptPath, ResourceDirectory, WantedMount};
use executor_util::atomic_file::{if_found, write_private};
use executor_volume::{
    Volume,
    archive::{
        item::{Item, Kind},
        tar_stream::read_tar,
    },
    backend::Part,
    losses::Losses,
};
use reconciler_model::id::{LogicalNodeId, ResourceId, ResourceName};
use serde::{Deserialize, Serialize};

use super::{
    archives::{Archive, Archives, lock},
    layer::Layer,
    merge::{Outcome, Target},
    selection::{Selection, engine_error, inside, stop_if},
};
use crate::{
    Storage, data,
    volume::{Purpose, Transfer, deadline, download, engine_name, wait},
};

/// The directory with the [`Stage`] of each volume that had files to get.
const STAGES: &str = "seeded";

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Stage {
    /// It was empty, and no writer has started.
    New,
    Filled,
    /// It gets nothing, because it has other content or belongs to someone else.
    Closed,
}

pub(super) fn wanted_mounts(storage: &Storage) -> Vec<WantedMount> {
    storage.resources.get().map(ResourceDirectory::wanted_mounts).unwrap_or_default()
}

/// Notes whether `volume` is new, if there may be files for it.
pub(crate) fn before_create(
    storage: &Storage,
    volume: &Volume,
    slot: &LogicalNodeId,
) -> io::Result<()> {
    let seed = Seed::new(storage, volume, slot);
    if seed.stage()?.is_some() || !seed.has_sources()? {
        return Ok(());
    }
    let _lock = seed.lock()?;
    if seed.stage()?.is_some() {
        return Ok(());
    }
    let is_open =
        !volume.spec.external && !wait(storage.engine.is_podman())? && seed.open()?.is_empty()?;
    seed.set_stage(if is_open { Stage::New } else { Stage::Closed })
}

/// Fills `volume`, which the `container` of `slot` is about to write to.
pub(crate) fn before_start(
    storage: &Storage,
    volume: &Volume,
    slot: &LogicalNodeId,
    container: &str,
) -> io::Result<()> {
    let seed = Seed::new(storage, volume, slot);
    if seed.stage()? == Some(Stage::New) {
        let _lock = seed.lock()?;
        if seed.stage()? == Some(Stage::New) {
            seed.fill(container).map_err(|error| {
                let part = seed.part;
                io::Error::other(format!("cannot copy the old nodes' files to {part}: {error}"))
            })?;
        }
    }
    seed.catch_up()
}

/// Gives the volume `name` the files that an old node wrote after it was filled.
pub(super) fn after_save(
    storage: &Storage,
    ctx: &EffectContext,
    name: &ResourceName,
) -> io::Result<()> {
    let record = storage.resources.get().and_then(|all| all.get(&ResourceId::volume(name.clone())));
    let Some(spec) = record.as_ref().and_then(|record| record.spec.as_volume()) else {
        return Ok(());
    };
    Seed::new(storage, &Volume::new(ctx.run, name.clone(), spec.clone()), &ctx.slot).catch_up()
}

/// Drops the stage of a volume whose content is replaced or deleted.
pub(crate) fn forget_volume(state_dir: &Path, part: Part<'_>) -> io::Result<()> {
    super::image_files::forget(state_dir, part)?;
    if_found(fs::remove_file(stage_file(state_dir, part)))?;
    if_found(fs::remove_file(versions_file(state_dir, part))).map(drop)
}

/// Lists the files that the volume was filled with.
fn versions_file(state_dir: &Path, part: Part<'_>) -> PathBuf {
    state_dir.join(STAGES).join(format!("{}+files", engine_name(part)))
}

fn stage_file(state_dir: &Path, part: Part<'_>) -> PathBuf {
    state_dir.join(STAGES).join(engine_name(part))
}

/// An archive that may have files for the volume that keeps `kept`.
struct Pending {
    slot: LogicalNodeId,
    archive: Archive,
    kept: KeptPath,
}

/// A container that may have files for the volume that keeps `kept`.
struct OldContainer {
    id: String,
    slot: LogicalNodeId,
    kept: KeptPath,
}

struct Seed<'a> {
    storage: &'a Storage,
    part: Part<'a>,
    slot: &'a LogicalNodeId,
    /// The mounts of all groups, because a migration may be the first to use the files of a service.
    mounts: Vec<WantedMount>,
    archives: Archives,
}

impl<'a> Seed<'a> {
    fn new(storage: &'a Storage, volume: &'a Volume, slot: &'a LogicalNodeId) -> Self {
        let mut mounts = wanted_mounts(storage);
        mounts.retain(|mount| mount.volume == volume.name);
        let archives = Archives::new(&storage.env.state_dir);
        Self { storage, part: volume.part(slot), slot, mounts, archives }
    }

    fn stage(&self) -> io::Result<Option<Stage>> {
        let text = if_found(fs::read(stage_file(&self.storage.env.state_dir, self.part)))?;
        Ok(text.map(|text| serde_json::from_slice(&text)).transpose()?)
    }

    fn set_stage(&self, stage: Stage) -> io::Result<()> {
        let file = stage_file(&self.storage.env.state_dir, self.part);
        write_private(&file, &serde_json::to_vec(&stage)?)
    }

    fn lock(&self) -> io::Result<File> {
        lock(&self.storage.env.state_dir.join(STAGES))
    }

    fn open(&self) -> io::Result<Transfer<'a>> {
        Transfer::of(&self.storage.engine, self.part.volume, Purpose::Seed, engine_name(self.part))
    }

    /// The volume as the nodes of `slot` mount it.
    fn mount_in(&self, slot: &LogicalNodeId) -> Option<&WantedMount> {
        if self.part.slot.is_some_and(|owner| owner != slot) {
            return None;
        }
        self.mounts.iter().find(|mount| mount.group == slot.group)
    }

    fn has_sources(&self) -> io::Result<bool> {
        Ok(self.mounts.iter().any(|mount| matches!(mount.kept, KeptPath::File(_)))
            || !self.pending()?.is_empty()
            || !self.old_containers()?.is_empty()
            || self.slot_volume()?.is_some())
    }

    /// Newest first.
    fn pending(&self) -> io::Result<Vec<Pending>> {
        let mut all = Vec::new();
        for slot in self.archives.slots()? {
            let Some(WantedMount { kept, .. }) = self.mount_in(&slot) else { continue };
            for archive in self.archives.index(&slot)?.archives {
                if archive.awaits(kept.path()) {
                    all.push(Pending { slot: slot.clone(), archive, kept: kept.clone() });
                }
            }
        }
        all.sort_by_key(|pending| Reverse(pending.archive.saved));
        Ok(all)
    }

    /// The containers that have no mount at the volume's path yet.
    fn old_containers(&self) -> io::Result<Vec<OldContainer>> {
        let run = [(labels::RUN, self.part.volume.run.to_string())];
        let mut old = Vec::new();
        for mut summary in wait(self.storage.engine.summaries(run, Engine::inspect_deadline()))? {
            let mounts = summary.mounts.take().unwrap_or_default();
            if let Ok(node) = ListedContainer::of(summary)
                && node.is(Role::Node)
                && node.is_named_by_us()
                && let Ok(identity) = Identity::read(&node.labels)
                && let Some(WantedMount { path, kept, .. }) = self.mount_in(&identity.slot)
                && mounts.iter().all(|mount| mount.destination.as_ref() != Some(path))
            {
                old.push(OldContainer { id: node.id, slot: identity.slot, kept: kept.clone() });
            }
        }
        Ok(old)
    }

    /// The slot's own volume at the same path, as for a `VOLUME` of its image.
    fn slot_volume(&self) -> io::Result<Option<String>> {
        let Some(WantedMount { path, .. }) = self.mount_in(self.slot) else { return Ok(None) };
        let name = data::current_volume(self.storage, self.part.volume.run, self.slot, path)?;
        let exists = wait(data::volume_exists(self.storage, &name))?;
        let is_copied = self.archives.index(self.slot)?.copied_volumes.contains(&name);
        Ok((exists && !is_copied).then_some(name))
    }

    /// Of two files with one name, that of the container which served last gets in. An interrupted
    /// fill starts over.
    fn fill(&self, container: &str) -> io::Result<()> {
        let engine = &self.storage.engine;
        let mut target = Target::unused(self.open()?);
        let slot_volume = self.slot_volume()?;
        if let Some(name) = &slot_volume {
            let old = Transfer::of(engine, self.part.volume, Purpose::SeedSource, name.clone())?;
            let whole = KeptPath::Folder(String::new());
            target.add(&whole, &|sink| old.download(sink, &mut Losses::default()))?;
        }
        let (jobs, services): (Vec<_>, Vec<_>) =
            self.old_containers()?.into_iter().partition(|old| self.is_job(&old.slot));
        for old in &services {
            self.add_container(&mut target, old)?;
        }
        let mut pending = self.pending()?;
        pending.sort_by_key(|pending| self.is_job(&pending.slot));
        let mut outcomes = Vec::new();
        for one in &pending {
            outcomes.push(self.add_archive(&mut target, one)?);
        }
        for old in &jobs {
            self.add_container(&mut target, old)?;
        }
        if let Some(WantedMount { kept: KeptPath::File(file), .. }) = self.mount_in(self.slot) {
            self.add_shipped(&mut target, container, file)?;
        }
        let versions = serde_json::to_vec(&target.versions())?;
        write_private(&versions_file(&self.storage.env.state_dir, self.part), &versions)?;
        self.set_stage(Stage::Filled)?;
        if slot_volume.is_some() {
            let _lock = self.archives.lock(self.slot)?;
            self.archives.update(self.slot, |index| index.copied_volumes.extend(slot_volume))?;
        }
        pending.iter().zip(outcomes).try_for_each(|(one, outcome)| self.record(one, outcome))
    }

    /// Adds the image's own `file`, which the link is about to replace. The engine does that for folders.
    fn add_shipped(&self, target: &mut Target<'_>, container: &str, file: &str) -> io::Result<()> {
        // A database writes its log beside it, and an entrypoint may switch to any user first.
        let root = Item { mode: 0o777, ..Item::new(PathBuf::new(), Kind::Directory) };
        target.add(&KeptPath::Folder(String::new()), &|sink| sink(&root, &mut io::empty()))?;

        let folder = Path::new(file).parent().unwrap_or(Path::new("/"));
        target.add(&KeptPath::File(file.to_owned()), &|sink| {
            let mut only_files = |item: &Item, data: &mut dyn io::Read| {
                let is_file = matches!(item.kind, Kind::File(_));
                if is_file { sink(&inside(folder, item), data) } else { Ok(()) }
            };
            match download(&self.storage.engine, container, file, &mut only_files, |_| ()) {
                Err(error) if engine_error(&error).is_some_and(is_not_found) => Ok(()),
                result => result,
            }
        })?;
        Ok(())
    }

    /// The files of jobs come last: an earlier migration has made an empty database of its own.
    fn is_job(&self, slot: &LogicalNodeId) -> bool {
        self.mounts.iter().any(|mount| mount.group == slot.group && mount.is_job)
    }

    /// Adds the archives that came after the fill. Their files are safe, so a failed copy is reported
    /// and stops no node.
    fn catch_up(&self) -> io::Result<()> {
        let stage = self.stage()?;
        if matches!(stage, None | Some(Stage::New)) || self.pending()?.is_empty() {
            return Ok(());
        }
        let _lock = self.lock()?;
        for pending in self.pending()? {
            let mut outcome = Outcome { copied: 0, not_copied: pending.archive.files.clone() };
            if stage == Some(Stage::Filled) {
                match self.add_missing(&pending) {
                    Ok(added) => outcome = added,
                    Err(error) => tracing::warn!(%error, "cannot add files to {}", self.part),
                }
            }
            self.record(&pending, outcome)?;
        }
        Ok(())
    }

    fn add_missing(&self, pending: &Pending) -> io::Result<Outcome> {
        let attached = self.storage.volumes.store.attach(self.part, true, false);
        let _no_restores = attached.map_err(io::Error::other)?;
        let initial = fs::read(versions_file(&self.storage.env.state_dir, self.part))?;
        let mut target = Target::in_use(self.open()?, serde_json::from_slice(&initial)?)?;
        self.add_archive(&mut target, pending)
    }

    fn add_container(&self, target: &mut Target<'_>, old: &OldContainer) -> io::Result<()> {
        let OldContainer { id, kept, .. } = old;
        let engine = &self.storage.engine;
        let Some(layer) = wait(Layer::of(engine, id, std::slice::from_ref(kept), deadline()))?
        else {
            return Ok(());
        };
        let selection = Selection::of(engine, &layer, deadline())?.within(kept);
        // Files that do not get in are reported when the container is removed.
        target.add(kept, &|sink| {
            selection.read(&mut |item, data| sink(item, data).map(|()| stop_if(false)))
        })?;
        Ok(())
    }

    fn add_archive(&self, target: &mut Target<'_>, pending: &Pending) -> io::Result<Outcome> {
        let file = self.archives.dir(&pending.slot).join(&pending.archive.name);
        target.add(&pending.kept, &|sink| {
            let mut tar = BufReader::new(File::open(&file)?);
            read_tar(
                &mut tar,
                &mut |item, data| sink(&inside("/".as_ref(), item), data),
                |_| Ok(()),
            )
        })
    }

    /// Deletes the archive once volumes have all of its files.
    fn record(&self, pending: &Pending, outcome: Outcome) -> io::Result<()> {
        let mut mounts = wanted_mounts(self.storage);
        mounts.retain(|mount| mount.group == pending.slot.group);
        let _lock = self.archives.lock(&pending.slot)?;
        self.archives.update(&pending.slot, |index| {
            let mut archives = index.archives.iter_mut();
            if let Some(archive) = archives.find(|known| known.name == pending.archive.name) {
                // If one volume is inside another, its files must not count twice.
                if !archive.offered.iter().any(|done| is_nested(done, pending.kept.path())) {
                    archive.remaining = archive.remaining.saturating_sub(outcome.copied);
                }
                archive.offered.insert(pending.kept.path().to_owned());
                archive.not_copied.add(outcome.not_copied);
            }
            index
                .archives
                .retain(|archive| archive.remaining > 0 || awaits_volume(archive, &mounts));
        })?;
        self.storage.warnings_stale.notify_one();
        Ok(())
    }
}

const fn is_not_found(error: &EngineError) -> bool {
    matches!(error, EngineError::Refused { status: 404, .. })
}

fn is_nested(one: &Path, other: &Path) -> bool {
    one.starts_with(other) || other.starts_with(one)
}

fn awaits_volume(archive: &Archive, mounts: &[WantedMount]) -> bool {
    mounts.iter().any(|mount| archive.awaits(mount.kept.path()))
}
