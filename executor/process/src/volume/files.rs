//! Reads and writes a directory tree with its owners, modes, times and links.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs::{self, DirBuilder, File, Metadata, Permissions},
    io::{self, Read},
    os::unix::fs::{
        DirBuilderExt as _, FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _,
        PermissionsExt as _, lchown, symlink,
    },
    path::{Path, PathBuf},
};

use executor_plugin::volume::{
    archive::item::{Item, Kind, Sink, Source},
    error::{cannot, if_found},
};
use rustix::fs::{AtFlags, CWD, Mode, Timespec, Timestamps, mkfifoat, syncfs, utimensat};

/// The first path of each file that has several, by device and inode.
type Linked = BTreeMap<(u64, u64), PathBuf>;

/// Passes the tree at `root` to `sink` in the order of its names. Follows no link below the root.
///
/// A writer may be running: a file that vanishes is left out, and one that shrinks is padded.
pub(super) fn walk(root: &Path, sink: Sink<'_>) -> io::Result<()> {
    let root = fs::canonicalize(root).map_err(cannot("read", root))?;
    let (mut todo, mut linked) = (vec![PathBuf::new()], Linked::new());
    while let Some(path) = todo.pop() {
        let full = root.join(&path);
        let opened = open(&full, path, &mut todo, &mut linked);
        match if_found(opened).map_err(cannot("read", &full))?.flatten() {
            Some((item @ Item { kind: Kind::File(size), .. }, Some(file))) => {
                sink(&item, &mut file.take(size).chain(io::repeat(0)).take(size))?;
            }
            Some((item, _)) => sink(&item, &mut io::empty())?,
            None => {}
        }
    }
    Ok(())
}

/// Describes one entry, and adds those of a directory to `todo`.
fn open(
    full: &Path,
    path: PathBuf,
    todo: &mut Vec<PathBuf>,
    linked: &mut Linked,
) -> io::Result<Option<(Item, Option<File>)>> {
    let (mut facts, mut file) = (fs::symlink_metadata(full)?, None);
    if facts.is_file() {
        let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK;
        // The name may have been given to another file since.
        facts =
            file.insert(File::options().read(true).custom_flags(flags).open(full)?).metadata()?;
    }
    let kind = if facts.is_dir() {
        let entries = fs::read_dir(full)?.map(|entry| Ok(path.join(entry?.file_name())));
        let mut entries = entries.collect::<io::Result<Vec<_>>>()?;
        entries.sort_by(|a, b| b.cmp(a));
        todo.extend(entries);
        Kind::Directory
    } else if facts.is_file() {
        Kind::File(facts.len())
    } else if facts.is_symlink() {
        Kind::Symlink(fs::read_link(full)?)
    } else if facts.file_type().is_fifo() {
        Kind::Fifo
    } else {
        return Ok(None);
    };
    let kind = earlier_name(&facts, &path, linked).map_or(kind, Kind::HardLink);
    let (mode, modified) = (facts.mode() & 0o7777, u64::try_from(facts.mtime()).unwrap_or(0));
    Ok(Some((Item { path, kind, mode, uid: facts.uid(), gid: facts.gid(), modified }, file)))
}

fn earlier_name(facts: &Metadata, path: &Path, linked: &mut Linked) -> Option<PathBuf> {
    if facts.is_dir() || facts.nlink() < 2 {
        return None;
    }
    match linked.entry((facts.dev(), facts.ino())) {
        Entry::Occupied(first) => Some(first.get().clone()),
        Entry::Vacant(first) => {
            first.insert(path.to_owned());
            None
        }
    }
}

/// Writes `content`, whose paths have been checked, into the empty directory `root`, and syncs it.
pub(super) fn unpack(root: &Path, content: Source<'_>) -> io::Result<()> {
    let mut directories = Vec::new();
    let handle = File::open(root).map_err(cannot("open", root))?;
    content(&mut |item, data| {
        if item.kind == Kind::Directory {
            directories.push(item.clone());
        }
        create(root, item, data).map_err(cannot("write", &item.path))
    })?;
    // Directories come last: they may be read-only, and their owners must not get in earlier.
    for item in directories.iter().rev() {
        set_attributes(&root.join(&item.path), item).map_err(cannot("write", &item.path))?;
    }
    Ok(syncfs(handle)?)
}

fn create(root: &Path, item: &Item, data: &mut dyn Read) -> io::Result<()> {
    let path = root.join(&item.path);
    match &item.kind {
        Kind::Directory if item.path.as_os_str().is_empty() => return Ok(()),
        Kind::Directory => return DirBuilder::new().mode(0o700).create(path),
        Kind::HardLink(target) => return fs::hard_link(root.join(target), path),
        Kind::File(_) => {
            io::copy(
                data,
                &mut File::options().write(true).create_new(true).mode(0o600).open(&path)?,
            )?;
        }
        Kind::Symlink(target) => symlink(target, &path)?,
        Kind::Fifo => mkfifoat(CWD, &path, Mode::RUSR | Mode::WUSR)?,
    }
    set_attributes(&path, item)
}

fn set_attributes(path: &Path, item: &Item) -> io::Result<()> {
    // Only root can give files away. For others they stay their own, and then must not be setuid.
    let mode = match lchown(path, Some(item.uid), Some(item.gid)) {
        Ok(()) => item.mode,
        // In a user namespace, an id that is not mapped is invalid.
        Err(error) if matches!(error.raw_os_error(), Some(libc::EPERM | libc::EINVAL)) => {
            item.mode & 0o1777
        }
        Err(error) => return Err(error),
    };
    if !matches!(item.kind, Kind::Symlink(_)) {
        fs::set_permissions(path, Permissions::from_mode(mode))?;
    }
    let time = Timespec { tv_sec: i64::try_from(item.modified).unwrap_or(0), tv_nsec: 0 };
    let times = Timestamps { last_access: time, last_modification: time };
    Ok(utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW)?)
}
