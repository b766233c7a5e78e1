//! The files of a volume as a stream, and its conversion to tar.

use std::{
    io::{self, Read, Write},
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
};

use sha2::Digest as _;
use tar::{Builder, EntryType, Header};

use super::digest::Digesting;

/// The size of a tar block.
pub const BLOCK: usize = 512;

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
}

/// Receives each item with its content.
pub type Sink<'a> = &'a mut dyn FnMut(&Item, &mut dyn Read) -> io::Result<()>;

/// Passes items to a sink. It can be called repeatedly.
pub type Source<'a> = &'a dyn Fn(Sink<'_>) -> io::Result<()>;

impl Item {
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
        let link = match &self.kind {
            Kind::Symlink(target) => Some(target.clone()),
            Kind::HardLink(target) => Some(root.join(target)),
            Kind::Directory | Kind::File(_) | Kind::Fifo => None,
        };
        let path: PathBuf = root.components().chain(self.path.components()).collect();
        match link {
            // `append_link` normalises the target, so it is used only for one that is too long.
            Some(link) if header.set_link_name_literal(link.as_os_str().as_bytes()).is_err() => {
                tar.append_link(&mut header, path, link)
            }
            Some(_) | None => tar.append_data(&mut header, path, data.take(size)),
        }
    }
}

/// A digest of the names, types and content of `source`, whatever their order.
pub(in crate::volume) fn fingerprint(source: Source<'_>) -> io::Result<[u8; 32]> {
    let (mut all, never) = ([0; 32], AtomicBool::new(false));
    source(&mut |item, data| {
        let mut one = Digesting::new(io::sink(), &never);
        one.write_all(item.path.as_os_str().as_bytes())?;
        write!(one, "\0{:?}\0", item.kind)?;
        io::copy(data, &mut one)?;
        all.iter_mut().zip(one.hasher.finalize()).for_each(|(sum, byte)| *sum ^= byte);
        Ok(())
    })?;
    Ok(all)
}

/// The error for an entry that must not be restored.
pub(super) fn invalid(path: &Path, why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("`{}` {why}", path.display()))
}
