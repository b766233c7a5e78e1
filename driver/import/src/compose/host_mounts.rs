//! Rewrites the mounts of local paths for hosts, which have no copy of the project.
//!
//! Data becomes a volume, code comes from the image, and other files are sent. Each choice is a guess.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use driver_config::absolute_path;
use driver_project::{
    Folder,
    dockerfile::Dockerfile,
    env_files::is_database_file,
    meaning::{base_name, has_word, is_one_of},
    outcome::Rank,
    template::Template,
};
use driver_sections::Build;
use executor_source::scan::{looks_secret, normalized};
use reconciler_core::tree::CollectTree as _;

use super::{
    environment,
    mounts::{Mount, Source},
    project::Project,
};
use crate::{document::Value, names};

/// The most entries of `boot.files`.
const FILES_MAX: usize = 64;
/// A folder with such a name holds data even if samples are committed in it.
const DATA_NAMES: &str = "data log logs media storage uploads";

/// The mounts of one group.
#[derive(Default)]
pub(super) struct OnHost<'a> {
    pub(super) mounts: Vec<Mount<'a>>,
    pub(super) files: BTreeSet<PathBuf>,
    pub(super) secrets: BTreeMap<String, Value>,
}

pub(super) struct Mover<'a> {
    project: &'a Project<'a>,
    folder: Folder,
    /// The volume of each folder of data. Services that shared the folder share the volume.
    volumes: BTreeMap<String, String>,
}

impl<'a> Mover<'a> {
    /// `all` has the mounts of each service, and `taken` the names of the declared volumes.
    pub(super) fn new(project: &'a Project<'a>, all: &[Vec<Mount<'a>>], taken: &[&str]) -> Self {
        let folder = Folder::open(project.directory, project.target.tracked);
        let mut mover = Self { project, folder, volumes: BTreeMap::new() };
        let data = all
            .iter()
            .flatten()
            .filter_map(|mount| mover.source(mount).filter(|source| mover.is_data(source, mount)));
        let data: BTreeSet<_> = data.collect_tree();
        let names = names::assign(&data.iter().map(String::as_str).collect::<Vec<_>>(), taken);
        mover.volumes.extend(names.into_iter().map(|(source, name)| (source.to_owned(), name)));
        mover
    }

    /// The path from the project's folder, which is empty itself. `None` for a path of the host.
    fn source(&self, mount: &Mount<'_>) -> Option<String> {
        let Source::Bind(written) = &mount.source else { return None };
        let mut path = normalized(Path::new(&written.value()));
        // `$PWD/data` and `$HOME/data` are paths of this machine too.
        if let Some(variable) = written.variables().first().filter(|_| path.is_absolute()) {
            path = match path.strip_prefix(absolute_path(self.project.directory)) {
                Ok(within) => within.to_owned(),
                Err(_) if variable.name == "HOME" => {
                    Path::new("~").join(path.strip_prefix(variable.value()).ok()?)
                }
                Err(_) => return None,
            };
        }
        path.is_relative().then(|| path.display().to_string())
    }

    fn is_file(&self, source: &str) -> bool {
        let has_ending = base_name(source).contains('.') && !has_word(base_name(source), "d");
        self.folder
            .dir
            .join(".")
            .join(source)
            .metadata()
            .map_or(has_ending, |found| !found.is_dir())
    }

    /// True for a folder that the container fills.
    fn is_data(&self, source: &str, mount: &Mount<'_>) -> bool {
        let is_personal = is_one_of(base_name(source), " .. ~") || source.starts_with("~/.");
        if mount.read_only || is_personal || self.is_file(source) {
            return false;
        }
        let target = PathBuf::from(mount.path.value());
        let has_name =
            [source, &mount.path.value()].iter().any(|path| is_one_of(base_name(path), DATA_NAMES));
        let is_usual = has_name
            || ["/data", "/var/lib", "/var/log"].iter().any(|path| target.starts_with(path));

        let is_content = |file: &str| {
            let is_committed =
                self.project.target.tracked.is_empty() || self.folder.is_tracked(file);
            is_committed
                && !base_name(file).starts_with('.')
                && !has_word(base_name(file), "readme db sqlite sqlite3")
        };
        (is_usual && !target.starts_with("/etc")) || !self.folder.below(source).any(is_content)
    }

    /// True if the image of `build` has the folder `source`, or the program that is made from it.
    fn is_code(&self, source: &str, build: &Build) -> bool {
        let context = Path::new(&build.context);
        let path = context.join(build.dockerfile.as_deref().unwrap_or("Dockerfile"));
        let mut file = Dockerfile::parse(&self.folder.text(&path.to_string_lossy()));
        file.target.clone_from(&build.target);
        file.context.clone_from(&build.context);
        file.copies(source.as_ref())
    }

    pub(super) fn convert(&self, mounts: Vec<Mount<'a>>, build: Option<&Build>) -> OnHost<'a> {
        let mut moved = OnHost::default();
        let targets: Vec<PathBuf> = mounts.iter().map(|mount| mount.path.value().into()).collect();
        for mount in mounts {
            let target = mount.path.value();
            // Such a volume only keeps a mount of the code from hiding the image's packages.
            if matches!(mount.source, Source::Anonymous)
                && build.is_some()
                && is_one_of(base_name(&target), ".venv node_modules vendor")
            {
                mount
                    .item
                    .note_as(Rank::Harmless, "not needed, because the image has the packages");
                continue;
            }
            let Some(source) = self.source(&mount) else {
                moved.mounts.push(mount);
                continue;
            };

            let path = self.folder.dir.join(".").join(&source);
            let is_outside = source.starts_with("..") || source.starts_with('~');
            let shown = format!("{}{source}", if is_outside { "" } else { "./" })
                .trim_end_matches('/')
                .to_owned();
            let note = |rank, text: &str| mount.item.note_as(rank, format!("`{shown}` {text}"));
            let is_written = !mount.read_only
                && (is_database_file(&source)
                    || path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0));
            let entries = if is_outside { Vec::new() } else { self.entries(&source) };

            if let Some(name) = self.volumes.get(&source) {
                note(
                    Rank::Guess,
                    &format!(
                        "is taken for data, and becomes the volume `{name}`; copy any files that it needs with `levelhead cp`"
                    ),
                );
                moved.mounts.push(Mount {
                    source: Source::Volume(name.clone()),
                    options: Vec::new(),
                    ..mount
                });
            } else if is_written {
                note(
                    Rank::Action,
                    "is not mounted: a volume cannot hold a single file; if the program writes to it, keep it in a folder, and mount a volume there with `boot.volumes`",
                );
            } else if path.is_file() && looks_secret(&path) && !is_outside {
                note(Rank::Difference, "is sent as a secret, in `boot.secret_files`");
                let secret =
                    environment::secret_file(self.project, &Template::literal(&shown), mount.item);
                moved.secrets.insert(target, secret);
            } else if path.is_dir()
                && self.folder.below(&source).next().is_some()
                && !target.starts_with("/etc/")
                && build.is_some_and(|build| self.is_code(&source, build))
            {
                note(
                    Rank::Guess,
                    "is taken for code, which comes from the image; `up` lists any files that nodes write there",
                );
            } else if entries.is_empty() || moved.files.len() + entries.len() > FILES_MAX {
                note(
                    Rank::Action,
                    "is not mounted: it is missing, too large or outside the project; put it on the host and write its absolute path in `boot.mounts`, or COPY it in a Dockerfile",
                );
            } else {
                note(
                    Rank::Guess,
                    "is taken for settings, which each deploy sends without untracked secrets; if the program writes there, give it a volume in `boot.volumes`",
                );
                moved.files.extend(entries);
                // Each version has its own copy, so a write should fail instead of getting lost.
                // The engine cannot create a mount point in a read-only mount, though.
                let read_only = mount.read_only
                    || targets.iter().filter(|path| path.starts_with(&target)).count() == 1;
                moved.mounts.push(Mount {
                    source: Source::Bind(Template::literal(&shown)),
                    read_only,
                    ..mount
                });
            }
        }
        moved
    }

    /// The fewest paths that cover `source` without its untracked secrets, data and ignored files.
    fn entries(&self, source: &str) -> Vec<PathBuf> {
        let path = self.folder.dir.join(".").join(source);
        // A mount that names an ignored folder, such as `dist` or `certs`, asks for all of it.
        if !path.is_dir() || self.folder.below(source).next().is_none() {
            return Vec::from_iter(path.exists().then(|| source.into()));
        }

        let children = path.read_dir().into_iter().flatten().flatten();
        let children: Vec<_> =
            children.map(|child| Path::new(source).join(child.file_name())).collect();
        let mut entries = Vec::new();
        for child in children.iter().filter_map(|child| child.to_str()) {
            let is_secret = looks_secret(child.as_ref()) && !self.folder.is_tracked(child);
            // A listed link would be followed, perhaps out of the project.
            let is_left_out = is_secret
                || self.volumes.contains_key(child)
                || self.folder.dir.join(child).is_symlink();
            if !is_left_out && self.folder.below(child).next().is_some() {
                entries.extend(self.entries(child));
            }
        }
        if entries == children && !source.is_empty() { vec![source.into()] } else { entries }
    }
}
