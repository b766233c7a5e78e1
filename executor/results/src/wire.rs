//! The messages of a transfer. Each is a line of JSON, and the bytes of a file follow its header.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs::Metadata,
    io::{self, BufRead, Read, Write},
    os::unix::fs::MetadataExt as _,
    path::Path,
    time::SystemTime,
};

use blake3::Hasher;
pub(crate) use executor_util::json_lines::write;
use executor_util::json_lines::{self, ReadError};
use reconciler_model::tree::CollectTree as _;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::names::Numbered;

/// The longest message. It has room for the list of about a million files.
const MESSAGE_MAX: u64 = 512 << 20;
pub(crate) const CHUNK: usize = 256 * 1024;

/// The first message of a sender.
#[derive(Serialize, Deserialize)]
pub(crate) struct Listing {
    pub(crate) items: Vec<Item>,
    /// The positions of the items that the workload is saving.
    pub(crate) unsettled: BTreeMap<usize, Unsettled>,
    /// The time on the sender's machine.
    pub(crate) now: SystemTime,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Item {
    /// Its path below the folder. It need not be UTF-8.
    pub(crate) name: OsString,
    pub(crate) kind: Kind,
    /// True for a file that is open for appending, or was seen to grow. Every beginning of it is valid.
    #[serde(default)]
    pub(crate) is_log: bool,
    /// True if the workload had it open. In a whole state, that is a file such as a database.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_open: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    File(Version),
    EmptyFolder,
    /// A link to this folder of the outputs.
    Link(OsString),
    /// A link to this folder of the node. The driver's machine only remembers it.
    OutsideLink(OsString),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Unsettled {
    /// It is open for writing.
    Open,
    /// It is open, and has changed a moment ago.
    Busy,
    /// It is closed, but has changed a moment ago.
    Unfinished,
}

/// The request for one file.
#[derive(Serialize, Deserialize)]
pub(crate) struct Wanted {
    /// Its position in the listing.
    pub(crate) position: usize,
    /// The number of bytes that the receiver has, and their hash.
    pub(crate) offset: u64,
    pub(crate) hash: String,
}

/// Precedes the bytes of a file. It is `None` if the file is gone or was overwritten since the listing.
#[derive(Serialize, Deserialize)]
pub(crate) struct Header {
    pub(crate) version: Version,
    /// The first byte that follows.
    pub(crate) offset: u64,
}

/// The BLAKE3 hash of the whole file. `None` if the file has changed while it was read.
pub(crate) type Trailer = Option<String>;

impl Item {
    pub(crate) fn new(path: impl Into<OsString>, kind: Kind) -> Self {
        Self { name: path.into(), kind, is_log: false, is_open: false }
    }

    pub(crate) fn path(&self) -> &Path {
        Path::new(&self.name)
    }

    pub(crate) const fn version(&self) -> Option<Version> {
        if let Kind::File(version) = self.kind { Some(version) } else { None }
    }

    pub(crate) fn size(&self) -> u64 {
        self.version().map_or(0, |version| version.size)
    }

    /// True for a file that a save may have written.
    pub(crate) const fn is_data(&self) -> bool {
        self.version().is_some() && !self.is_log
    }

    pub(crate) fn modified(&self) -> Option<SystemTime> {
        self.version().map(|version| version.modified)
    }

    /// The folder of the checkpoint that it is a part of.
    pub(crate) fn checkpoint(&self) -> Option<Numbered> {
        let path = self.path();
        Numbered::around(if self.kind == Kind::EmptyFolder { path } else { path.parent()? })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Version {
    pub(crate) size: u64,
    pub(crate) modified: SystemTime,
    pub(crate) is_executable: bool,
}

impl Version {
    pub(crate) fn of(file: &Metadata) -> Self {
        let modified =
            file.modified().unwrap_or(SystemTime::UNIX_EPOCH).max(SystemTime::UNIX_EPOCH);
        Self { size: file.len(), modified, is_executable: file.mode() & 0o100 != 0 }
    }
}

pub(crate) fn read<T: DeserializeOwned>(from: &mut dyn BufRead) -> io::Result<T> {
    json_lines::read(from, MESSAGE_MAX).map_err(|error| match error {
        ReadError::TooLong { .. } => io::Error::other("there are too many files"),
        ReadError::CutOff => broken(),
        ReadError::Io(_) | ReadError::Malformed { .. } => error.into(),
    })
}

/// Copies exactly `length` bytes, and adds them to `hash`.
pub(crate) fn copy(
    from: &mut dyn BufRead,
    to: &mut dyn Write,
    length: u64,
    hash: &mut Hasher,
) -> io::Result<()> {
    let mut from = from.take(length);
    while let chunk @ [_, ..] = from.fill_buf()? {
        hash.update(chunk);
        to.write_all(chunk)?;
        let length = chunk.len();
        from.consume(length);
    }
    if from.limit() == 0 { Ok(()) } else { Err(broken()) }
}

fn broken() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the transfer broke off")
}

/// Adds the path to an error.
pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

pub(crate) type ByPath<'a> = BTreeMap<&'a Path, &'a Item>;

pub(crate) fn by_path(items: &[Item]) -> ByPath<'_> {
    items.iter().map(|item| (item.path(), item)).collect_tree()
}

/// True if `items` has `item` in this version.
pub(crate) fn has(items: &ByPath<'_>, item: &Item) -> bool {
    items.get(item.path()).is_some_and(|known| known.kind == item.kind)
}

/// A node can claim any size.
pub(crate) fn bytes<'a>(items: impl IntoIterator<Item = &'a Item>) -> u64 {
    items.into_iter().map(Item::size).fold(0, u64::saturating_add)
}
