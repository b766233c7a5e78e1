//! The end of a transfer that gets the files.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File, Permissions},
    io::{self, BufRead, Write},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
    path::{Component, Path, PathBuf},
};

use blake3::Hasher;
use executor_util::atomic_file::if_found;
use reconciler_model::tree::CollectTree as _;

use crate::{
    names,
    wire::{self, Header, Item, Kind, Listing, Trailer, Version, Wanted, at},
};

/// The bytes after which the kernel is asked to begin writing, so that the last sync is short.
const WRITE_BEHIND: u64 = 16 << 20;
/// For more files, one sync of the file system is quicker.
const SYNCED_SINGLY_MAX: usize = 1_000;

pub(crate) fn read_listing(from: &mut dyn BufRead) -> io::Result<Listing> {
    let listing: Listing = wire::read(from)?;
    let is_below = |path: &Path| path.components().all(|part| matches!(part, Component::Normal(_)));
    let mut seen = BTreeSet::new();
    for item in &listing.items {
        let path = item.path();
        let leads_out = matches!(&item.kind, Kind::Link(target) if !is_below(target.as_ref()));
        let is_own = path.file_name().is_none() || names::is_reserved(path);
        if !is_below(path) || leads_out || is_own || !seen.insert(path) {
            return Err(at(path)(io::Error::other("this is not a path within the outputs")));
        }
    }
    Ok(listing)
}

/// The text of the link `item`. One within the outputs is relative, so that the folder can move.
fn link_text(item: &Item) -> Option<PathBuf> {
    match &item.kind {
        Kind::Link(target) => {
            let mut folder = item.path().parent()?;
            let mut text = PathBuf::new();
            while !Path::new(target).starts_with(folder) {
                text.push("..");
                folder = folder.parent()?;
            }
            text.extend(Path::new(target).strip_prefix(folder).ok()?);
            Some(if text.as_os_str().is_empty() { ".".into() } else { text })
        }
        Kind::OutsideLink(target) => Some(target.into()),
        Kind::File(_) | Kind::EmptyFolder => None,
    }
}

/// True if `dir` has `item` in this version.
pub(crate) fn is_in(dir: &Path, item: &Item) -> bool {
    let path = dir.join(item.path());
    path.symlink_metadata().is_ok_and(|found| match item.kind {
        Kind::File(version) => found.is_file() && Version::of(&found) == version,
        Kind::EmptyFolder => found.is_dir(),
        Kind::Link(_) | Kind::OutsideLink(_) => fs::read_link(&path).ok() == link_text(item),
    })
}

/// The folder that has the files of a transfer until they take their places.
pub(crate) struct Staging(pub(super) PathBuf);

impl Staging {
    pub(crate) fn path_of(&self, item: &Item) -> PathBuf {
        self.0.join(blake3::hash(item.name.as_encoded_bytes()).to_string())
    }

    /// Creates it, and removes what an earlier transfer has left of other files than `items`.
    fn prepare<'a>(&self, items: impl Iterator<Item = &'a Item>) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        let needed: BTreeSet<PathBuf> = items.map(|item| self.path_of(item)).collect_tree();
        for entry in fs::read_dir(&self.0)? {
            let path = entry?.path();
            // One with a second name belongs to a state, and must not be appended to.
            if !needed.contains(&path) || path.metadata()?.nlink() > 1 {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    /// Gets the `wanted` items, which are keyed by their positions in the listing. Returns those that are
    /// intact, in the version that has arrived. A file that has grown goes on from its copy in `dir`.
    pub(crate) fn download(
        &self,
        wanted: &BTreeMap<usize, &Item>,
        dir: &Path,
        from: &mut dyn BufRead,
        to: &mut dyn Write,
    ) -> io::Result<Vec<Item>> {
        self.prepare(wanted.values().copied()).map_err(at(&self.0))?;
        let mut files: Vec<_> =
            wanted.iter().filter(|(_, item)| item.version().is_some()).collect();
        files.sort_by_key(|(_, item)| item.size());
        let mut requests = Vec::new();
        let mut beginnings = BTreeMap::new();
        for (position, item) in &files {
            let source = self.beginning(item, dir).map_err(at(item.path()))?;
            let hash =
                source.as_deref().map_or(Ok(Hasher::new()), hash_of).map_err(at(item.path()))?;
            let offset = hash.count();
            requests.push(Wanted {
                position: **position,
                offset,
                hash: hash.finalize().to_string(),
            });
            beginnings.extend(source.map(|source| (**position, (source, hash))));
        }
        wire::write(to, &requests)?;
        to.flush()?;
        let others = wanted.values().filter(|item| item.version().is_none());
        let mut arrived: Vec<Item> = others.copied().cloned().collect();
        for (position, item) in files {
            let Some(header) = wire::read::<Option<Header>>(from)? else { continue };
            let staged = self.path_of(item);
            let mut hash = Hasher::new();
            if let Some((source, known)) = beginnings.remove(position)
                && header.offset == known.count()
            {
                if source != staged {
                    io::copy(&mut File::open(source)?, &mut File::create(&staged)?)?;
                }
                hash = known;
            }

            if download_file(&staged, &header, hash, from).map_err(at(item.path()))? {
                let earlier = dir.join(item.path()).metadata().map_or(0, |old| old.len());
                let has_grown = header.offset == earlier || (item.is_log && header.offset > 0);
                let is_log = if earlier > 0 { has_grown } else { item.is_log };
                let kind = Kind::File(header.version);
                arrived.push(Item { kind, is_log, ..Item::clone(item) });
            }
        }
        Ok(arrived)
    }

    /// The file here that may have the first bytes of `item`.
    fn beginning(&self, item: &Item, dir: &Path) -> io::Result<Option<PathBuf>> {
        let staged = self.path_of(item);
        if staged.try_exists()? {
            return Ok(Some(staged));
        }

        let earlier = dir.join(item.path());
        let is_shorter = |found: fs::Metadata| found.is_file() && found.len() < item.size();
        Ok(earlier.symlink_metadata().is_ok_and(is_shorter).then_some(earlier))
    }

    /// The machine that sent the files may be destroyed next.
    pub(crate) fn sync(&self, arrived: &[Item]) -> io::Result<()> {
        if arrived.len() > SYNCED_SINGLY_MAX {
            return executor_os::files::sync_file_system(&File::open(&self.0)?);
        }
        for item in arrived.iter().filter(|item| item.version().is_some()) {
            File::open(self.path_of(item))?.sync_all()?;
        }
        File::open(&self.0)?.sync_all()
    }

    /// Moves the items to `dir`, and what they replace to `previous`. It can be repeated.
    pub(crate) fn install(
        &self,
        arrived: &[Item],
        dir: &Path,
        previous: Option<&Path>,
    ) -> io::Result<()> {
        let mut folders = BTreeSet::new();
        for item in arrived {
            let path = item.path();
            let staged = self.path_of(item);
            let is_done =
                if item.version().is_some() { !staged.exists() } else { is_in(dir, item) };
            if is_done {
                continue;
            }
            make_room(dir, path, previous).map_err(at(path))?;
            let placed = match link_text(item) {
                Some(text) => symlink(text, dir.join(path)),
                None if item.kind == Kind::EmptyFolder => fs::create_dir(dir.join(path)),
                None => fs::rename(staged, dir.join(path)),
            };
            placed.map_err(at(path))?;
            folders.extend(path.ancestors().skip(1).map(|folder| dir.join(folder)));
        }
        folders.iter().try_for_each(|folder| File::open(folder)?.sync_all())?;
        // It stays while it has files for the next transfer.
        drop(fs::remove_dir(&self.0));
        Ok(())
    }
}

fn hash_of(path: &Path) -> io::Result<Hasher> {
    let mut hash = Hasher::new();
    hash.update_reader(File::open(path)?)?;
    Ok(hash)
}

/// Returns false, and keeps nothing, if the hash differs. `hash` is that of the bytes that `path` has.
fn download_file(
    path: &Path,
    &Header { version, offset }: &Header,
    mut hash: Hasher,
    from: &mut dyn BufRead,
) -> io::Result<bool> {
    let mut file = File::options().create(true).append(true).open(path)?;
    file.set_len(hash.count())?;

    let mut done = offset;
    while done < version.size {
        let length = WRITE_BEHIND.min(version.size - done);
        wire::copy(from, &mut file, length, &mut hash)?;
        executor_os::files::release_cache(&file, done);
        done += length;
    }
    if wire::read::<Trailer>(from)? != Some(hash.finalize().to_string()) {
        return fs::remove_file(path).map(|()| false);
    }
    if version.is_executable {
        let mode = file.metadata()?.permissions().mode();
        file.set_permissions(Permissions::from_mode(mode | ((mode & 0o444) >> 2)))?;
    }
    file.set_modified(version.modified).map(|()| true)
}

/// Removes the folders above `path` in `dir` that are empty.
pub(crate) fn remove_empty_parents(dir: &Path, path: &Path) {
    let parents = path.ancestors().skip(1).filter(|folder| folder.file_name().is_some());
    for folder in parents {
        if fs::remove_dir(dir.join(folder)).is_err() {
            break;
        }
    }
}

/// Makes the folders of `path` below `dir`, without following a link, and clears its own place.
/// What is in the way goes to `previous`, or else is removed.
pub(crate) fn make_room(dir: &Path, path: &Path, previous: Option<&Path>) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    let mut part = PathBuf::new();
    for name in path {
        part.push(name);
        let (full, is_last) = (dir.join(&part), part == path);
        match (if_found(full.symlink_metadata())?, previous) {
            (Some(found), _) if found.is_dir() && !is_last => continue,
            (Some(_), Some(previous)) => {
                make_room(previous, &part, None)?;
                fs::rename(&full, previous.join(&part))?;
            }
            (Some(found), None) if found.is_dir() => fs::remove_dir_all(&full)?,
            (Some(_), None) => fs::remove_file(&full)?,
            (None, _) => {}
        }
        if !is_last {
            fs::create_dir(&full)?;
        }
    }
    Ok(())
}
