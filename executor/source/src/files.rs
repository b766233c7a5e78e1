//! Small file operations that the other modules share.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, Read, Write},
    os::unix::fs::PermissionsExt as _,
    path::Path,
};

use executor_volume::error::if_found;
use ring::digest::{Context, SHA256, digest};

/// Copies `from` to `to`, and returns the SHA-256 and the size of what it copied.
pub(crate) fn copy_hashing(from: impl Read, mut to: impl Write) -> io::Result<(String, u64)> {
    // Unlike a plain buffer, this one is not zeroed for each of many small files.
    let mut from = BufReader::with_capacity(1 << 16, from);
    let (mut hasher, mut size) = (Context::new(&SHA256), 0);
    while let chunk @ [_, ..] = from.fill_buf()? {
        hasher.update(chunk);
        to.write_all(chunk)?;
        let length = chunk.len();
        from.consume(length);
        size += length as u64;
    }
    Ok((hex::encode(hasher.finish()), size))
}

/// The first 16 digits of the SHA-256 of `content`.
pub(crate) fn short_hash(content: impl AsRef<[u8]>) -> String {
    hex::encode(&digest(&SHA256, content.as_ref()).as_ref()[..8])
}

/// The names in `dir`, which may be missing.
pub(crate) fn names_in(dir: &Path) -> io::Result<Vec<String>> {
    let entries = if_found(fs::read_dir(dir))?.into_iter().flatten();
    entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

/// Writes everything on the file system of `path` to disk. One call costs less than one per file.
pub(crate) fn sync_all(path: &Path) -> io::Result<()> {
    executor_os::files::sync_file_system(&File::open(path)?)
}

/// Removes a directory, if it exists. Some package managers make theirs read-only.
pub(crate) fn remove_tree(dir: &Path) -> io::Result<()> {
    fn allow_writes(dir: &Path) -> io::Result<()> {
        fs::set_permissions(dir, fs::Permissions::from_mode(0o700))?;
        fs::read_dir(dir)?.try_for_each(|entry| {
            let entry = entry?;
            if entry.file_type()?.is_dir() { allow_writes(&entry.path()) } else { Ok(()) }
        })
    }
    match if_found(fs::remove_dir_all(dir)) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            allow_writes(dir).and_then(|()| fs::remove_dir_all(dir))
        }
        removed => removed.map(drop),
    }
}

/// Adds the path to an error.
pub(crate) fn unreadable(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
}
