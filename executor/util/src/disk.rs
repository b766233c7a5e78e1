//! Measures free space, and keeps archives from using the last of it.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, Write},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use reconciler_model::observed::conditions::Disk;
use rustix::fs::{StatVfs, StatVfsMountFlags, fstatvfs, statvfs};

/// An archive leaves a twentieth of its disk to the nodes, or this much of a large one.
const RESERVE_MAX: u64 = 1 << 30;

/// The writable file systems of those `paths` that exist, each once.
pub fn measure(paths: &[PathBuf]) -> Vec<Disk> {
    let mut devices = BTreeSet::new();
    let mut disks = Vec::new();
    for path in paths {
        let (Ok(found), Ok(disk)) = (path.metadata(), statvfs(path)) else { continue };
        if devices.insert(found.dev()) && !disk.f_flag.contains(StatVfsMountFlags::RDONLY) {
            disks.push(Disk {
                path: path.display().to_string(),
                bytes: disk.f_blocks.saturating_mul(disk.f_frsize),
                free_bytes: free_bytes(&disk),
                files: disk.f_files,
                free_files: disk.f_favail,
            });
        }
    }
    disks
}

/// True if an archive of `bytes` fits into `dir` without making its disk nearly full.
pub fn has_ample_room(dir: &Path, bytes: u64) -> bool {
    statvfs(dir).is_ok_and(|disk| free_bytes(&disk) >= bytes.saturating_add(2 * reserve(&disk)))
}

/// The space on one file system.
#[derive(Clone, Copy, Debug)]
pub struct Room {
    pub device: u64,
    pub free: u64,
    /// The part of the free space that [`LeavingReserve`] does not use.
    pub reserve: u64,
}

impl Room {
    /// The room at `path`, which need not exist. `None` if its file system reports no size.
    pub fn at(path: &Path) -> Option<Self> {
        let existing = path.ancestors().find(|dir| dir.exists())?;
        let disk = statvfs(existing).ok().filter(|disk| disk.f_blocks > 0)?;
        let device = existing.metadata().ok()?.dev();
        Some(Self { device, free: free_bytes(&disk), reserve: reserve(&disk) })
    }
}

const fn free_bytes(disk: &StatVfs) -> u64 {
    disk.f_bavail.saturating_mul(disk.f_frsize)
}

fn reserve(disk: &StatVfs) -> u64 {
    RESERVE_MAX.min(disk.f_blocks.saturating_mul(disk.f_frsize) / 20)
}

/// Writes to a file, and fails before its disk is full.
pub struct LeavingReserve<'a>(pub &'a File);

impl Write for LeavingReserve<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // Some network file systems report no size.
        if let Ok(disk) = fstatvfs(self.0)
            && disk.f_blocks > 0
            && free_bytes(&disk) < reserve(&disk) + bytes.len() as u64
        {
            let text = format!(
                "No space left on its disk, apart from the last {}, which stay free",
                byte_size(reserve(&disk))
            );
            return Err(io::Error::new(io::ErrorKind::StorageFull, text));
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// A size for display, such as `1.5 MiB`.
pub fn byte_size(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let Some((shift, unit)) = units.into_iter().find(|(shift, _)| bytes >> shift > 0) else {
        return format!("{bytes} B");
    };
    let tenths = (u128::from(bytes) * 10) >> shift;
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}
