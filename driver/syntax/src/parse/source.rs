//! Reads the config file from disk.
//!
//! It must be a regular file or a link to one, be UTF-8, fit the size limit, and not change while
//! it is read.

use std::{
    fs::File,
    io::{self, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use rustix::fs::{Mode, OFlags};
use sha2::{Digest, Sha256};

/// The maximum size of a config file. Thousands of groups fit, so a larger file is probably the
/// wrong one.
pub const FILE_BYTES_MAX: u64 = 1 << 20;

/// The text of a config file, with its path and digest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The path that it was read from.
    pub path: PathBuf,
    /// The content.
    pub text: String,
    /// The SHA-256 of the content, in hexadecimal.
    pub digest: String,
}

impl Source {
    /// Wraps text that is already in memory, as if it had been read from `path`.
    pub fn new(path: impl Into<PathBuf>, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { path: path.into(), digest: hex::encode(Sha256::digest(&text)), text }
    }
}

/// An error from reading a config file.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The file cannot be opened or read.
    #[error("cannot read {path}")]
    Io {
        /// The path of the file.
        path: PathBuf,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// The path's symbolic links form a loop.
    #[error("{path} has too many levels of symbolic links")]
    Link {
        /// The path of the file.
        path: PathBuf,
    },
    /// The path is a directory, pipe, socket or device.
    #[error("{path} is not a regular file")]
    NotRegular {
        /// The path of the file.
        path: PathBuf,
    },
    /// The file is larger than [`FILE_BYTES_MAX`].
    #[error("{path} is larger than {FILE_BYTES_MAX} bytes")]
    TooLarge {
        /// The path of the file.
        path: PathBuf,
    },
    /// The file is not valid UTF-8.
    #[error("{path}:{line}:{column}: byte {offset} is not valid UTF-8")]
    NotUtf8 {
        /// The path of the file.
        path: PathBuf,
        /// The 1-based line of the first invalid byte.
        line: usize,
        /// The 1-based column of the first invalid byte, in characters.
        column: usize,
        /// The offset of the first invalid byte.
        offset: usize,
    },
    /// The file was modified or replaced while it was being read.
    #[error("{path} changed while it was being read")]
    Changed {
        /// The path of the file.
        path: PathBuf,
    },
}

impl ReadError {
    /// Returns a suggested fix.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Io { source, .. } if source.kind() == io::ErrorKind::NotFound => {
                "create a config file with `levelhead init`"
            }
            Self::Io { .. } => "check the path and its permissions",
            Self::Link { .. } => "make the link point to a regular file",
            Self::NotRegular { .. } => "give the path of a config file",
            Self::TooLarge { .. } => "check that this is the right config file",
            Self::NotUtf8 { .. } => "save the file as UTF-8",
            Self::Changed { .. } => "try again after the file has been saved",
        }
    }
}

/// The metadata that changes when a file is modified or replaced.
#[derive(PartialEq, Eq)]
struct FileVersion {
    device: u64,
    inode: u64,
    size: u64,
    modified: (i64, i64),
    changed: (i64, i64),
}

impl FileVersion {
    fn of(meta: &std::fs::Metadata) -> Self {
        Self {
            device: meta.dev(),
            inode: meta.ino(),
            size: meta.size(),
            modified: (meta.mtime(), meta.mtime_nsec()),
            changed: (meta.ctime(), meta.ctime_nsec()),
        }
    }
}

/// Reads a config file without parsing it.
///
/// # Errors
///
/// Fails if the file cannot be opened, is not a regular file, is larger than [`FILE_BYTES_MAX`], is
/// not UTF-8, or changes while it is read.
pub fn read(path: &Path) -> Result<Source, ReadError> {
    let io = |source| ReadError::Io { path: path.to_owned(), source };
    let mut file = open(path)?;
    let meta = file.metadata().map_err(io)?;
    if !meta.is_file() {
        return Err(ReadError::NotRegular { path: path.to_owned() });
    }
    let before = FileVersion::of(&meta);
    let mut bytes = Vec::new();
    file.by_ref().take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(io)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(ReadError::TooLarge { path: path.to_owned() });
    }
    // Check both the open file and the path, which may now point to another file.
    let now = FileVersion::of(&file.metadata().map_err(io)?);
    let named = std::fs::metadata(path).map(|meta| FileVersion::of(&meta));
    if now != before || named.ok().is_none_or(|named| named != before) {
        return Err(ReadError::Changed { path: path.to_owned() });
    }
    let text = String::from_utf8(bytes).map_err(|error| not_utf8(path, &error))?;
    Ok(Source::new(path, text))
}

fn open(path: &Path) -> Result<File, ReadError> {
    // Without `NONBLOCK`, opening a pipe that has no writer would block forever.
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOCTTY | OFlags::NONBLOCK;
    match rustix::fs::open(path, flags, Mode::empty()) {
        Ok(fd) => Ok(File::from(fd)),
        Err(rustix::io::Errno::LOOP) => Err(ReadError::Link { path: path.to_owned() }),
        Err(errno) => Err(ReadError::Io { path: path.to_owned(), source: errno.into() }),
    }
}

fn not_utf8(path: &Path, error: &std::string::FromUtf8Error) -> ReadError {
    let offset = error.utf8_error().valid_up_to();
    let good = error.as_bytes().get(..offset).unwrap_or_default();
    let good = String::from_utf8_lossy(good);
    let line_start = good.rfind('\n').map_or(0, |at| at + 1);
    ReadError::NotUtf8 {
        path: path.to_owned(),
        line: good.matches('\n').count() + 1,
        column: good.get(line_start..).unwrap_or_default().chars().count() + 1,
        offset,
    }
}

/// The offsets at which the lines of a text start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lines {
    starts: Vec<usize>,
}

impl Lines {
    pub fn of(text: &str) -> Self {
        let starts = text.match_indices('\n').map(|(at, _)| at + 1);
        Self { starts: std::iter::once(0).chain(starts).collect() }
    }

    /// Returns the 0-based number of the line that contains `offset`.
    pub(crate) fn number(&self, offset: usize) -> usize {
        self.starts.partition_point(|start| *start <= offset).saturating_sub(1)
    }

    /// Returns the offset of the start of the line that contains `offset`.
    pub(crate) fn start(&self, offset: usize) -> usize {
        self.starts.get(self.number(offset)).copied().unwrap_or_default()
    }
}
