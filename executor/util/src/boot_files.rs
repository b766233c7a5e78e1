//! The digests of the files that `boot.files` names. They are part of released revisions, so their
//! method cannot change.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, Read},
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::Path,
};

use reconciler_model::desired::NodeSpec;
use sha2::{Digest as _, Sha256};
use tar::EntryType;

/// The most that the source or the files of one group may hold.
pub const BYTES_MAX: u64 = 2 << 30;
/// Each entry counts as this many bytes more, which limits their number.
const ENTRY_BYTES: u64 = 1_024;
/// Directories that change without a change to the application.
pub const SKIPPED: [&str; 2] = [".git", "__pycache__"];

/// Hashes a tree.
struct Walk<'a> {
    base: &'a Path,
    hasher: Sha256,
    bytes: u64,
}

impl Walk<'_> {
    /// Only a link that is itself listed is followed.
    fn add_tree(&mut self, path: &Path, is_listed: bool) -> io::Result<()> {
        let full = self.base.join(path);
        let at = |error: io::Error| {
            io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
        };
        let metadata = if is_listed { full.metadata() } else { full.symlink_metadata() };
        let metadata = metadata.map_err(at)?;
        let entry = (path, metadata.mode() & 0o777);
        if metadata.is_symlink() {
            let target = fs::read_link(&full).map_err(at)?;
            let target = target.as_os_str().as_bytes();
            return self.add(entry, EntryType::Symlink, target.len() as u64, target).map_err(at);
        }
        if metadata.is_file() {
            let file = File::open(&full).map_err(at)?;
            return self.add(entry, EntryType::Regular, metadata.len(), file).map_err(at);
        }
        if !metadata.is_dir() {
            return Err(at(io::Error::other("it is not a file, a directory or a link")));
        }
        self.add(entry, EntryType::Directory, 0, io::empty())?;
        let entries = fs::read_dir(&full).map_err(at)?;
        let mut names = entries.map(|it| Ok(it?.file_name())).collect::<io::Result<Vec<_>>>()?;
        names.retain(|name| !SKIPPED.iter().any(|skipped| name == skipped));
        names.sort();
        names.iter().try_for_each(|name| self.add_tree(&path.join(name), false))
    }

    fn add(
        &mut self,
        (path, mode): (&Path, u32),
        kind: EntryType,
        size: u64,
        content: impl Read,
    ) -> io::Result<()> {
        self.bytes = self.bytes.saturating_add(size).saturating_add(ENTRY_BYTES);
        if self.bytes > BYTES_MAX {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.hasher.update(path.as_os_str().as_bytes());
        self.hasher.update(format!("\0{} {mode} {size}\0", kind.as_byte()));
        let mut content = BufReader::with_capacity(1 << 16, content.take(size));
        while let chunk @ [_, ..] = content.fill_buf()? {
            let length = chunk.len();
            self.hasher.update(chunk);
            content.consume(length);
        }
        Ok(())
    }
}

fn short(hasher: Sha256) -> String {
    hex::encode(hasher.finalize()).chars().take(16).collect()
}

/// The digest of the names, modes and content of the file or directory `path` below `base`, and its
/// size as [`BYTES_MAX`] counts it.
///
/// # Errors
/// Fails if something cannot be read, or with the kind `FileTooLarge`.
pub fn digest(base: &Path, path: &str) -> io::Result<(String, u64)> {
    let mut walk = Walk { base, hasher: Sha256::new(), bytes: 0 };
    walk.add_tree(Path::new(path), true)?;
    Ok((short(walk.hasher), walk.bytes))
}

/// Identifies the files of `spec` as a whole. `None` if it has none.
pub fn bundle_id(spec: &NodeSpec) -> Option<String> {
    let all: Vec<_> = spec.files().map(|(path, digest)| [path, digest].join("\0")).collect();
    (!all.is_empty()).then(|| short(Sha256::new_with_prefix(all.join("\0"))))
}
