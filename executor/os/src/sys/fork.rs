//! `fork` and `execve` for the shim.

use std::{
    ffi::{CStr, CString, c_char},
    io,
    marker::PhantomData,
    os::fd::{AsRawFd as _, BorrowedFd},
    ptr,
};

use rustix::process::Pid;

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

/// Held only by the shim, which never starts a thread. Its forked children may therefore run
/// ordinary code.
pub struct SingleThread(PhantomData<*const ()>);

impl SingleThread {
    /// # Safety
    /// The process must have one thread, and start no other while this value exists.
    pub const unsafe fn new() -> Self {
        Self(PhantomData)
    }

    /// Forks, into `cgroup` if one is given. Returns the child's id in the parent and `None` in the
    /// child.
    pub fn fork(&self, cgroup: Option<BorrowedFd<'_>>) -> io::Result<Option<Pid>> {
        let pid = if let Some(cgroup) = cgroup {
            let args = CloneArgs::with_cgroup(0, cgroup);
            // SAFETY: `args` has the kernel's layout. Without `CLONE_VM` and a stack this is a
            // fork: the child has its own copy of the memory, and no other thread can have left a
            // lock held in it.
            let pid =
                unsafe { libc::syscall(libc::SYS_clone3, &raw const args, size_of::<CloneArgs>()) };
            i32::try_from(pid).unwrap_or(-1)
        } else {
            // SAFETY: the process has one thread.
            unsafe { libc::fork() }
        };
        if pid < 0 { Err(io::Error::last_os_error()) } else { Ok(Pid::from_raw(pid)) }
    }
}

/// The arguments of `execve`, prepared so that a child need not allocate.
pub struct Program<'a> {
    path: &'a CStr,
    argv: Vec<*const c_char>,
    env: Vec<*const c_char>,
}

impl<'a> Program<'a> {
    pub fn new(path: &'a CStr, argv: &'a [CString], env: &'a [CString]) -> Self {
        let pointers = |texts: &[CString]| -> Vec<*const c_char> {
            texts.iter().map(|text| text.as_ptr()).chain([ptr::null()]).collect()
        };
        Self { path, argv: pointers(argv), env: pointers(env) }
    }

    /// Replaces this process. Returns only if that fails.
    pub fn execute(&self) -> io::Error {
        // SAFETY: both arrays end with a null pointer, and point to C strings that outlive `self`.
        unsafe { libc::execve(self.path.as_ptr(), self.argv.as_ptr(), self.env.as_ptr()) };
        io::Error::last_os_error()
    }
}

/// Ends this process without running exit handlers, which belong to the program that it was forked
/// from.
pub fn exit_now(code: i32) -> ! {
    // SAFETY: `_exit` has no preconditions.
    unsafe { libc::_exit(code) }
}
