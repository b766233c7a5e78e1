//! Reads the files that `boot.files` names: their digests for the revision, and their archive for
//! a host.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::Path,
    sync::Mutex,
    time::SystemTime,
};

use reconciler_core::desired::NodeSpec;
use sha2::{Digest as _, Sha256};
use tar::{Builder, EntryType, Header};

use crate::atomic_file;

/// The most that the files of one group may hold. They are read by every command, and are held in
/// memory for an upload.
pub const BYTES_MAX: u64 = 64 << 20;
/// Each entry counts as this many bytes more, which limits their number.
const ENTRY_BYTES: u64 = 1_024;
/// Directories that change without a change to the application.
const SKIPPED: [&str; 2] = [".git", "__pycache__"];
/// The number of archives that a provider keeps, for rollbacks and new hosts.
const CACHED_MAX: usize = 32;

/// Hashes a tree, and optionally archives it.
struct Walk<'a> {
    base: &'a Path,
    hasher: Sha256,
    bytes: u64,
    tar: Option<&'a mut Builder<Vec<u8>>>,
}

impl<'a> Walk<'a> {
    fn run(
        base: &'a Path,
        path: &str,
        tar: Option<&'a mut Builder<Vec<u8>>>,
    ) -> io::Result<(String, u64)> {
        let mut walk = Self { base, hasher: Sha256::new(), bytes: 0, tar };
        walk.visit(Path::new(path), true)?;
        Ok((short(walk.hasher), walk.bytes))
    }

    /// Only a link that is itself listed is followed.
    fn visit(&mut self, path: &Path, is_listed: bool) -> io::Result<()> {
        let full = self.base.join(path);
        let at = |error: io::Error| {
            io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
        };
        let metadata = if is_listed { full.metadata() } else { full.symlink_metadata() };
        let metadata = metadata.map_err(at)?;
        let mut content = Vec::new();
        let kind = if metadata.is_dir() {
            EntryType::Directory
        } else if metadata.is_symlink() {
            content.extend(fs::read_link(&full).map_err(at)?.as_os_str().as_bytes());
            EntryType::Symlink
        } else if metadata.is_file() {
            let file = File::open(&full).map_err(at)?;
            file.take(BYTES_MAX.saturating_sub(self.bytes))
                .read_to_end(&mut content)
                .map_err(at)?;
            EntryType::Regular
        } else {
            return Err(at(io::Error::other("it is not a file, a directory or a link")));
        };
        self.add(path, kind, metadata.mode() & 0o777, &content)?;
        if metadata.is_dir() {
            let entries = fs::read_dir(&full).map_err(at)?;
            let mut names =
                entries.map(|it| Ok(it?.file_name())).collect::<io::Result<Vec<_>>>()?;
            names.retain(|name| !SKIPPED.iter().any(|skipped| name == skipped));
            names.sort();
            names.iter().try_for_each(|name| self.visit(&path.join(name), false))?;
        }
        Ok(())
    }

    fn add(&mut self, path: &Path, kind: EntryType, mode: u32, data: &[u8]) -> io::Result<()> {
        self.bytes += data.len() as u64 + ENTRY_BYTES;
        if self.bytes > BYTES_MAX {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.hasher.update(path.as_os_str().as_bytes());
        self.hasher.update(format!("\0{} {mode} {}\0", kind.as_byte(), data.len()));
        self.hasher.update(data);
        let Some(tar) = &mut self.tar else { return Ok(()) };
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_mtime(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
        if kind == EntryType::Symlink {
            header.set_size(0);
            return tar.append_link(&mut header, path, std::ffi::OsStr::from_bytes(data));
        }
        header.set_size(data.len() as u64);
        tar.append_data(&mut header, path, data)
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
    Walk::run(base, path, None)
}

/// Identifies the files of `spec` as a whole. `None` if it has none.
pub fn bundle_id(spec: &NodeSpec) -> Option<String> {
    let all: Vec<_> = spec.files().map(|(path, digest)| [path, digest].join("\0")).collect();
    (!all.is_empty()).then(|| short(Sha256::new_with_prefix(all.join("\0"))))
}

/// The files of `spec` as a tar archive. It is kept in `cache`, because the files will change.
pub fn archive(spec: &NodeSpec, base: &Path, cache: &Path) -> io::Result<Vec<u8>> {
    // Many hosts ask at once, and only the first has to read the files.
    static PACKING: Mutex<()> = Mutex::new(());
    let _packing = PACKING.lock();
    let cached = cache.join(format!("{}.tar", bundle_id(spec).unwrap_or_default()));
    if let Ok(archive) = fs::read(&cached) {
        File::open(&cached)?.set_modified(SystemTime::now())?;
        return Ok(archive);
    }
    let mut tar = Builder::new(Vec::new());
    for (path, digest) in spec.files() {
        if Walk::run(base, path, Some(&mut tar))?.0 != digest {
            let text = format!("{path} has changed since it was planned; run `levelhead up` again");
            return Err(io::Error::other(text));
        }
    }
    let archive = tar.into_inner()?;
    if let Err(error) = keep(&archive, &cached, cache) {
        tracing::warn!(%error, "cannot keep a copy of boot.files");
    }
    Ok(archive)
}

fn keep(archive: &[u8], path: &Path, cache: &Path) -> io::Result<()> {
    crate::volume::create_private_dir(cache)?;
    atomic_file::replace(path, archive, atomic_file::PRIVATE)?;
    let dated = |entry: fs::DirEntry| Some((entry.metadata().ok()?.modified().ok()?, entry.path()));
    let mut all: Vec<_> = fs::read_dir(cache)?.flatten().filter_map(dated).collect();
    all.sort();
    all.iter().rev().skip(CACHED_MAX).try_for_each(|(_, path)| fs::remove_file(path))
}
