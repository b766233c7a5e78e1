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
    meaning::{base_name, ends_in, has_word, is_one_of},
    outcome::Rank,
    template::Template,
};
use driver_sections::Build;
use executor_source::scan::{looks_secret, normalized};
use reconciler_core::tree::CollectTree as _;

use super::{
    build::Images,
    mounts::{self, Mount, Mounts, ONE_FILE, Source},
    project::Project,
};
use crate::names;

/// The most entries of `boot.files`.
const FILES_MAX: usize = 64;
/// A folder with such a name holds data even if samples are committed in it.
const DATA_NAMES: &str = "data log logs media storage uploads";

// What became of a mount.
const CODE: &str =
    "is taken for code, which comes from the image; `up` lists any files that nodes write there";
const MISSING: &str = "is not mounted: it is missing, too large or outside the project; if it holds data, give it a volume in `boot.volumes`, or else put it on the host and write its absolute path in `boot.mounts`, or COPY it in a Dockerfile";
const SETTINGS: &str = "is taken for settings, which each deploy sends without untracked secrets; if the program writes there, give it a volume in `boot.volumes`";
const PLACEHOLDER: &str = "is not mounted: it is empty; if the program writes to it, add it to `boot.volumes` with `:file`";

/// Replaces the mounts of local paths in `all`, which has those of each service.
pub(super) fn replace(project: &Project<'_>, images: &Images<'_>, all: &mut [Mounts<'_>]) {
    let folder = Folder::open(project.directory, project.target.tracked);
    let mut mover = Mover { project, folder, volumes: BTreeMap::new() };
    let data = all.iter().flat_map(|mounts| &mounts.list).filter_map(|mount| mover.data(mount));
    let data: BTreeSet<_> = data.collect_tree();
    let declared = mounts::Volumes::new(project).names;
    let taken: Vec<_> = declared.iter().flat_map(|(key, name)| [&**key, name]).collect();
    mover.volumes = names::assign(&data, &taken);

    for (service, mounts) in project.services.iter().zip(all) {
        let list = std::mem::take(&mut mounts.list);
        let targets: Vec<_> = list.iter().map(|mount| PathBuf::from(mount.path.value())).collect();
        for mut mount in list {
            // Each version has its own copy of sent files, so a write should fail instead of getting lost.
            // The engine cannot create a mount point in a read-only mount, though.
            let inner = targets.iter().filter(|path| path.starts_with(mount.path.value())).count();
            if mover.convert(&mut mount, images.settings(service), mounts) {
                let is_sent = mover.source(&mount).is_some();
                mount.read_only |= is_sent && inner == 1;
                mounts.list.push(mount);
            }
        }
    }
}

struct Mover<'a> {
    project: &'a Project<'a>,
    folder: Folder,
    /// The volume of each path of data. Services that shared the path share the volume.
    volumes: BTreeMap<String, String>,
}

impl Mover<'_> {
    /// The path from the project's folder, which is empty itself. `None` for a path of the host.
    fn source(&self, mount: &Mount<'_>) -> Option<String> {
        let Source::Bind(written) = &mount.source else { return None };
        let mut path = normalized(Path::new(&written.value()));
        // `$PWD/data` and `$HOME/data` are paths of this machine too.
        if let Some(variable) = written.variables().first().filter(|_| path.is_absolute()) {
            let home = path.strip_prefix(variable.value()).ok().filter(|_| variable.name == "HOME");
            let within = path.strip_prefix(absolute_path(self.project.directory)).ok();
            path = within.map(Path::to_owned).or(home.map(|rest| Path::new("~").join(rest)))?;
        }
        path.is_relative().then(|| path.display().to_string())
    }

    /// The source of `mount`, if that is a database file or a folder that the container fills.
    fn data(&self, mount: &Mount<'_>) -> Option<String> {
        let source = self.source(mount)?;
        let name = base_name(&source);
        if mount.read_only || is_one_of(name, " .. ~") || source.starts_with("~/.") {
            return None;
        }
        if self.is_file(&source) {
            return is_database_file(&source).then_some(source);
        }

        let target = mount.path.value();
        let is_below = |path: &str| Path::new(&target).starts_with(path);
        let has_name = is_one_of(name, DATA_NAMES) || is_one_of(base_name(&target), DATA_NAMES);
        let is_usual = has_name || ["/data", "/var/lib", "/var/log"].into_iter().any(is_below);
        let has_content = self.folder.below(&source).any(|file| {
            (self.project.target.tracked.is_empty() || self.folder.is_tracked(file))
                && !base_name(file).starts_with('.')
                && !has_word(base_name(file), "readme db sqlite sqlite3")
        });
        ((is_usual && !is_below("/etc")) || !has_content).then_some(source)
    }

    /// A path that does not exist yet is judged by its name.
    fn is_file(&self, source: &str) -> bool {
        let has_ending = base_name(source).contains('.') && !has_word(base_name(source), "d");
        self.path(source).metadata().map_or(has_ending, |found| !found.is_dir())
    }

    fn path(&self, source: &str) -> PathBuf {
        self.folder.dir.join(".").join(source)
    }

    /// True if the image of `build` has the folder `source`, or the program that is made from it.
    fn is_code(&self, source: &str, build: &Build) -> bool {
        let file = Dockerfile::of_build(&self.folder, build);
        self.path(source).is_dir() && self.folder.has_files(source) && file.copies(source.as_ref())
    }

    /// Changes `mount`, and adds to `moved` what it needs. Returns false if it is left out.
    fn convert(
        &self,
        mount: &mut Mount<'_>,
        build: Option<&Build>,
        moved: &mut Mounts<'_>,
    ) -> bool {
        let item = mount.item;
        let target = mount.path.value();
        // Such a volume only keeps a mount of the code from hiding the image's packages.
        let has_packages = build.is_some() && ends_in(&target, "venv modules vendor");
        if matches!(mount.source, Source::Anonymous) && has_packages {
            item.note_as(Rank::Harmless, "not needed, because the image has the packages");
            return false;
        }
        let Some(source) = self.source(mount) else { return true };

        let path = self.path(&source);
        let is_outside = source.starts_with("..") || source.starts_with('~');
        let shown = if is_outside { source.clone() } else { format!("./{source}") };
        let shown = Template::literal(shown.trim_end_matches('/'));
        let note = |rank, text: &str| item.note_as(rank, format!("`{}` {text}", shown.value()));
        let is_placeholder = path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0);
        let entries = if is_outside { Vec::new() } else { self.entries(&source) };

        if let Some(name) = self.volumes.get(&source) {
            let text = format!(
                "is taken for data, and becomes the volume `{name}`; copy any files that it needs with `levelhead cp`"
            );
            note(Rank::Guess, &text);
            mount.source = Source::Volume(name.clone());
            mount.options = Vec::from_iter(self.is_file(&source).then(|| ONE_FILE.to_owned()));
            return true;
        } else if is_placeholder && !mount.read_only {
            note(Rank::Action, PLACEHOLDER);
        } else if path.is_file() && looks_secret(&path) && !is_outside {
            note(Rank::Difference, "is sent as a secret, in `boot.secret_files`");
            moved.secrets.insert(target, mounts::secret_file(self.project, &shown, item));
        } else if !target.starts_with("/etc/")
            && build.is_some_and(|own| self.is_code(&source, own))
        {
            note(Rank::Guess, CODE);
        } else if entries.is_empty() || moved.files.len() + entries.len() > FILES_MAX {
            note(Rank::Action, MISSING);
        } else {
            note(Rank::Guess, SETTINGS);
            moved.files.extend(entries);
            mount.source = Source::Bind(shown);
            return true;
        }
        false
    }

    /// The fewest paths that cover `source` without its untracked secrets, data and ignored files.
    fn entries(&self, source: &str) -> Vec<PathBuf> {
        let path = self.path(source);
        // A mount that names an ignored folder, such as `dist` or `certs`, asks for all of it.
        if !path.is_dir() || !self.folder.has_files(source) {
            return Vec::from_iter(path.exists().then(|| source.into()));
        }

        let children = path.read_dir().into_iter().flatten().flatten();
        let children: Vec<_> =
            children.map(|child| Path::new(source).join(child.file_name())).collect();
        let mut entries = Vec::new();
        for child in children.iter().filter_map(|child| child.to_str()) {
            let is_secret = looks_secret(child.as_ref()) && !self.folder.is_tracked(child);
            // A listed link would be followed, perhaps out of the project.
            let is_link = self.path(child).is_symlink();
            let is_left_out = is_secret || is_link || self.volumes.contains_key(child);
            if !is_left_out && self.folder.has_files(child) {
                entries.extend(self.entries(child));
            }
        }
        if entries == children && !source.is_empty() { vec![source.into()] } else { entries }
    }
}
