//! Lists the files of a snapshot, without reading them.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fs::{self, Metadata},
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::{Component, Path, PathBuf},
};

use executor_util::boot_files::{BYTES_MAX, SKIPPED};
use ignore::WalkBuilder;
use reconciler_model::tree::CollectTree as _;

use crate::{docker_ignore::DockerIgnore, files::unreadable, ignore_file};

/// The most files in a snapshot.
pub const FILES_MAX: usize = 200_000;
/// Has the syntax of `.gitignore`, and wins over it.
pub const IGNORE_FILE: &str = ".levelheadignore";
pub const IGNORE_FILES: [&str; 2] = [".gitignore", IGNORE_FILE];
/// The first line of a file from `env export`.
pub const EXPORT_HEADER: &str = "# Secrets from `levelhead env export`. Keep this file private.\n";
/// The number of folders that the refusal of a large snapshot names.
const NAMED: usize = 3;

/// The entries of a future snapshot.
#[derive(Debug)]
pub struct Listing {
    pub(crate) root: PathBuf,
    /// By path below the root.
    pub(crate) entries: BTreeMap<PathBuf, Metadata>,
    /// The folders that were searched, also empty ones.
    folders: BTreeSet<PathBuf>,
    /// False if only the executable bit counts, so that checkouts with another umask are equal.
    pub(crate) keeps_modes: bool,
}

/// Lists the folder of `boot.source`, without `excluded` and what its ignore files name.
///
/// # Errors
/// Fails with the kind `FileTooLarge` above a limit.
pub fn folder(dir: &Path, excluded: &[PathBuf]) -> io::Result<Listing> {
    let root = open(dir)?;
    // Outside a repository, the folders above belong to something else.
    let top = root.ancestors().position(|dir| dir.join(".git").exists());
    for above in root.ancestors().skip(1).take(top.unwrap_or(0)) {
        IGNORE_FILES.iter().try_for_each(|name| ignore_file::check(&above.join(name)))?;
    }
    let walk = walker(&root);
    Listing::empty(root).walk(walk, &IGNORE_FILES, excluded, |_| true)
}

/// A walk of the folder `root` that leaves out what its ignore files name.
pub fn walker(root: &Path) -> WalkBuilder {
    let is_in_repository = root.ancestors().any(|dir| dir.join(".git").exists());
    let mut walk = WalkBuilder::new(root);
    walk.hidden(false).ignore(false).require_git(is_in_repository).parents(is_in_repository);
    walk.current_dir(root).add_custom_ignore_filename(IGNORE_FILE);
    walk
}

/// Lists a build context by the rules in `ignore_file`. Only Docker knows which of the files it uses.
pub fn context(dir: &Path, ignore_file: &Path, excluded: &[PathBuf]) -> io::Result<Listing> {
    let root = open(dir)?;
    let rules = DockerIgnore::read(ignore_file)?;
    let mut walk = WalkBuilder::new(&root);
    walk.standard_filters(false);
    Listing::empty(root.clone()).walk(walk, &[], excluded, move |entry| rules.admits(&root, entry))
}

/// The files and folders in `root` that are `tracked` or not ignored. It skips unreadable folders,
/// such as that of a database in a container.
pub fn not_ignored<'a>(
    root: &Path,
    tracked: impl IntoIterator<Item = &'a PathBuf>,
) -> BTreeSet<PathBuf> {
    let mut paths = BTreeSet::from([PathBuf::new()]);
    paths.extend(tracked.into_iter().flat_map(|path| path.ancestors()).map(Path::to_owned));
    for entry in walker(root).filter_entry(|entry| entry.file_name() != ".git").build().flatten() {
        paths.extend(entry.path().strip_prefix(root).map(Path::to_owned));
    }
    paths
}

/// Judges by the name alone.
pub fn looks_secret(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let parts: Vec<_> = name.trim_end_matches('~').split('.').collect();
    if parts.iter().any(|part| ["example", "sample", "template", "dist", "pub"].contains(part)) {
        return false;
    }
    matches!(
        parts.as_slice(),
        ["", "env" | "envrc" | "netrc" | "npmrc" | "pgpass" | "pypirc", ..]
            | [_, .., "env" | "key" | "pem" | "p12" | "pfx" | "tfstate" | "tfvars"]
            | ["id_rsa" | "id_ecdsa" | "id_ed25519" | "credentials" | "secrets"]
            | ["credentials" | "secrets", .., "json" | "toml" | "txt" | "yaml" | "yml"]
    )
}

/// True for a private key or a private env file. `path` starts at `root`.
///
/// A key is known by its content, whatever its name. The files of installed packages are public.
pub fn is_private(root: &Path, path: &Path) -> bool {
    // tidy: reads the format of PEM files
    const KEY_BYTES_MAX: u64 = 32 << 10;
    if path.iter().any(|part| part == "node_modules" || part == "site-packages") {
        return false;
    }
    let full = root.join(path);
    let Ok(metadata) = full.symlink_metadata() else { return false };
    if !metadata.is_file() || metadata.len() == 0 {
        return false;
    }

    let is_pem = path.extension().is_some_and(|end| end.eq_ignore_ascii_case("pem"));
    if (looks_secret(path) && !is_pem) || is_export(&full, &metadata) {
        return true;
    }
    let is_owners = metadata.mode() & 0o044 == 0;
    if metadata.len() > KEY_BYTES_MAX || !(is_pem || is_owners) {
        return false;
    }
    let is_key = |line: &str| line.starts_with("-----BEGIN ") && line.contains("PRIVATE KEY");
    fs::read_to_string(full).is_ok_and(|text| text.lines().any(is_key))
}

/// True if a line such as `!NAME` in a [`IGNORE_FILE`] asks for this very `file`.
pub fn is_asked_for(file: &Path) -> bool {
    file.ancestors().skip(1).any(|folder| {
        let (rules, _unreadable) = ignore::gitignore::Gitignore::new(folder.join(IGNORE_FILE));
        rules.matched(file, false).is_whitelist()
    })
}

/// True for a file from `env export`. Only files with its mode are read.
pub fn is_export(path: &Path, metadata: &Metadata) -> bool {
    // tidy: reads the format of an export
    let mut start = [0; EXPORT_HEADER.len()];
    metadata.is_file()
        && metadata.mode() & 0o777 == 0o600
        && fs::File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok()
        && start == EXPORT_HEADER.as_bytes()
}

/// Removes `.` and resolves `..`, without following links. `.` becomes the empty path.
pub fn normalized(path: &Path) -> PathBuf {
    let mut clean = PathBuf::new();
    for part in path.components().filter(|part| *part != Component::CurDir) {
        if part == Component::ParentDir && (clean.file_name().is_some() || clean.has_root()) {
            clean.pop();
        } else {
            clean.push(part);
        }
    }
    clean
}

/// Lists the entries of `boot.files`. Only a link that is itself listed is followed.
pub fn listed<'a>(base: &Path, paths: impl IntoIterator<Item = &'a str>) -> io::Result<Listing> {
    let mut listing = Listing { keeps_modes: true, ..Listing::empty(base.to_owned()) };
    let mut open: Vec<_> = paths.into_iter().map(|path| (PathBuf::from(path), true)).collect();
    while let Some((path, is_listed)) = open.pop() {
        let (full, at) = (base.join(&path), unreadable(&path));
        let metadata = if is_listed { full.metadata() } else { full.symlink_metadata() };
        let metadata = metadata.map_err(&at)?;
        if metadata.is_dir() {
            for entry in fs::read_dir(&full).map_err(&at)? {
                let name = entry.map_err(&at)?.file_name();
                open.extend(
                    (!SKIPPED.iter().any(|it| name == *it)).then(|| (path.join(name), false)),
                );
            }
        }
        listing.add(path.clone(), metadata)?;
    }
    listing.within_limit()
}

fn open(dir: &Path) -> io::Result<PathBuf> {
    fs::read_dir(dir).and_then(|_| dir.canonicalize()).map_err(unreadable(dir))
}

impl Listing {
    const fn empty(root: PathBuf) -> Self {
        Self { root, entries: BTreeMap::new(), folders: BTreeSet::new(), keeps_modes: false }
    }

    /// Adds the `tracked` files that only git's rules left out, since every clone has them.
    pub fn with_tracked(
        self,
        tracked: &BTreeSet<PathBuf>,
        excluded: &[PathBuf],
    ) -> io::Result<Self> {
        let missing = tracked.iter().filter(|path| !self.entries.contains_key(*path));
        let wanted: BTreeSet<_> = missing
            .flat_map(|path| path.ancestors())
            .map(|path| self.root.join(path))
            .collect_tree();
        let mut walk = WalkBuilder::new(&self.root);
        walk.standard_filters(false).parents(true);
        walk.current_dir(&self.root).add_custom_ignore_filename(IGNORE_FILE);
        self.walk(walk, &[IGNORE_FILE], excluded, move |entry| wanted.contains(entry.path()))
    }

    /// Like git, this leaves out empty directories and special files.
    fn walk(
        mut self,
        mut walk: WalkBuilder,
        ignore_files: &[&str],
        excluded: &[PathBuf],
        is_wanted: impl Fn(&ignore::DirEntry) -> bool + Send + Sync + 'static,
    ) -> io::Result<Self> {
        let excluded: BTreeSet<_> = excluded.iter().flat_map(|path| spellings(path)).collect_tree();
        walk.filter_entry(move |entry| {
            !SKIPPED.iter().any(|skipped| entry.file_name() == *skipped)
                && !excluded.contains(entry.path())
                && is_wanted(entry)
        });
        for entry in walk.build() {
            let entry = entry.map_err(io::Error::other)?;
            let path = entry.path().strip_prefix(&self.root).map_err(io::Error::other)?;
            if entry.file_type().is_some_and(|kind| kind.is_dir()) {
                for name in ignore_files {
                    ignore_file::check(&entry.path().join(name))?;
                }
                self.folders.insert(path.to_owned());
            }
            // A rule that cannot be read might have kept a secret out.
            if let Some(error) = entry.error() {
                return Err(io::Error::other(error.to_string()));
            }
            if entry.file_type().is_some_and(|kind| kind.is_file() || kind.is_symlink()) {
                let metadata = entry.path().symlink_metadata().map_err(unreadable(entry.path()))?;
                if !is_export(entry.path(), &metadata) {
                    self.add(path.to_owned(), metadata)?;
                }
            }
        }
        self.within_limit()
    }

    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.entries.keys().map(PathBuf::as_path)
    }

    pub fn folders(&self) -> impl Iterator<Item = &Path> {
        self.folders.iter().map(PathBuf::as_path)
    }

    /// True for an entry, and for a folder that is not ignored.
    pub fn has(&self, path: &Path) -> bool {
        self.entries.contains_key(path) || self.folders.contains(path)
    }

    /// The links whose targets are absolute, or above the root.
    pub fn outside_links(&self) -> impl Iterator<Item = &Path> {
        let links = self.entries.iter().filter(|(_, metadata)| metadata.is_symlink());
        links.map(|(path, _)| path.as_path()).filter(|link| {
            fs::read_link(self.root.join(link)).is_ok_and(|target| leaves_root(link, &target))
        })
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    fn add(&mut self, path: PathBuf, metadata: Metadata) -> io::Result<()> {
        self.entries.insert(path, metadata);
        if self.entries.len() <= FILES_MAX {
            return Ok(());
        }
        let largest = self.largest(|_| 1, |count| format!("{count} files"));
        Err(too_large(format!("it has more than {FILES_MAX} files; the most are in {largest}")))
    }

    fn within_limit(self) -> io::Result<Self> {
        let total = self.entries.values().map(Metadata::len).fold(0, u64::saturating_add);
        if total <= BYTES_MAX {
            return Ok(self);
        }
        let mib = |bytes: u64| format!("{} MiB", bytes.div_ceil(1 << 20));
        let (limit, largest) = (BYTES_MAX >> 30, self.largest(Metadata::len, mib));
        let text = format!("it has {}, and the limit is {limit} GiB", mib(total));
        Err(too_large(format!("{text}; the largest parts are {largest}")))
    }

    /// Names the largest entries of the root. A folder is named by its deepest part that has nearly
    /// all of its weight.
    fn largest(&self, weigh: fn(&Metadata) -> u64, show: impl Fn(u64) -> String) -> String {
        let mut weights: BTreeMap<&Path, u64> = BTreeMap::new();
        for (path, metadata) in &self.entries {
            for part in path.ancestors().filter(|part| part.parent().is_some()) {
                let weight = weights.entry(part).or_default();
                *weight = weight.saturating_add(weigh(metadata));
            }
        }
        let mut tops: Vec<_> = weights.iter().filter(|(it, _)| it.iter().count() == 1).collect();
        tops.sort_by_key(|(_, weight)| Reverse(**weight));
        let named = tops.into_iter().take(NAMED).map(|top| {
            let is_folder = |path: &Path| self.entries.get(path).is_none_or(Metadata::is_dir);
            let mut inside =
                weights.iter().filter(|(it, _)| it.starts_with(top.0) && is_folder(it));
            let (path, weight) = inside.rfind(|(_, it)| **it > top.1 / 10 * 9).unwrap_or(top);
            let slash = if is_folder(path) { "/" } else { "" };
            format!("{}{slash} ({})", path.display(), show(*weight))
        });
        named.collect::<Vec<_>>().join(", ")
    }
}

fn leaves_root(link: &Path, target: &Path) -> bool {
    let mut depth = link.components().count().saturating_sub(1);
    for part in target.components() {
        match part {
            Component::CurDir => {}
            Component::Normal(_) => depth += 1,
            Component::ParentDir if depth > 0 => depth -= 1,
            Component::ParentDir | Component::RootDir | Component::Prefix(_) => return true,
        }
    }
    false
}

fn too_large(text: String) -> io::Error {
    io::Error::new(io::ErrorKind::FileTooLarge, text)
}

/// The paths under which a walk may meet `path`: as itself, and as the target of its link.
fn spellings(path: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let itself = || {
        let path = std::path::absolute(path).ok()?;
        Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
    };
    itself().into_iter().chain(path.canonicalize())
}
