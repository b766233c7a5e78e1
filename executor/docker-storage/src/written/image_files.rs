//! `files_from`: keeps the files that an image has at a volume's path current. All of it blocks.
//!
//! The engine copies them only into an empty volume, so a web server beside the application would serve
//! those of the first release for ever. A file is replaced or deleted only if it is exactly what some image
//! had. Any other may be data.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use executor_docker_engine::container::{
    labels,
    labels::{Identity, Role},
    listed::ListedContainer,
};
use executor_plugin::WrittenFiles;
use executor_util::atomic_file::{if_found, write_private};
use executor_volume::{
    Volume,
    archive::item::{Item, Kind},
    backend::Part,
    losses::Losses,
};
use reconciler_model::id::{LogicalNodeId, ResourceId, Uuid};
use serde::{Deserialize, Serialize};

use super::{
    archives::lock,
    merge::{Content, Versions, content_of, versions_of},
    seed::wanted_mounts,
};
use crate::{
    Storage,
    volume::{Purpose, Transfer, deadline, engine_name, wait},
};

/// The directory with the [`Record`] of each volume.
const RECORDS: &str = "image-files";

/// The endings of code, settings and pages, which do harm once their release is gone. Other files stay,
/// because old pages or rows of a database may name them.
const CODE: [&str; 15] = [
    "cgi", "conf", "htaccess", "htm", "html", "inc", "ini", "php", "phtml", "py", "rb", "twig",
    "xml", "yaml", "yml",
];

#[derive(Default, Serialize, Deserialize)]
struct Record {
    /// The image that was copied last, and its files.
    image: String,
    current: Versions,
    /// The files of all images so far.
    known: Versions,
    /// The files that an interrupted copy may have left half written.
    unfinished: BTreeSet<PathBuf>,
}

impl Record {
    fn file(state_dir: &Path, part: Part<'_>) -> PathBuf {
        state_dir.join(RECORDS).join(engine_name(part))
    }

    fn read(file: &Path) -> io::Result<Self> {
        let Some(text) = if_found(fs::read(file))? else { return Ok(Self::default()) };
        Ok(serde_json::from_slice(&text)?)
    }

    fn write(&self, file: &Path) -> io::Result<()> {
        write_private(file, &serde_json::to_vec(self)?)
    }

    /// The paths of `image` that replace no data of `volume`.
    fn copyable(&self, image: &Content, volume: &Content) -> BTreeSet<PathBuf> {
        // A database may have its newest rows in a file beside it.
        let beside = volume.keys().filter(|path| WrittenFiles::database_of(path) != *path);
        let databases: BTreeSet<_> = beside.map(|path| WrittenFiles::database_of(path)).collect();
        let mut paths = BTreeSet::<PathBuf>::new();
        for (path, entry) in image {
            let is_free = volume.get(path).is_none_or(|present| {
                let mut below =
                    volume.range(path.clone()..).take_while(|(inner, _)| inner.starts_with(path));
                present != entry
                    && below.all(|(inner, found)| {
                        self.known.contains(&found.version(inner))
                            || self.unfinished.contains(inner)
                    })
            });
            let mut folders = path
                .ancestors()
                .skip(1)
                .filter(|folder| !paths.contains(*folder))
                .filter_map(|folder| volume.get(folder));
            if is_free
                && folders.all(|folder| folder.kind == Kind::Directory)
                && WrittenFiles::database_of(path) == path
                && !databases.contains(path.as_path())
            {
                paths.insert(path.clone());
            }
        }
        paths
    }

    /// The code in `volume` that came from an image, and that the one with `paths` lacks.
    fn outdated(&self, paths: &BTreeSet<PathBuf>, volume: &Content) -> Vec<PathBuf> {
        let outdated = volume.iter().filter(|(path, entry)| {
            entry.kind != Kind::Directory
                && !paths.contains(*path)
                && path.to_string_lossy().rsplit_once('.').is_some_and(|(_, ending)| CODE.contains(&ending))
                && self.known.contains(&entry.version(path))
                // Its folder may have become a link.
                && !path.ancestors().any(|folder| self.unfinished.contains(folder))
        });
        outdated.map(|(path, _)| path.clone()).collect()
    }
}

/// Makes the next node compare all files, because the volume's content was replaced.
pub(super) fn forget(state_dir: &Path, part: Part<'_>) -> io::Result<()> {
    let file = Record::file(state_dir, part);
    let known = Record::read(&file)?.known;
    if known.is_empty() {
        return if_found(fs::remove_file(file)).map(drop);
    }
    Record { known, ..Record::default() }.write(&file)
}

/// Gives `volume` the files that the image of `container` has at `path`.
pub(crate) fn refresh(
    storage: &Storage,
    volume: &Volume,
    slot: &LogicalNodeId,
    container: &str,
    path: &str,
) -> io::Result<()> {
    let engine = &storage.engine;
    if volume.spec.files_from.as_ref() != Some(&slot.group) {
        return Ok(());
    }
    if wait(engine.is_podman())? {
        return Err(io::Error::other(format!(
            "Podman cannot copy an image's files to a volume; remove `files_from` from [volume.{}]",
            volume.name
        )));
    }
    let image = wait(engine.inspect_container(container, deadline()))?.image.unwrap_or_default();
    let _lock = lock(&storage.env.state_dir.join(RECORDS))?;
    let part = volume.part(slot);
    let file = Record::file(&storage.env.state_dir, part);
    let mut record = Record::read(&file)?;
    if record.image == image {
        return Ok(());
    }
    let source = Transfer::of_image(engine, volume, &image)?;
    let mut changed = content_of(&|sink| source.download_folder(path, sink))?;
    let current = versions_of(&changed);
    let paths = changed.keys().cloned().collect();
    // A file that the application has deleted returns only when the image changes it.
    changed.retain(|path, entry| !record.current.contains(&entry.version(path)));
    record.known.extend(current.iter().cloned());
    if changed.values().any(|entry| entry.kind != Kind::Directory)
        || !record.current.is_subset(&current)
    {
        let target = Transfer::of(engine, volume, Purpose::Refresh, engine_name(part))?;
        let present = content_of(&|sink| target.download(sink, &mut Losses::default()))?;
        let unfinished = record.copyable(&changed, &present);
        record = Record { known: record.known, unfinished, ..Record::default() };
        record.write(&file)?;
        target.upload(&|sink| {
            source.download_folder(path, &mut |item: &Item, data| {
                if record.unfinished.contains(&item.path) { sink(item, data) } else { Ok(()) }
            })
        })?;
        target.delete(&record.outdated(&paths, &present))?;
    }
    Record { image, current, known: record.known, unfinished: BTreeSet::new() }.write(&file)
}

/// Brings back the files of the group's newest running node. After a failed update, that is an old one.
pub fn after_removal(storage: &Storage, run: Uuid, slot: &LogicalNodeId) -> io::Result<()> {
    for mount in wanted_mounts(storage).into_iter().filter(|mount| mount.group == slot.group) {
        let id = ResourceId::volume(mount.volume.clone());
        let record = storage.resources.get().and_then(|all| all.get(&id));
        let Some(spec) = record.as_ref().and_then(|record| record.spec.as_volume()) else {
            continue;
        };
        if spec.files_from.as_ref() != Some(&slot.group) {
            continue;
        }
        let mut nodes = wait(storage.engine.list([(labels::RUN, run.to_string())], deadline()))?;
        nodes.retain(|node: &ListedContainer| node.runs && node.is(Role::Node));
        nodes.sort_by_key(|node| node.created);
        for node in nodes.iter().rev() {
            if let Ok(identity) = Identity::read(&node.labels)
                && identity.slot.group == slot.group
            {
                let volume = Volume::new(run, mount.volume, spec.clone());
                refresh(storage, &volume, &identity.slot, &node.id, &mount.path)?;
                break;
            }
        }
    }
    Ok(())
}
