//! The watched files with their last known versions.
//!
//! An event only says where to look. A comparison then shows what has changed, so the way in which an
//! editor saves does not matter, and lost events cost only a longer search.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::Metadata,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use executor_source::{
    scan,
    watch::{Patterns, is_scratch},
};
use reconciler_core::{id::GroupId, tree::CollectTree as _};

pub type Paths = BTreeSet<PathBuf>;

/// The files to watch. All paths are absolute, and their folders have no links.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    pub groups: BTreeMap<GroupId, Patterns>,
    /// Further files whose saves are reported.
    pub others: Vec<Patterns>,
    /// True to watch a compiler's output, which git ignores.
    pub includes_ignored: bool,
    /// The cluster file and its inputs. They count even if they are ignored.
    pub config: Paths,
    /// Files and folders that Levelhead itself writes.
    pub excluded: Paths,
}

impl Scope {
    /// The groups that watch one of `paths`.
    pub fn groups_of(&self, paths: &Paths) -> BTreeSet<GroupId> {
        let code = || paths.difference(&self.config);
        let groups =
            self.groups.iter().filter(|(_, patterns)| code().any(|path| patterns.matches(path)));
        groups.map(|(name, _)| name.clone()).collect_tree()
    }

    /// Does not read the ignore files.
    pub(crate) fn covers(&self, path: &Path, is_folder: bool) -> bool {
        let wants = if is_folder { Patterns::may_match_in } else { Patterns::matches };
        self.patterns().any(|patterns| wants(patterns, path))
            && !self.excluded.contains(path)
            && !is_scratch(path)
    }

    pub(crate) fn top(&self) -> Option<&Path> {
        self.patterns().filter_map(Patterns::top).min()
    }

    fn patterns(&self) -> impl Iterator<Item = &Patterns> {
        self.groups.values().chain(&self.others)
    }
}

#[derive(Clone, PartialEq, Eq)]
struct Version {
    inode: u64,
    size: u64,
    mode: u32,
    modified: Option<SystemTime>,
}

impl Version {
    fn of(file: &Metadata) -> Self {
        Self {
            inode: file.ino(),
            size: file.len(),
            mode: file.mode(),
            modified: file.modified().ok(),
        }
    }
}

type Files = BTreeMap<PathBuf, Version>;

#[derive(Default)]
pub(crate) struct Index {
    folders: Arc<BTreeMap<PathBuf, Files>>,
    config: Files,
}

/// The result of a search.
#[derive(Default)]
pub(crate) struct Found {
    /// The files that are new, changed or gone.
    pub(crate) changed: Paths,
    /// Those of them that are new.
    pub(crate) new_files: Paths,
    pub(crate) new_folders: Paths,
    pub(crate) lost_folders: Paths,
}

fn differences<'a>(old: &'a Files, new: &'a Files) -> impl Iterator<Item = PathBuf> {
    old.keys().chain(new.keys()).filter(|path| old.get(*path) != new.get(*path)).cloned()
}

impl Index {
    pub(crate) fn files(&self) -> Paths {
        self.folders.values().flat_map(Files::keys).cloned().collect_tree()
    }

    pub(crate) fn has_file(&self, file: &Path) -> bool {
        let files = file.parent().and_then(|folder| self.folders.get(folder));
        files.is_some_and(|files| files.contains_key(file))
    }

    pub(crate) fn has_folder(&self, folder: &Path) -> bool {
        self.folders.contains_key(folder)
    }

    /// The known folders in `top`, and itself.
    pub(crate) fn folders_in<'a>(&'a self, top: &'a Path) -> impl Iterator<Item = &'a PathBuf> {
        let later = self.folders.range(top.to_owned()..).map(|(folder, _)| folder);
        later.take_while(move |folder| folder.starts_with(top))
    }

    /// Reads the `stale` folders again, and all new ones below them.
    pub(crate) fn refresh(&mut self, scope: &Arc<Scope>, stale: &Paths) -> Found {
        let mut found = Found::default();
        let version = |path: &PathBuf| Some((path.clone(), Version::of(&path.metadata().ok()?)));
        let config = scope.config.iter().filter_map(version).collect_tree();
        found.changed.extend(differences(&self.config, &config));
        self.config = config;

        let read = self.read(scope, stale);
        let is_lost =
            |folder: &&PathBuf| self.folders.contains_key(*folder) && !read.contains_key(*folder);
        for folder in stale.iter().filter(is_lost) {
            found.lost_folders.extend(self.folders_in(folder).filter(is_lost).cloned());
        }
        let folders = Arc::make_mut(&mut self.folders);
        for folder in &found.lost_folders {
            found.changed.extend(folders.remove(folder).into_iter().flat_map(Files::into_keys));
        }
        for (folder, files) in read {
            let old = folders.remove(&folder);
            if old.is_none() {
                found.new_folders.insert(folder.clone());
            }
            let old = old.unwrap_or_default();
            found.new_files.extend(files.keys().filter(|file| !old.contains_key(*file)).cloned());
            found.changed.extend(differences(&old, &files));
            folders.insert(folder, files);
        }
        found
    }

    /// The walk starts at the top, so that it meets every ignore file on its way.
    fn read(&self, scope: &Arc<Scope>, stale: &Paths) -> BTreeMap<PathBuf, Files> {
        let mut read = BTreeMap::<PathBuf, Files>::new();
        let Some(top) = scope.top() else { return read };
        let on_the_way: Paths =
            stale.iter().flat_map(|folder| folder.ancestors()).map(Path::to_owned).collect_tree();
        let known = Arc::clone(&self.folders);
        let scope = Arc::clone(scope);
        let mut walk = scan::walker(top);
        if scope.includes_ignored {
            walk.standard_filters(false);
        }
        walk.require_git(false).filter_entry(move |entry| {
            let path = entry.path();
            let is_folder = entry.file_type().is_some_and(|kind| kind.is_dir());
            let is_current = is_folder && known.contains_key(path) && !on_the_way.contains(path);
            !is_current && scope.covers(path, is_folder)
        });
        // A folder may vanish meanwhile, or belong to a container's user. It holds no edits then.
        for entry in walk.build().flatten() {
            let Ok(metadata) = entry.metadata() else { continue };
            if metadata.is_dir() {
                read.insert(entry.into_path(), Files::new());
            } else if let Some(files) =
                entry.path().parent().and_then(|folder| read.get_mut(folder))
                && (metadata.is_file() || metadata.is_symlink())
            {
                files.insert(entry.into_path(), Version::of(&metadata));
            }
        }
        read
    }
}
