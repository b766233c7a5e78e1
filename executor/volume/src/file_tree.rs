//! Reads and writes a directory tree with its owners, modes, times, links, holes and extended
//! attributes, which include ACLs and capabilities.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs::{self, DirBuilder, File, Metadata, Permissions},
    io::{self, BufReader, BufWriter, ErrorKind, Read, Seek as _, Write as _},
    ops::Range,
    os::unix::fs::{
        DirBuilderExt as _, FileExt as _, FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _,
        PermissionsExt as _, lchown, symlink,
    },
    path::{Path, PathBuf},
};

use executor_os::{
    files::{release_cache, sync_file_system},
    sys::make_fifo,
};
use rustix::{
    fs::{
        AtFlags, CWD, SeekFrom, Timespec, Timestamps, XattrFlags, lgetxattr, llistxattr,
        lremovexattr, lsetxattr, seek, utimensat,
    },
    io::Errno,
};

use crate::{
    FileProperty,
    archive::{
        item::{Attributes, Item, Kind, Sink, Source, is_copied},
        sparse::{EXTENTS_MAX, Extents},
    },
    error::{cannot, if_found},
    losses::Losses,
};

/// Linux limits an attribute's value, and the names of a file's attributes, to this size.
const ATTRIBUTE_MAX: usize = 64 * 1024;
/// The most bytes of one read or write.
const BUFFER: usize = 128 * 1024;
/// The bytes after which the kernel is asked to begin writing, so that the last sync is short.
const WRITE_BEHIND: u64 = 16 << 20;

/// The first path of each file that has several, by device and inode.
type Linked = BTreeMap<(u64, u64), PathBuf>;

/// Like [`Sink`], but also receives a regular file itself, if this process has it open.
pub(crate) type FileSink<'a> =
    &'a mut dyn FnMut(&Item, Option<&File>, &mut dyn Read) -> io::Result<()>;

/// Passes the tree at `root` to `sink` in the order of its names. Follows no link below the root.
///
/// A writer may be running: a file that vanishes is left out, and one that shrinks is padded.
pub fn walk(root: &Path, sink: Sink<'_>, losses: &mut Losses) -> io::Result<()> {
    walk_files(root, &mut |item, _, data| sink(item, data), losses)
}

pub(crate) fn walk_files(root: &Path, sink: FileSink<'_>, losses: &mut Losses) -> io::Result<()> {
    let root = fs::canonicalize(root).map_err(cannot("read", root))?;
    let (mut todo, mut linked) = (vec![PathBuf::new()], Linked::new());
    let mut buffer = vec![0; ATTRIBUTE_MAX];
    while let Some(path) = todo.pop() {
        let full = root.join(&path);
        let opened = open(&full, path.clone(), &mut todo, &mut linked);
        let Some(opened) = if_found(opened).map_err(cannot("read", &full))? else { continue };
        let Some((mut item, file)) = opened else {
            losses.add(FileProperty::SpecialFiles, &path);
            continue;
        };
        if !matches!(item.kind, Kind::HardLink(_)) {
            item.attributes = attributes(&full, &mut buffer).unwrap_or_else(|_unreadable| {
                losses.add(FileProperty::ExtendedAttributes, &path);
                Attributes::new()
            });
        }
        if let (Kind::File(_), Some(file)) = (&item.kind, &file) {
            sink(&item, Some(file), &mut content(file, &item))?;
        } else {
            sink(&item, None, &mut io::empty())?;
        }
    }
    Ok(())
}

/// Reads the content of `item` from `file`.
pub(crate) fn content<'a>(file: &'a File, item: &Item) -> impl Read + use<'a> {
    let ranges = item.data_ranges();
    let capacity = buffer_for(ranges.last().map_or(0, |range| range.end));
    let mut rest = ranges.into_iter();
    BufReader::with_capacity(
        capacity,
        Content { file, extent: rest.next().unwrap_or_default(), rest },
    )
}

/// A buffer is zeroed before its first use, so a small file gets a small one.
fn buffer_for(size: u64) -> usize {
    usize::try_from(size).map_or(BUFFER, |size| size.min(BUFFER))
}

/// The bytes of the extents of a file.
struct Content<'a> {
    file: &'a File,
    extent: Range<u64>,
    rest: std::vec::IntoIter<Range<u64>>,
}

impl Read for Content<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.extent.is_empty() {
            self.extent = self.rest.next().unwrap_or_default();
        }
        let left = usize::try_from(self.extent.end - self.extent.start).unwrap_or(usize::MAX);
        let (buffer, _) = buffer.split_at_mut(left.min(buffer.len()));
        let mut count = self.file.read_at(buffer, self.extent.start)?;
        if count == 0 {
            buffer.fill(0);
            count = buffer.len();
        }
        self.extent.start += count as u64;
        Ok(count)
    }
}

fn attribute_names(path: &Path, buffer: &mut [u8]) -> io::Result<Vec<Vec<u8>>> {
    let length = match llistxattr(path, &mut *buffer) {
        Err(Errno::NOTSUP | Errno::NOENT) => 0,
        length => length?,
    };
    let names = buffer[..length].split(|byte| *byte == 0);
    Ok(names.filter(|name| !name.is_empty() && is_copied(name)).map(<[u8]>::to_vec).collect())
}

fn attributes(path: &Path, buffer: &mut [u8]) -> io::Result<Attributes> {
    let mut all = Attributes::new();
    for name in attribute_names(path, buffer)? {
        let length = match lgetxattr(path, name.as_slice(), &mut *buffer) {
            Err(Errno::NODATA | Errno::NOENT) => continue,
            length => length?,
        };
        all.insert(name, buffer[..length].to_vec());
    }
    Ok(all)
}

/// `None` if the file has no holes, or its file system does not report them.
fn extents(file: &File, facts: &Metadata) -> Option<Extents> {
    let (size, mut extents, mut end) = (facts.len(), Extents::new(), 0);
    // Space that is allocated and not yet written also counts as a hole, but must stay allocated.
    if facts.blocks().saturating_mul(512) >= size {
        return None;
    }
    while end < size {
        let start = match seek(file, SeekFrom::Data(end)) {
            Ok(start) if start < size => start,
            Ok(_) | Err(Errno::NXIO) => break,
            Err(_) => return None,
        };
        let is_last = extents.len() + 1 == EXTENTS_MAX;
        let hole = if is_last { size } else { seek(file, SeekFrom::Hole(start)).ok()? };
        end = hole.clamp(start + 1, size);
        extents.push(start..end);
    }
    (extents.first() != Some(&(0..size))).then_some(extents)
}

/// Describes one entry, and adds those of a directory to `todo`. `None` for a socket or a device.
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
    let regular = file.as_ref().filter(|_| matches!(kind, Kind::File(_)));
    let (uid, gid, extents) =
        (facts.uid(), facts.gid(), regular.and_then(|it| extents(it, &facts)));
    let change_time = Some((facts.ctime(), facts.ctime_nsec()));
    Ok(Some((
        Item { mode, uid, gid, modified, change_time, extents, ..Item::new(path, kind) },
        file,
    )))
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

/// The directory in which new content for `dir` is prepared.
pub fn staging(dir: &Path) -> PathBuf {
    dir.with_file_name(format!(".{}.restoring", dir.file_name().unwrap_or_default().display()))
}

pub fn is_mount_point(dir: &Path) -> io::Result<bool> {
    Ok(fs::metadata(dir.join(".."))?.dev() != fs::metadata(dir)?.dev())
}

/// Deletes the entries of `dir`, and writes `content` into it.
pub fn overwrite(dir: &Path, content: Source<'_>) -> io::Result<()> {
    let dir = fs::canonicalize(dir)?;
    for entry in fs::read_dir(&dir).map_err(cannot("list", &dir))? {
        let (path, is_dir) = entry.and_then(|it| Ok((it.path(), it.file_type()?.is_dir())))?;
        let removed = if is_dir { remove_tree(&path) } else { fs::remove_file(&path) };
        removed.map_err(cannot("delete", &path))?;
    }
    unpack(&dir, content)
}

/// Deletes a directory with its content, if it exists.
pub fn remove_tree(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        // Some programs, such as Go for its module cache, make their directories read-only.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            make_writable(path).and_then(|()| fs::remove_dir_all(path))
        }
        result => result,
    }
}

fn make_writable(path: &Path) -> io::Result<()> {
    if !path.symlink_metadata()?.is_dir() {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(0o700))?;
    fs::read_dir(path)?.try_for_each(|entry| make_writable(&entry?.path()))
}

/// Writes `content`, whose paths have been checked, into the empty directory `root`, and syncs it.
pub(crate) fn unpack(root: &Path, content: Source<'_>) -> io::Result<()> {
    let mut directories = Vec::new();
    let handle = File::open(root).map_err(cannot("open", root))?;
    // Otherwise the new files would inherit its default ACL. Some attributes cannot be removed.
    for name in attribute_names(root, &mut vec![0; ATTRIBUTE_MAX]).map_err(cannot("read", root))? {
        lremovexattr(root, name.as_slice()).unwrap_or(());
    }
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
    sync_file_system(&handle)
}

fn create(root: &Path, item: &Item, data: &mut dyn Read) -> io::Result<()> {
    let path = root.join(&item.path);
    match &item.kind {
        Kind::Directory if item.path.as_os_str().is_empty() => return Ok(()),
        Kind::Directory => return DirBuilder::new().mode(0o700).create(path),
        Kind::HardLink(target) => return fs::hard_link(root.join(target), path),
        Kind::File(size) => {
            let mut file = File::options().write(true).create_new(true).mode(0o600).open(&path)?;
            if let Some(extents) = &item.extents {
                file.set_len(*size)?;
                for extent in extents {
                    file.seek(io::SeekFrom::Start(extent.start))?;
                    io::copy(&mut data.take(extent.end - extent.start), &mut file)?;
                }
            } else {
                write_content(data, &file, *size)?;
            }
        }
        Kind::Symlink(target) => symlink(target, &path)?,
        Kind::Fifo => make_fifo(&path)?,
    }
    set_attributes(&path, item)
}

fn write_content(data: &mut dyn Read, file: &File, size: u64) -> io::Result<()> {
    let mut buffered = BufWriter::with_capacity(buffer_for(size), file);
    let mut offset = 0;
    while io::copy(&mut data.take(WRITE_BEHIND), &mut buffered)? == WRITE_BEHIND {
        buffered.flush()?;
        release_cache(file, offset);
        offset += WRITE_BEHIND;
    }
    buffered.flush()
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
    // A change of owner clears capabilities, and an ACL may take away the write permission that the
    // `user.` attributes need. The restore finds and lists those that could not be set.
    for (name, value) in item.attributes.iter().rev() {
        lsetxattr(path, name.as_slice(), value, XattrFlags::empty()).unwrap_or(());
    }
    if !matches!(item.kind, Kind::Symlink(_)) {
        fs::set_permissions(path, Permissions::from_mode(mode))?;
    }
    let time = Timespec { tv_sec: i64::try_from(item.modified).unwrap_or(0), tv_nsec: 0 };
    let times = Timestamps { last_access: time, last_modification: time };
    Ok(utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW)?)
}
