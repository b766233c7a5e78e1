//! The facts about one process.

use rustix::process::Signal;

/// The state of a process, and its place among the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stat {
    pub dead: bool,
    /// True if it is suspended, for example by SIGSTOP or a debugger.
    pub stopped: bool,
    pub parent: i32,
    pub group: i32,
    pub session: i32,
    /// Its start, in the kernel's own unit. [`age`](super::age) converts it.
    pub start: u64,
    /// One bit for each signal that it ignores.
    pub(super) ignored: u64,
    /// True if it is in the middle of `execve` and has no environment yet.
    pub(super) in_execve: bool,
}

impl Stat {
    pub fn ignores(&self, signal: Signal) -> bool {
        self.ignored
            .checked_shr(signal.as_raw().unsigned_abs() - 1)
            .is_some_and(|bits| bits & 1 == 1)
    }
}

/// The resident memory of a process, without mapped files.
#[derive(Clone, Copy, Debug, Default)]
pub struct Memory {
    pub private_kib: u64,
    pub shared_kib: u64,
}
