//! Recognises full disks and network file systems. `SQLite`'s write-ahead log uses shared memory, so
//! it is safe on one host only.

use std::path::Path;

use checkpoint_os::files::may_use_reserve;
pub use checkpoint_os::network_filesystem;

/// The space below which a disk counts as full. Starting a node takes a commit and a few files.
const FREE_BYTES_MIN: u64 = 256 << 10;
/// The same for inodes.
const FREE_FILES_MIN: u64 = 16;

/// True if the disk that holds `dir` has too little room to start a node. False if that is unknown.
pub fn is_disk_full(dir: &Path) -> bool {
    let Ok(disk) = rustix::fs::statvfs(dir) else { return false };
    // A file system without a fixed size reports a total of zero.
    let lacks_files = disk.f_files > 0 && disk.f_favail < FREE_FILES_MIN;
    let lacks_bytes =
        disk.f_blocks > 0 && disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN;
    lacks_files
        || (lacks_bytes && (disk.f_bfree == disk.f_bavail || !may_use_reserve(dir, FREE_BYTES_MIN)))
}
