//! The facts about a Linux machine for which POSIX has no call.

use std::{fs, io, path::Path, time::Duration};

use rustix::time::{ClockId, clock_gettime};

use crate::backend::is_posix;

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

/// An id that changes with every boot.
pub fn boot_id() -> io::Result<String> {
    Ok(fs::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned())
}

/// An id that lasts across boots. Most containers have none.
pub fn machine_id() -> Option<String> {
    let text = fs::read_to_string("/etc/machine-id").ok()?;
    let id = text.trim();
    // An image that has never booted has a placeholder there.
    (!id.is_empty() && id != "uninitialized").then(|| id.to_owned())
}

/// A monotonic clock that also runs while the machine is suspended.
pub fn since_boot() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or(Duration::MAX)
}

/// The processes with an exclusive `flock` on `inode`, as far as the kernel names them.
pub fn lock_holders(inode: u64) -> Vec<u32> {
    if is_posix() {
        return Vec::new();
    }
    holders(&fs::read_to_string("/proc/locks").unwrap_or_default(), inode)
}

/// The processes that `/proc/locks` lists with an exclusive `flock` on `inode`. Holders in another
/// PID namespace are omitted.
fn holders(table: &str, inode: u64) -> Vec<u32> {
    let of = |line: &str| {
        let mut words = line.split_ascii_whitespace().skip(1);
        let held = words.next()? == "FLOCK" && words.next().is_some() && words.next()? == "WRITE";
        let pid = words.next()?.parse::<u32>().ok().filter(|pid| *pid > 0)?;
        let found = words.next()?.rsplit(':').next()?.parse::<u64>().ok()?;
        (held && found == inode).then_some(pid)
    };
    table.lines().filter_map(of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_holder_of_a_lock_is_the_one_that_the_kernel_names() {
        let table = "1: POSIX  ADVISORY  WRITE 7 08:01:42 0 EOF\n\
                     2: FLOCK  ADVISORY  WRITE 8 08:01:42 0 EOF\n\
                     2: -> FLOCK  ADVISORY  WRITE 11 08:01:42 0 EOF\n\
                     3: FLOCK  ADVISORY  READ 9 08:01:42 0 EOF\n\
                     4: FLOCK  ADVISORY  WRITE 10 08:01:43 0 EOF\n";
        assert_eq!(holders(table, 42), [8]);
        assert!(holders(table, 44).is_empty());
    }

    #[test]
    fn nfs_is_a_network_file_system_and_proc_is_not() {
        assert_eq!(u32::try_from(rustix::fs::NFS_SUPER_MAGIC).ok().and_then(name_of), Some("NFS"));
        assert_eq!(network_filesystem(Path::new("/proc/not/created/yet")), None);
    }
}
