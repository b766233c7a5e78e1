//! `fork` and `execve` for the shim.

use std::{
    ffi::{CStr, CString, c_char},
    io,
    marker::PhantomData,
    os::fd::BorrowedFd,
    ptr,
};

use rustix::process::Pid;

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
        let pid = match cgroup {
            #[cfg(target_os = "linux")]
            Some(cgroup) => super::linux::fork_into(self, cgroup),
            #[cfg(not(target_os = "linux"))]
            Some(_) => return Err(io::ErrorKind::Unsupported.into()),
            // SAFETY: the process has one thread.
            None => unsafe { libc::fork() },
        };
        if pid < 0 { Err(io::Error::last_os_error()) } else { Ok(Pid::from_raw(pid)) }
    }

    /// Runs `body` in a child, in `cgroup` if one is given. Returns once the child has executed a
    /// program or exited, which it does if `body` returns. `None` if this system can only fork.
    ///
    /// The child has only the three standard descriptors, but shares this process's memory. So
    /// `body` must not change the user, and must not allocate: the child can be killed at any point.
    #[cfg_attr(
        not(target_arch = "x86_64"),
        expect(unused_variables, reason = "not written for it")
    )]
    pub fn vfork(
        &self,
        cgroup: Option<BorrowedFd<'_>>,
        body: &mut dyn FnMut(),
    ) -> io::Result<Option<Pid>> {
        #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
        if !crate::backend::is_posix() {
            return super::vfork::run(self, cgroup, body).map(Some);
        }
        Ok(None)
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
