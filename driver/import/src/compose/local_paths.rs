//! Decides what becomes of a bind mount of a local path when its container runs on a host.
//!
//! The host has no copy of the project. Data becomes a volume, code comes from the image, and other
//! files are sent. Each choice is a guess, so each gets a note.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use driver_config::absolute_path;
use driver_project::template::Template;
use driver_sections::Build;
use executor_source::{
    scan,
    scan::{looks_secret, normalized},
};
use executor_util::boot_files::SKIPPED;

use super::{copies::image_has, project::Project};

/// The most entries of `boot.files`.
const FILES_MAX: usize = 64;
const DATABASES: [&str; 5] = ["aof", "db", "rdb", "sqlite", "sqlite3"];
/// A folder with such a name holds data even if samples are committed in it.
const DATA_NAMES: [&str; 6] = ["data", "log", "logs", "media", "storage", "uploads"];
const DATA_PATHS: [&str; 3] = ["/data", "/var/lib", "/var/log"];
const CONFIG_PATHS: [&str; 2] = ["/docker-entrypoint-initdb.d", "/etc"];

pub(super) struct LocalMount {
    /// From the project's directory, which is the empty path. It may start with `..` or `~`.
    pub(super) source: PathBuf,
    pub(super) target: PathBuf,
    pub(super) read_only: bool,
}

/// What takes the place of a mount that is no folder of data.
pub(super) enum Replacement {
    Image,
    Secret,
    /// These entries of `boot.files`.
    Files(Vec<PathBuf>),
    /// The user has to act, as the text says.
    Nothing(&'static str),
}

pub(super) struct LocalPaths<'a> {
    project: &'a Project<'a>,
    /// The files and folders that git tracks or does not ignore.
    kept: BTreeSet<PathBuf>,
    contexts: Vec<PathBuf>,
    /// The folders that become volumes. They are not sent as part of a folder above them.
    pub(super) data_folders: BTreeSet<PathBuf>,
}

impl<'a> LocalPaths<'a> {
    pub(super) fn new(project: &'a Project<'a>, builds: &[Option<Build>]) -> Self {
        let contexts = builds.iter().flatten().map(|build| normalized(Path::new(&build.context)));
        Self {
            project,
            kept: scan::not_ignored(&absolute_path(project.directory), project.target.tracked),
            contexts: contexts.collect(),
            data_folders: BTreeSet::new(),
        }
    }

    /// `None` for a path of the host, such as `/etc/localtime`.
    pub(super) fn source(&self, written: &Template) -> Option<PathBuf> {
        let value = written.value();
        let path = normalized(Path::new(&value));
        if path.is_relative() {
            return (!value.is_empty()).then_some(path);
        }
        // `$PWD/data` and `$HOME/data` are paths of this machine too.
        if !written.starts_with_variable() {
            return None;
        }
        if let Ok(within) = path.strip_prefix(absolute_path(self.project.directory)) {
            return Some(within.to_owned());
        }
        let home = written.variables().first().filter(|variable| variable.name == "HOME")?;
        let Ok(rest) = path.strip_prefix(home.value()) else { return None };
        Some(Path::new("~").join(rest))
    }

    /// True for a folder that the container fills.
    pub(super) fn is_data(&self, mount: &LocalMount) -> bool {
        let LocalMount { source, read_only, .. } = mount;
        // Git was asked only about the project, so `../src` is judged by the builds.
        let is_code = self.contexts.iter().any(|context| {
            context.starts_with(source)
                || (is_outside(context)
                    && source.starts_with(context)
                    && self.is_filled(source)
                    && !looks_like_data(mount))
        });
        // The project, a folder above it, the home, or settings such as `~/.ssh`.
        let is_personal = source.file_name().is_none()
            || source == Path::new("~")
            || source.to_string_lossy().starts_with("~/.");
        if *read_only || is_code || is_personal || self.is_file(mount) {
            return false;
        }
        looks_like_data(mount) || !self.has_content(source)
    }

    /// True if a fresh clone has more in `folder` than a placeholder.
    fn has_content(&self, folder: &Path) -> bool {
        let counts = |path: &PathBuf| {
            path.starts_with(folder) && is_content(path) && self.on_disk(path).is_file()
        };
        match self.project.target.tracked {
            [] => self.kept.iter().any(counts),
            tracked => tracked.iter().any(counts),
        }
    }

    /// True if `folder` has more than a placeholder on this machine, or cannot be read.
    pub(super) fn is_filled(&self, folder: &Path) -> bool {
        let path = self.on_disk(folder);
        self.children(folder).iter().any(|child| is_content(child) || is_database(child))
            || (path.exists() && path.read_dir().is_err())
    }

    pub(super) fn is_file(&self, mount: &LocalMount) -> bool {
        let has_ending = |path: &Path| path.extension().is_some_and(|end| end != "d");
        match self.on_disk(&mount.source).metadata() {
            Ok(found) => !found.is_dir(),
            Err(_missing) => {
                (has_ending(&mount.source) && has_ending(&mount.target))
                    || mount.target.ends_with(".env")
            }
        }
    }

    /// `sent` is the number of entries that the group's `boot.files` has so far.
    pub(super) fn replacement(
        &self,
        mount: &LocalMount,
        build: Option<&Build>,
        sent: usize,
    ) -> Replacement {
        let LocalMount { source, target, read_only } = mount;
        let found = self.on_disk(source).metadata().ok();
        let is_file = self.is_file(mount);
        let is_empty = found.as_ref().is_some_and(|found| found.len() == 0);
        if is_file && !read_only && (is_database(source) || is_empty) {
            return Replacement::Nothing(
                "a volume cannot hold a single file; if the program writes to it, keep it in a \
                 folder, and mount a volume there with `boot.volumes`",
            );
        }
        if is_file && looks_secret(source) && found.is_some() && !is_empty && !is_outside(source) {
            return Replacement::Secret;
        }
        let may_be_copied = self.kept.contains(source) || source.starts_with("..");
        let directory = self.project.directory;
        if may_be_copied && build.is_some_and(|build| image_has(directory, build, source, target)) {
            return Replacement::Image;
        }
        if is_outside(source) {
            return Replacement::Nothing(
                "it is outside the project; put it on the host, and write its absolute path there \
                 in `boot.mounts`",
            );
        }
        // A mount that names an ignored folder, such as `dist` or `certs`, asks for all of it.
        let entries =
            if self.kept.contains(source) { self.entries(source) } else { vec![source.clone()] };
        if found.is_none() || entries.is_empty() {
            return Replacement::Nothing(
                "there is nothing to send; create it, and list it in `boot.files` and \
                 `boot.mounts`, or share a volume with the group that fills it",
            );
        }
        if sent + entries.len() > FILES_MAX {
            return Replacement::Nothing(
                "it has too many parts for `boot.files`; COPY it in a Dockerfile, and set `shape.build`",
            );
        }
        Replacement::Files(entries)
    }

    /// The fewest paths that cover `path` without its secrets, data and ignored files.
    fn entries(&self, path: &Path) -> Vec<PathBuf> {
        let children = self.children(path);
        let mut entries = Vec::new();
        for child in children.iter().filter(|child| self.kept.contains(*child)) {
            let is_secret = looks_secret(child) && !self.project.target.tracked.contains(child);
            if is_secret || self.data_folders.contains(child) {
                continue;
            }
            if self.on_disk(child).is_symlink() {
                entries.push(child.clone());
            } else {
                entries.extend(self.entries(child));
            }
        }
        if entries == children && path.file_name().is_some() {
            return vec![path.to_owned()];
        }
        // A listed link would be followed, perhaps out of the project.
        entries.retain(|entry| !self.on_disk(entry).is_symlink());
        entries
    }

    /// The entries of `folder` that `boot.files` would send. A file has none.
    fn children(&self, folder: &Path) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.on_disk(folder)).into_iter().flatten().flatten();
        let mut paths: Vec<_> = entries.map(|entry| folder.join(entry.file_name())).collect();
        paths.retain(|path| !SKIPPED.iter().any(|name| path.ends_with(name)));
        paths
    }

    fn on_disk(&self, path: &Path) -> PathBuf {
        if let (Ok(rest), Some(home)) = (path.strip_prefix("~"), self.project.variables.get("HOME"))
        {
            return Path::new(home).join(rest);
        }
        Path::new(".").join(self.project.directory).join(path)
    }
}

fn looks_like_data(LocalMount { source, target, .. }: &LocalMount) -> bool {
    let has_name = DATA_NAMES.iter().any(|name| source.ends_with(name) || target.ends_with(name));
    let is_below = |paths: &[&str]| paths.iter().any(|path| target.starts_with(path));
    (has_name || is_below(&DATA_PATHS)) && !is_below(&CONFIG_PATHS)
}

pub(super) fn is_outside(source: &Path) -> bool {
    source.starts_with("..") || source.starts_with("~")
}

fn is_database(path: &Path) -> bool {
    path.extension().is_some_and(|end| DATABASES.iter().any(|known| end == *known))
}

/// False for `.gitkeep` and the like.
fn is_content(path: &Path) -> bool {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    !stem.starts_with('.') && !stem.eq_ignore_ascii_case("readme") && !is_database(path)
}
