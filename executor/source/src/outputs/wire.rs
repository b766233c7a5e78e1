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
pub(super) use executor_util::json_lines::write;
use executor_util::json_lines::{self, ReadError};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::names::Numbered;

/// The longest message. It has room for the list of about a million files.
const MESSAGE_MAX: u64 = 512 << 20;
pub(super) const CHUNK: usize = 256 * 1024;

/// The first message of a sender.
#[derive(Serialize, Deserialize)]
pub(super) struct Listing {
    pub(super) items: Vec<Item>,
    /// The positions of the items that the workload is saving.
    pub(super) unsettled: BTreeMap<usize, Unsettled>,
    /// The time on the sender's machine.
    pub(super) now: SystemTime,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Item {
    /// Its path below the folder. It need not be UTF-8.
    pub(super) name: OsString,
    pub(super) kind: Kind,
    /// True for a file that only grows, so that every beginning of it is valid.
    #[serde(default)]
    pub(super) is_log: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Kind {
    File(Version),
    EmptyFolder,
    /// A link to this folder of the outputs.
    Link(OsString),
    /// A link to this folder of the node. The driver's machine only remembers it.
    OutsideLink(OsString),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Unsettled {
    /// It is open for writing, or is beside such a file.
    Open,
    /// It is part of a checkpoint that is not complete.
    Unfinished,
}

/// The request for one file.
#[derive(Serialize, Deserialize)]
pub(super) struct Wanted {
    /// Its position in the listing.
    pub(super) position: usize,
    /// The number of bytes that the receiver has, and their hash.
    pub(super) offset: u64,
    pub(super) hash: String,
}

/// Precedes the bytes of a file. It is `None` if the file is gone or is being written.
#[derive(Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) version: Version,
    /// The first byte that follows.
    pub(super) offset: u64,
}

/// The BLAKE3 hash of the whole file. `None` if the file has changed while it was read.
pub(super) type Trailer = Option<String>;

impl Item {
    pub(super) fn new(path: impl Into<OsString>, kind: Kind) -> Self {
        Self { name: path.into(), kind, is_log: false }
    }

    pub(super) fn path(&self) -> &Path {
        Path::new(&self.name)
    }

    pub(super) const fn version(&self) -> Option<Version> {
        if let Kind::File(version) = self.kind { Some(version) } else { None }
    }

    pub(super) fn size(&self) -> u64 {
        self.version().map_or(0, |version| version.size)
    }

    /// The folder of the checkpoint that it is a part of.
    pub(super) fn checkpoint(&self) -> Option<Numbered> {
        let path = self.path();
        Numbered::around(if self.kind == Kind::EmptyFolder { path } else { path.parent()? })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Version {
    pub(super) size: u64,
    pub(super) modified: SystemTime,
    pub(super) is_executable: bool,
}

impl Version {
    pub(super) fn of(file: &Metadata) -> Self {
        let modified =
            file.modified().unwrap_or(SystemTime::UNIX_EPOCH).max(SystemTime::UNIX_EPOCH);
        Self { size: file.len(), modified, is_executable: file.mode() & 0o100 != 0 }
    }
}

pub(super) fn read<T: DeserializeOwned>(from: &mut dyn BufRead) -> io::Result<T> {
    json_lines::read(from, MESSAGE_MAX).map_err(|error| match error {
        ReadError::TooLong { .. } => io::Error::other("there are too many files"),
        ReadError::CutOff => broken(),
        ReadError::Io(_) | ReadError::Malformed { .. } => error.into(),
    })
}

/// Copies exactly `length` bytes, and adds them to `hash`.
pub(super) fn copy(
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
pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
