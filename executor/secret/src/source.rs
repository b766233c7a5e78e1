//! Reads one secret from an environment variable or a file, and rejects anything suspicious.

use std::{
    fs::File,
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

use reconciler_model::desired::SecretRef;
use rustix::{
    fs::{Mode, OFlags},
    io::Errno,
};

use crate::variables::EnvReference;

/// Maximum size of a secret. It becomes an environment variable, which Linux limits to 128 KiB.
const BYTES_MAX: u64 = 64 * 1024;

/// Forbidden mode bits: any access by others, and write access by the group.
const TOO_OPEN: u32 = 0o027;

/// A secret value. It implements neither `Debug`, `Display` nor `Serialize`, so it cannot leak by
/// accident.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a generated value.
    #[doc(hidden)]
    pub const fn new(value: String) -> Self {
        Self(value)
    }

    /// The plain value. Use it only to pass the secret to a node.
    #[doc(hidden)]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

/// Why a secret could not be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum SourceError {
    #[error("the variable is not set")]
    NotSet,
    #[error("there is no such file")]
    NoFile,
    #[error("it is a symbolic link, which is not followed")]
    Link,
    #[error("it is not a regular file")]
    NotRegular,
    #[error("the file's permissions are too open; run chmod 600 on it")]
    TooOpen,
    #[error("it is longer than 64 KiB")]
    TooLarge,
    #[error("it is empty")]
    Empty,
    #[error("it contains a NUL byte")]
    Nul,
    #[error("it is not valid UTF-8")]
    NotText,
    #[error("{0}")]
    EnvFile(String),
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// Reads a variable or a file. Relative paths are resolved against `base_dir`.
pub(super) fn read(reference: &SecretRef, base_dir: &Path) -> Result<Secret, SourceError> {
    let text = match reference {
        SecretRef::Env(name) => variable(name, base_dir)?,
        SecretRef::File(path) => content(&base_dir.join(path))?,
    };
    checked(text)
}

/// The value in the output of a command.
pub(super) fn of_output(output: &str) -> Result<Secret, SourceError> {
    checked(without_line_ending(output))
}

/// The value of a variable, if it can be a secret.
pub(super) fn of_variable(value: Option<String>) -> Result<String, SourceError> {
    Ok(checked(value.ok_or(SourceError::NotSet)?)?.expose().to_owned())
}

fn checked(text: String) -> Result<Secret, SourceError> {
    if text.len() as u64 > BYTES_MAX {
        return Err(SourceError::TooLarge);
    }
    if text.is_empty() {
        return Err(SourceError::Empty);
    }
    if text.contains('\0') {
        return Err(SourceError::Nul);
    }
    Ok(Secret(text))
}

fn variable(name: &str, base_dir: &Path) -> Result<String, SourceError> {
    if let Some(reference) = EnvReference::parse(name) {
        return reference.read(base_dir).map_err(SourceError::EnvFile)?.ok_or(SourceError::NotSet);
    }
    let value = std::env::var_os(name).ok_or(SourceError::NotSet)?;
    value.into_string().map_err(|_bytes| SourceError::NotText)
}

/// Reads a file, without the one trailing newline that editors and `echo` add.
fn content(path: &Path) -> Result<String, SourceError> {
    Ok(without_line_ending(&whole_content(path)?))
}

fn without_line_ending(text: &str) -> String {
    text.strip_suffix("\r\n").or_else(|| text.strip_suffix('\n')).unwrap_or(text).to_owned()
}

pub(super) fn whole_content(path: &Path) -> Result<String, SourceError> {
    // Without `NONBLOCK`, opening a FIFO that has no writer would block forever.
    let flags =
        OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NOCTTY | OFlags::NONBLOCK;
    let file = match rustix::fs::open(path, flags, Mode::empty()) {
        Ok(fd) => File::from(fd),
        Err(Errno::LOOP) => return Err(SourceError::Link),
        Err(Errno::NOENT | Errno::NOTDIR) => return Err(SourceError::NoFile),
        Err(errno) => return Err(SourceError::Io(errno.into())),
    };
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Err(SourceError::NotRegular);
    }
    if metadata.mode() & TOO_OPEN != 0 {
        return Err(SourceError::TooOpen);
    }
    let mut bytes = Vec::new();
    // Two extra bytes for the line ending, and one to detect an oversized file.
    file.take(BYTES_MAX + 3).read_to_end(&mut bytes)?;
    String::from_utf8(bytes).map_err(|_bytes| SourceError::NotText)
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt as _};

    use super::*;

    fn file(bytes: &[u8], mode: u32) -> Result<String, String> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key");
        fs::write(&path, bytes).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        read_at("file:key", dir.path())
    }

    fn read_at(reference: &str, base: &Path) -> Result<String, String> {
        let read = read(&reference.parse().unwrap(), base);
        read.map(|secret| secret.expose().to_owned()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_file_is_read_or_rejected_with_a_reason() {
        let most = vec![b'a'; 64 * 1024];
        let more = vec![b'a'; 64 * 1024 + 1];
        let rows: [(&[u8], u32, Result<&str, &str>); 11] = [
            (b"s3cret", 0o600, Ok("s3cret")),
            (b"s3cret\n", 0o400, Ok("s3cret")),
            (b"s3cret\r\n", 0o640, Ok("s3cret")),
            (b"two\nlines\n\n", 0o600, Ok("two\nlines\n")),
            (b"", 0o600, Err("empty")),
            (b"\n", 0o600, Err("empty")),
            (b"a\0b", 0o600, Err("NUL byte")),
            (b"\xff\xfe", 0o600, Err("UTF-8")),
            (b"s3cret", 0o604, Err("chmod 600")),
            (b"s3cret", 0o620, Err("chmod 600")),
            (&more, 0o600, Err("64 KiB")),
        ];
        for (bytes, mode, want) in rows {
            let found = file(bytes, mode);
            match want {
                Ok(text) => assert_eq!(found.as_deref(), Ok(text), "{mode:o}"),
                Err(part) => assert!(found.as_ref().is_err_and(|why| why.contains(part)), "{part}"),
            }
        }
        assert_eq!(file(&most, 0o600).map(|text| text.len()), Ok(64 * 1024));
    }

    /// Only regular files are read, and reading never blocks.
    #[test]
    fn links_pipes_and_directories_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name: &str| dir.path().join(name);
        fs::write(at("real"), "s3cret").unwrap();
        fs::set_permissions(at("real"), fs::Permissions::from_mode(0o600)).unwrap();
        std::os::unix::fs::symlink(at("real"), at("link")).unwrap();
        executor_os::sys::make_fifo(&at("pipe")).unwrap();
        let refused = |name: &str, part: &str| {
            let found = read_at(&format!("file:{name}"), dir.path());
            assert!(found.as_ref().is_err_and(|why| why.contains(part)), "{name}: {part}");
        };
        assert_eq!(read_at("file:real", dir.path()).as_deref(), Ok("s3cret"));
        refused("link", "symbolic link");
        refused("pipe", "regular file");
        refused(".", "regular file");
        refused("none", "no such file");
        refused("real/below", "no such file");
    }

    #[test]
    fn a_variable_that_is_not_set_is_refused() {
        let base = Path::new("/");
        assert!(read_at("env:PATH", base).is_ok());
        let found = read_at("env:LEVELHEAD_TEST_NEVER_SET", base);
        assert_eq!(found, Err("the variable is not set".to_owned()));
    }
}
