//! Writes an archive, reads it back, and only then gives it its name.

use std::{
    io::{self, BufWriter, Read, Write},
    os::unix::fs::FileExt as _,
    path::Path,
    sync::atomic::AtomicBool,
};

use executor_os::files::{NewFile, release_cache};
use executor_util::disk::LeavingReserve;
use reconciler_model::id::LogicalNodeId;

use super::{
    digest::{BUFFER, Digesting},
    item::Item,
    manifest::{LENGTH, Manifest, SPARSE_FORMAT},
    read::{Archive, root_of},
};
use crate::error::{VolumeError, cannot};

/// Adds an item of a slot, or with `None` of the volume.
pub(crate) type Add<'a> =
    &'a mut dyn FnMut(Option<&LogicalNodeId>, &Item, &mut dyn Read) -> io::Result<()>;

/// Creates the archive `target` with the items that `content` adds. Returns the complete manifest.
pub(crate) fn write(
    target: &Path,
    manifest: Manifest,
    cancelled: &AtomicBool,
    content: impl FnOnce(Add<'_>) -> io::Result<()>,
) -> Result<Manifest, VolumeError> {
    let write = || -> io::Result<Manifest> {
        let new = NewFile::beside(target)?;
        let file = &new.file;
        let header = stream(&mut LeavingReserve(file), manifest, cancelled, content)?;
        file.write_all_at(&header, 0)?;
        file.sync_all()?;
        // Where the system allows it, verify what is on the disk and not what is cached.
        release_cache(file, 0);
        let verified = Archive::verify(file.try_clone()?, cancelled)?;
        new.publish(target)?;
        Ok(verified.manifest)
    };
    Ok(write().map_err(cannot("write", target))?)
}

/// Writes an archive with zeros in place of its first entry, which needs the digest of the rest. Returns that entry.
pub(crate) fn stream(
    to: &mut dyn Write,
    mut manifest: Manifest,
    cancelled: &AtomicBool,
    content: impl FnOnce(Add<'_>) -> io::Result<()>,
) -> io::Result<Vec<u8>> {
    to.write_all(&[0; LENGTH])?;
    let body = Digesting::new(BufWriter::with_capacity(BUFFER, to), cancelled);
    let mut tar = tar::Builder::new(body);
    content(&mut |slot, item, data| {
        manifest.count(item);
        if item.extents.is_some() {
            manifest.format = SPARSE_FORMAT;
        }
        item.append(&mut tar, &root_of(slot), data)
    })?;
    let mut body = tar.into_inner()?;
    body.flush()?;
    manifest.sha256 = body.digest();
    manifest.entry()
}
