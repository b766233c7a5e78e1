//! Recognises network file systems. `SQLite`'s write-ahead log uses shared memory, so it is safe on
//! one host only.

use std::path::Path;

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
