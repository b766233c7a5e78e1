//! Recognises full disks and network file systems. `SQLite`'s write-ahead log uses shared memory, so
//! it is safe on one host only.

use std::path::Path;

use rustix::{
    fs::{FallocateFlags, Mode, OFlags},
    io::Errno,
};

/// The space below which a disk counts as full. Starting a node takes a commit and a few files.
const FREE_BYTES_MIN: u64 = 256 << 10;
/// The same for inodes.
const FREE_FILES_MIN: u64 = 16;

/// Values of `f_type` in statfs(2).
const NETWORK: [(u32, &str); 6] = [
    (0x6969, "NFS"),
    (0x517b, "SMB"),
    (0xfe53_4d42, "SMB"),
    (0xff53_4d42, "CIFS"),
    (0x00c3_6400, "CephFS"),
    (0x5346_414f, "AFS"),
];

/// The name of the network file system that holds `dir`, or would hold it once it is created.
pub fn network_filesystem(dir: &Path) -> Option<&'static str> {
    let found = dir.ancestors().find_map(|dir| rustix::fs::statfs(dir).ok())?;
    name_of(u32::try_from(i128::from(found.f_type) & i128::from(u32::MAX)).ok()?)
}

/// True if the disk that holds `dir` has too little room to start a node. False if that is unknown.
pub fn is_disk_full(dir: &Path) -> bool {
    let Ok(disk) = rustix::fs::statvfs(dir) else { return false };
    // A file system without a fixed size reports a total of zero.
    let lacks_files = disk.f_files > 0 && disk.f_favail < FREE_FILES_MIN;
    let lacks_bytes =
        disk.f_blocks > 0 && disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN;
    lacks_files || (lacks_bytes && (disk.f_bfree == disk.f_bavail || !may_use_reserve(dir)))
}

/// True if this user can allocate from the blocks that the file system reserves, as root can.
fn may_use_reserve(dir: &Path) -> bool {
    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    let allocated = rustix::fs::open(dir, flags, Mode::RUSR | Mode::WUSR)
        .and_then(|file| rustix::fs::fallocate(file, FallocateFlags::empty(), 0, FREE_BYTES_MIN));
    !matches!(allocated, Err(Errno::NOSPC | Errno::DQUOT))
}

fn name_of(magic: u32) -> Option<&'static str> {
    NETWORK.into_iter().find_map(|(known, name)| (known == magic).then_some(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nfs_is_a_network_file_system_and_proc_is_not() {
        assert_eq!(u32::try_from(rustix::fs::NFS_SUPER_MAGIC).ok().and_then(name_of), Some("NFS"));
        assert_eq!(network_filesystem(Path::new("/proc/not/created/yet")), None);
    }
}
