//! The files of a volume as a stream, and its conversion to tar.

use std::{
    collections::BTreeMap,
    fmt,
    io::{self, Read, Write},
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use sha2::{Digest as _, Sha256};
use tar::{Builder, EntryType, Header};

use super::sparse::{self, Extents, Filled};

/// The size of a tar block.
pub const BLOCK: usize = 512;
/// The start of the PAX keyword of an extended attribute.
pub(super) const ATTRIBUTE: &[u8] = b"SCHILY.xattr.";
/// The size of the pieces in which content is compared.
const PAGE: usize = 4096;

/// Extended attributes by name. Linux also keeps ACLs and capabilities in them.
pub type Attributes = BTreeMap<Vec<u8>, Vec<u8>>;

/// False for an `SELinux` label, which the policy of each machine assigns.
pub fn is_copied(attribute: &[u8]) -> bool {
    attribute != b"security.selinux"
}

/// The type of an item. Sockets and devices hold no data, and are left out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    Directory,
    /// A regular file of this length.
    File(u64),
    /// A symbolic link. Its target is only text, and is never followed.
    Symlink(PathBuf),
    /// Another name for the earlier item with this path.
    HardLink(PathBuf),
    Fifo,
}

/// One entry of a volume.
#[derive(Clone, Debug)]
pub struct Item {
    /// Relative to the volume's root, whose own path is empty.
    pub path: PathBuf,
    pub kind: Kind,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    /// In seconds since 1970.
    pub modified: u64,
    /// The last change of its inode in seconds and nanoseconds, if the backend shows it. It is not archived.
    pub change_time: Option<(i64, i64)>,
    pub attributes: Attributes,
    /// Set for a file with holes. Its content is then only the bytes of these extents.
    pub extents: Option<Extents>,
}

/// Receives each item with its content.
pub type Sink<'a> = &'a mut dyn FnMut(&Item, &mut dyn Read) -> io::Result<()>;

/// Passes items to a sink. It can be called repeatedly.
pub type Source<'a> = &'a dyn Fn(Sink<'_>) -> io::Result<()>;

impl Item {
    /// An item of root's without permissions or attributes.
    pub fn new(path: PathBuf, kind: Kind) -> Self {
        let attributes = Attributes::new();
        Self {
            path,
            kind,
            mode: 0,
            uid: 0,
            gid: 0,
            modified: 0,
            change_time: None,
            attributes,
            extents: None,
        }
    }

    /// The same item, with paths relative to the directory `root`, which must contain it.
    pub fn below(&self, root: &Path) -> io::Result<Self> {
        let relative = |path: &Path| match path.strip_prefix(root) {
            Ok(rest) => Ok(rest.components().collect()),
            Err(_outside) => Err(invalid(path, "is outside the volume")),
        };
        let mut item = Self { path: relative(&self.path)?, ..self.clone() };
        if let Kind::HardLink(target) = &mut item.kind {
            *target = relative(target)?;
        }
        Ok(item)
    }

    /// True if the two differ at most in their content.
    pub(crate) fn has_metadata_of(&self, other: &Self) -> bool {
        self.metadata() == other.metadata()
    }

    /// The extents are left out, because the file system may allocate or free blocks by itself.
    pub(crate) fn metadata(&self) -> impl PartialEq + fmt::Debug {
        let Self { path, kind, mode, uid, gid, modified, change_time, attributes, extents: _ } =
            self;
        (path, kind, mode, uid, gid, modified, change_time, attributes)
    }

    /// The parts of a file whose bytes are its content.
    pub(crate) fn data_ranges(&self) -> Extents {
        let Kind::File(size) = self.kind else { return Extents::new() };
        self.extents.clone().unwrap_or_else(|| std::iter::once(0..size).collect())
    }

    /// The space that it takes on a usual file system.
    pub(crate) fn disk_bytes(&self) -> u64 {
        let content = match (&self.extents, &self.kind) {
            (Some(extents), _) => extents.iter().map(length).sum(),
            (None, Kind::File(size)) => *size,
            (None, Kind::Directory) => 1,
            (None, Kind::Symlink(_) | Kind::HardLink(_) | Kind::Fifo) => 0,
        };
        content.div_ceil(PAGE as u64).saturating_mul(PAGE as u64)
    }

    /// Its tar header, without names and checksum.
    pub fn header(&self) -> Header {
        let (entry_type, size) = match self.kind {
            Kind::Directory => (EntryType::Directory, 0),
            Kind::File(size) => (EntryType::Regular, size),
            Kind::Symlink(_) => (EntryType::Symlink, 0),
            Kind::HardLink(_) => (EntryType::Link, 0),
            Kind::Fifo => (EntryType::Fifo, 0),
        };
        let mut header = Header::new_gnu();
        header.set_entry_type(entry_type);
        header.set_size(size);
        header.set_mode(self.mode);
        header.set_uid(self.uid.into());
        header.set_gid(self.gid.into());
        header.set_mtime(self.modified);
        header
    }

    /// Appends the item to `tar`, in the directory `root`.
    pub fn append(
        &self,
        tar: &mut Builder<impl Write>,
        root: &Path,
        data: &mut dyn Read,
    ) -> io::Result<()> {
        let mut header = self.header();
        let size = header.size()?;
        let path: PathBuf = root.components().chain(self.path.components()).collect();
        let attribute = |(name, value): (&Vec<u8>, &Vec<u8>)| record(&keyword(name), value);
        let mut records: Vec<u8> = self.attributes.iter().flat_map(attribute).collect();
        if let Some(extents) = &self.extents {
            records.extend(record(b"GNU.sparse.major", b"1"));
            records.extend(record(b"GNU.sparse.minor", b"0"));
            records.extend(record(b"GNU.sparse.name", path.as_os_str().as_bytes()));
            records.extend(record(b"GNU.sparse.realsize", size.to_string().as_bytes()));
            append_records(tar, &records)?;
            let (map, stored) = (sparse::map(extents, size), extents.iter().map(length).sum());
            // GNU tar reads the records of a sparse file only before a POSIX header.
            header.as_mut_bytes()[257..265].copy_from_slice(b"ustar\x0000");
            header.set_size(map.len() as u64 + stored);
            let content = map.as_slice().chain(data.take(stored));
            return tar.append_data(&mut header, root.join("GNUSparseFile.0"), content);
        }
        append_records(tar, &records)?;
        let link = match &self.kind {
            Kind::Symlink(target) => Some(target.clone()),
            Kind::HardLink(target) => Some(root.join(target)),
            Kind::Directory | Kind::File(_) | Kind::Fifo => None,
        };
        match link {
            // `append_link` normalises the target, so it is used only for one that is too long.
            Some(link) if header.set_link_name_literal(link.as_os_str().as_bytes()).is_err() => {
                tar.append_link(&mut header, path, link)
            }
            Some(_) | None => tar.append_data(&mut header, path, data.take(size)),
        }
    }

    /// Like [`Self::append`], with zeros in place of holes, for a reader that does not know them.
    pub fn append_filled(
        &self,
        tar: &mut Builder<impl Write>,
        root: &Path,
        data: &mut dyn Read,
    ) -> io::Result<()> {
        let Some(extents) = &self.extents else { return self.append(tar, root, data) };
        let filled = Self { extents: None, ..self.clone() };
        filled.append(tar, root, &mut Filled { data, extents, offset: 0 })
    }
}

const fn length(extent: &std::ops::Range<u64>) -> u64 {
    extent.end - extent.start
}

/// The PAX keyword of an attribute. As in GNU tar, `%` and `=` are escaped.
fn keyword(name: &[u8]) -> Vec<u8> {
    let mut keyword = ATTRIBUTE.to_vec();
    for byte in name {
        match byte {
            b'%' => keyword.extend(b"%25"),
            b'=' => keyword.extend(b"%3D"),
            _ => keyword.push(*byte),
        }
    }
    keyword
}

/// A PAX record, `LENGTH KEY=VALUE\n`, whose length counts its own digits.
fn record(key: &[u8], value: &[u8]) -> Vec<u8> {
    let rest = key.len() + value.len() + 3;
    let digits = |number: usize| number.to_string().len();
    let length = rest + digits(rest + digits(rest));
    [format!("{length} ").as_bytes(), key, b"=", value, b"\n"].concat()
}

fn append_records(tar: &mut Builder<impl Write>, records: &[u8]) -> io::Result<()> {
    if records.is_empty() {
        return Ok(());
    }
    let mut header = Header::new_ustar();
    header.set_entry_type(EntryType::XHeader);
    header.set_size(records.len() as u64);
    tar.append_data(&mut header, "PaxHeader", records)
}

/// A digest of the names, types and content of `source`, whatever their order and their holes.
pub(crate) fn fingerprint(source: Source<'_>) -> io::Result<[u8; 32]> {
    let mut all = [0; 32];
    source(&mut |item, data| {
        let mut one = Sha256::new();
        one.update(item.path.as_os_str().as_bytes());
        one.update(format!("\0{:?}\0", item.kind));
        if let Kind::File(size) = item.kind {
            let whole = 0..size;
            hash_pages(
                &mut one,
                item.extents.as_deref().unwrap_or(std::slice::from_ref(&whole)),
                data,
            )?;
        }
        all.iter_mut().zip(one.finalize()).for_each(|(sum, byte)| *sum ^= byte);
        Ok(())
    })?;
    Ok(all)
}

/// Hashes the pages that are not all zeros, with their numbers, so that a hole takes no time.
fn hash_pages(
    hasher: &mut Sha256,
    extents: &[std::ops::Range<u64>],
    data: &mut dyn Read,
) -> io::Result<()> {
    let (mut page, mut number) = ([0; PAGE], 0);
    let mut flush = |page: &mut [u8; PAGE], number: u64| {
        if *page != [0; PAGE] {
            hasher.update(number.to_le_bytes());
            hasher.update(std::mem::replace(page, [0; PAGE]));
        }
    };
    for extent in extents {
        let mut offset = extent.start;
        while offset < extent.end {
            if offset / PAGE as u64 != number {
                flush(&mut page, std::mem::replace(&mut number, offset / PAGE as u64));
            }
            let from = usize::try_from(offset % PAGE as u64).unwrap_or(0);
            let count = usize::try_from(extent.end - offset).unwrap_or(PAGE).min(PAGE - from);
            data.read_exact(&mut page[from..from + count])?;
            offset += count as u64;
        }
    }
    flush(&mut page, number);
    Ok(())
}

/// The error for an entry that must not be restored.
pub(super) fn invalid(path: &Path, why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("`{}` {why}", path.display()))
}
