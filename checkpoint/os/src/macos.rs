//! The facts about a Mac for which POSIX has no call. `linux.rs` describes each function.
#![expect(unsafe_code, reason = "these calls have no safe interface")]

use std::{ffi::CStr, io, path::Path, ptr, time::Duration};

use rustix::time::{ClockId, clock_gettime};

/// Values of `f_fstypename` in statfs(2).
const NETWORK: [(&CStr, &str); 4] =
    [(c"nfs", "NFS"), (c"smbfs", "SMB"), (c"afpfs", "AFP"), (c"webdav", "WebDAV")];

pub fn boot_id() -> io::Result<String> {
    let mut text = [0_u8; 64];
    let mut len = text.len();
    let name = c"kern.bootsessionuuid".as_ptr();
    // SAFETY: `text` has room for `len` bytes, and no new value is passed.
    let result = unsafe {
        libc::sysctlbyname(name, text.as_mut_ptr().cast(), &raw mut len, ptr::null_mut(), 0)
    };
    if result != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(CStr::from_bytes_until_nul(&text).map_err(io::Error::other)?.to_string_lossy().into_owned())
}

pub fn machine_id() -> Option<String> {
    let mut uuid = [0; 16];
    let timeout = libc::timespec { tv_sec: 5, tv_nsec: 0 };
    // SAFETY: the call writes the 16 bytes of a UUID.
    let result = unsafe { libc::gethostuuid(uuid.as_mut_ptr(), &raw const timeout) };
    (result == 0).then(|| hex::encode(uuid))
}

/// Unlike that of Linux, this monotonic clock runs during sleep.
pub fn since_boot() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or(Duration::MAX)
}

pub fn network_filesystem(dir: &Path) -> Option<&'static str> {
    let found = dir.ancestors().find_map(|dir| rustix::fs::statfs(dir).ok())?;
    let kind = found.f_fstypename.map(i8::cast_unsigned);
    let kind = CStr::from_bytes_until_nul(&kind).ok()?;
    NETWORK.into_iter().find_map(|(known, name)| (known == kind).then_some(name))
}

/// macOS does not name them.
pub const fn lock_holders(_inode: u64) -> Vec<u32> {
    Vec::new()
}
