//! The messages of a transfer. Each is a line of JSON, and the bytes of a file follow its header.

use std::{
    ffi::OsString,
    fs::Metadata,
    io::{self, BufRead, Read, Write},
    os::unix::fs::MetadataExt as _,
    time::SystemTime,
};

use blake3::Hasher;
pub(super) use executor_plugin::json_lines::write;
use executor_plugin::json_lines::{self, ReadError};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The longest message. It has room for the list of about a million files.
const MESSAGE_MAX: u64 = 512 << 20;
pub(super) const CHUNK: usize = 256 * 1024;

/// A file, by its path below the folder.
pub(super) type Entry = (OsString, Version);
/// The position of a file in the list, and the number of its bytes that the receiver has.
pub(super) type Wanted = (usize, u64);
/// The version that follows and its first byte. `None` if the file is gone or is being written.
pub(super) type Header = Option<(Version, u64)>;
/// The BLAKE3 hash of the whole file. `None` if the file has changed while it was read.
pub(super) type Trailer = Option<String>;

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
pub(super) fn at(path: &std::path::Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
