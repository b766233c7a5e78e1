//! Chooses the written files that count as data, and reads them through the engine. All of it blocks.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Read},
    ops::{Bound, ControlFlow},
    path::{Path, PathBuf},
    time::Instant,
};

use executor_docker_engine::{Engine, error::EngineError};
use executor_plugin::{ContainerFiles, KeptPath, WrittenFiles};
use executor_volume::archive::item::{Item, Kind};

use super::layer::{Change, Changes, Layer};
use crate::volume::{download, wait};

/// Each download costs the engine a process or a mount. More paths are read through their parents.
const DOWNLOADS_MAX: usize = 16;
/// The most that is read of a folder to learn whether it has code.
const PROBE_BYTES_MAX: u64 = 64 << 20;

/// Receives an item, whose path is absolute, and says whether to read on.
pub(super) type OnItem<'a> = &'a mut dyn FnMut(&Item, &mut dyn Read) -> io::Result<ControlFlow<()>>;

/// The path under which a file is reported.
#[derive(Clone, Copy)]
pub(super) enum Place<'a> {
    /// A volume will be mounted there.
    Volume(&'a Path),
    /// A folder without code, which could become a volume.
    Folder(&'a Path),
    /// The file itself, which is among files of the image.
    File(&'a Path),
}

impl<'a> Place<'a> {
    const fn path(self) -> &'a Path {
        let (Self::Volume(path) | Self::Folder(path) | Self::File(path)) = self;
        path
    }

    pub(super) fn name(self) -> String {
        WrittenFiles::database_of(self.path()).to_string_lossy().into_owned()
    }
}

pub(super) struct Selection<'a> {
    engine: &'a Engine,
    layer: &'a Layer,
    folders: BTreeSet<PathBuf>,
    /// The chosen files, and the folders that they are in.
    paths: BTreeSet<PathBuf>,
}

impl<'a> Selection<'a> {
    pub(super) fn of(engine: &'a Engine, layer: &'a Layer, limit: Instant) -> io::Result<Self> {
        let changes = layer.changes(engine, limit)?;
        let mut selection = Self { engine, layer, folders: [].into(), paths: [].into() };
        let present = changes.keys().filter(|path| changes[*path] != Change::Deleted);
        let data = present.clone().filter(|path| is_leaf(&changes, path) && layer.is_data(path));
        selection.paths.extend(data.cloned());
        selection.find_folders(&changes)?;
        for path in present.filter(|path| layer.owns(path)) {
            // A log in a folder with data may be that of a database.
            let is_chosen = match selection.place(path) {
                Place::Volume(_) => true,
                Place::Folder(_) => !ContainerFiles::is_cache(path),
                Place::File(_) => selection.paths.contains(path),
            };
            if is_chosen {
                // The image's database is unchanged while all changes are still in its log.
                selection.paths.extend([path.clone(), WrittenFiles::database_of(path).to_owned()]);
            }
        }
        Ok(selection)
    }

    fn find_folders(&mut self, changes: &Changes) -> io::Result<()> {
        let mut by_parent: BTreeMap<&Path, BTreeSet<&Path>> = BTreeMap::new();
        for path in self.paths.iter().filter(|path| self.layer.volume_above(path).is_none()) {
            let folders = path.ancestors().skip(1).filter(|folder| {
                changes.get(*folder) == Some(&Change::Added) || WrittenFiles::is_for_uploads(folder)
            });
            let folder = folders.last();
            self.folders.extend(folder.map(Path::to_owned));
            let top = folder.unwrap_or(path);
            by_parent.entry(top.parent().unwrap_or(top)).or_default().insert(top);
        }
        // The image may have an empty folder for them, such as `/data`.
        by_parent.retain(|parent, tops| {
            let has_files = tops.iter().any(|top| !self.folders.contains(*top));
            parent.parent().is_some() && (has_files || tops.len() > DOWNLOADS_MAX)
        });
        for parent in by_parent.into_keys().take(DOWNLOADS_MAX) {
            if !self.has_code(parent, changes)? {
                self.folders.insert(parent.to_owned());
            }
        }
        Ok(())
    }

    /// True if the image has files in `folder`, apart from markers such as `.gitkeep`.
    fn has_code(&self, folder: &Path, changes: &Changes) -> io::Result<bool> {
        let mut has_code = false;
        let mut bytes = 0;
        self.download(folder, &mut |item, _| {
            let name = item.path.file_name().unwrap_or_default();
            has_code = item.kind != Kind::Directory
                && !name.as_encoded_bytes().starts_with(b".")
                && changes.get(&item.path) != Some(&Change::Added);
            bytes += size(item);
            if bytes > PROBE_BYTES_MAX {
                // A volume over code would hide later releases, so that is the safer guess.
                has_code |= !is_named_for_data(folder);
            }
            Ok(stop_if(has_code || bytes > PROBE_BYTES_MAX))
        })?;
        Ok(has_code)
    }

    pub(super) fn within(mut self, kept: &KeptPath) -> Self {
        self.paths.retain(|path| kept.contains(path));
        self
    }

    pub(super) fn is_empty(&self) -> bool {
        self.paths.is_empty()
    }

    pub(super) fn place<'p>(&'p self, path: &'p Path) -> Place<'p> {
        if let Some(volume) = self.layer.volume_above(path) {
            return Place::Volume(volume);
        }
        let folder = path.ancestors().filter(|folder| self.folders.contains(*folder)).last();
        folder.map_or(Place::File(path), Place::Folder)
    }

    /// Passes the chosen items to `on_item`. A break skips the rest of one download.
    pub(super) fn read(&self, on_item: OnItem<'_>) -> io::Result<()> {
        let mut downloads: Vec<_> = self.downloads().into_iter().collect();
        // A lone database comes before a folder that may use up a limit.
        downloads.sort_by_key(|(_, paths)| paths.len());
        for (root, mut unread) in downloads {
            self.download(root, &mut |item, data| {
                // The engine's list cannot spell a name that is not UTF-8.
                let is_chosen = unread.remove(item.path.as_path())
                    || (item.path.to_str().is_none() && self.layer.is_data(&item.path));
                let is_secret = matches!(self.place(&item.path), Place::File(_) | Place::Folder(_))
                    && self.layer.may_be_secret(item);
                let is_ours = is_secret || self.layer.is_link_to_mount(item);
                let has_enough = is_chosen && !is_ours && on_item(item, data)?.is_break();
                Ok(stop_if(has_enough || unread.is_empty()))
            })?;
        }
        Ok(())
    }

    /// The paths to download, each with the chosen paths in it.
    fn downloads(&self) -> BTreeMap<&Path, BTreeSet<&Path>> {
        let deepest = self.paths.iter().map(|path| path.iter().count()).max().unwrap_or(0);
        let mut downloads: BTreeMap<&Path, BTreeSet<&Path>> = BTreeMap::new();
        for depth in (2..=deepest).rev() {
            downloads.clear();
            for path in &self.paths {
                let root = match self.place(path) {
                    Place::Volume(volume) => volume,
                    Place::Folder(own) | Place::File(own) => self.ancestor(own, depth),
                };
                downloads.entry(root).or_default().insert(path);
            }
            if downloads.len() <= DOWNLOADS_MAX {
                break;
            }
        }
        downloads
    }

    /// Shortens `path` to `depth` parts. It stays clear of mounts, which the engine would send too.
    fn ancestor<'p>(&self, path: &'p Path, depth: usize) -> &'p Path {
        let folders = path.ancestors().take_while(|folder| {
            folder.iter().count() >= depth
                && !self.layer.mounts.iter().any(|mount| mount.starts_with(folder))
        });
        folders.last().unwrap_or(path)
    }

    fn download(&self, root: &Path, on_item: OnItem<'_>) -> io::Result<()> {
        let parent = root.parent().unwrap_or(root);
        let mut has_stopped = false;
        let mut sink = |item: &Item, data: &mut dyn Read| {
            has_stopped = on_item(&inside(parent, item), data)?.is_break();
            if has_stopped { Err(io::ErrorKind::Other.into()) } else { Ok(()) }
        };
        let path = root.to_string_lossy();
        match download(self.engine, &self.layer.container, &path, &mut sink, |_| ()) {
            Err(_) if has_stopped => Ok(()),
            // The path was removed since, unless the answer is from a proxy that has lost the engine.
            Err(error)
                if matches!(
                    engine_error(&error),
                    Some(EngineError::Refused { status: 404, .. })
                ) =>
            {
                wait(self.engine.get("/version".to_owned(), Engine::inspect_deadline())).map(drop)
            }
            result => result,
        }
    }
}

fn is_named_for_data(folder: &Path) -> bool {
    folder.parent() == Some(Path::new("/var/lib"))
        || ["data", "storage"].iter().any(|name| folder.ends_with(name))
}

fn is_leaf(changes: &Changes, path: &Path) -> bool {
    let mut later = changes.range::<Path, _>((Bound::Excluded(path), Bound::Unbounded));
    later.next().is_none_or(|(next, _)| !next.starts_with(path))
}

/// The same item, with paths that start at `folder`.
pub(super) fn inside(folder: &Path, item: &Item) -> Item {
    let mut item = Item { path: folder.join(&item.path).components().collect(), ..item.clone() };
    if let Kind::HardLink(target) = &mut item.kind {
        *target = folder.join(&*target);
    }
    item
}

pub(super) const fn size(item: &Item) -> u64 {
    if let Kind::File(bytes) = item.kind { bytes } else { 0 }
}

pub(super) const fn stop_if(is_done: bool) -> ControlFlow<()> {
    if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}

pub(crate) fn engine_error(error: &io::Error) -> Option<&EngineError> {
    error.get_ref()?.downcast_ref()
}
