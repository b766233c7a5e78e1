//! Forks into a cgroup, writes dirty pages, and examines how Linux started this program.

use std::{
    fs,
    os::fd::{AsRawFd as _, BorrowedFd},
};

use super::SingleThread;

/// Starts the child in the given cgroup (Linux 5.7). Moving it there afterwards would take
/// milliseconds.
const CLONE_INTO_CGROUP: u64 = 0x2_0000_0000;

/// The kernel's `struct clone_args`.
#[repr(C)]
#[derive(Default)]
pub(super) struct CloneArgs {
    flags: u64,
    pidfd: u64,
    child_tid: u64,
    parent_tid: u64,
    exit_signal: u64,
    stack: u64,
    stack_size: u64,
    tls: u64,
    set_tid: u64,
    set_tid_size: u64,
    cgroup: u64,
}

impl CloneArgs {
    pub(super) fn with_cgroup(flags: u64, cgroup: BorrowedFd<'_>) -> Self {
        Self {
            flags: flags | CLONE_INTO_CGROUP,
            exit_signal: libc::SIGCHLD.unsigned_abs().into(),
            cgroup: cgroup.as_raw_fd().unsigned_abs().into(),
            ..Self::default()
        }
    }
}

/// Like `fork`, with the child in `cgroup`.
pub(super) fn fork_into(_thread: &SingleThread, cgroup: BorrowedFd<'_>) -> i32 {
    let args = CloneArgs::with_cgroup(0, cgroup);
    // SAFETY: `args` has the kernel's layout. Without `CLONE_VM` and a stack this is a fork: the child
    // has its own copy of the memory, and no other thread can have left a lock held in it.
    let pid = unsafe { libc::syscall(libc::SYS_clone3, &raw const args, size_of::<CloneArgs>()) };
    i32::try_from(pid).unwrap_or(-1)
}

pub(super) fn is_setuid() -> bool {
    // SAFETY: `getauxval` accepts any key.
    unsafe { libc::getauxval(libc::AT_SECURE) != 0 }
}

/// False for an address in a shared library.
pub(super) fn is_in_executable(address: usize) -> bool {
    let contains_it = |line: &&str| {
        let mut bounds = line.split(['-', ' ']).map(|hex| usize::from_str_radix(hex, 16).ok());
        let start = bounds.next().flatten();
        let end = bounds.next().flatten();
        start.zip(end).is_some_and(|(start, end)| (start..end).contains(&address))
    };
    let Ok(maps) = fs::read("/proc/self/maps") else { return false };
    let Ok(exe) = fs::read_link("/proc/self/exe") else { return false };
    let maps = String::from_utf8_lossy(&maps);
    let mapping = maps.lines().find(contains_it);
    mapping.is_some_and(|line| line.ends_with(&*exe.to_string_lossy()))
}

/// Writes the dirty pages of `file`, and returns true once they are clean. Unlike `fsync`, it costs nothing
/// if there are none.
pub(crate) fn write_back(file: &fs::File) -> bool {
    let flags = libc::SYNC_FILE_RANGE_WAIT_BEFORE
        | libc::SYNC_FILE_RANGE_WRITE
        | libc::SYNC_FILE_RANGE_WAIT_AFTER;
    // SAFETY: the call touches no memory, and the descriptor is open.
    unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, flags) == 0 }
}
