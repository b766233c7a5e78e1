//! Starts a process without copying the shim's page tables or its descriptors.
//!
//! Both grow with the number of nodes. With a thousand, copying them and dropping the copies is two
//! thirds of the kernel's work for a start. `posix_spawn` can set neither limits nor, in most C
//! libraries, a cgroup.

use std::{io, os::fd::BorrowedFd};

use rustix::process::Pid;

use super::{
    fork::{SingleThread, exit_now},
    linux::CloneArgs,
};

type Body<'a> = &'a mut dyn FnMut();

/// Carries out [`SingleThread::vfork`].
pub(super) fn run(
    _thread: &SingleThread,
    cgroup: Option<BorrowedFd<'_>>,
    mut body: Body<'_>,
) -> io::Result<Pid> {
    let flags = libc::CLONE_VM | libc::CLONE_VFORK | libc::CLONE_FILES;
    let args = cgroup.map(|dir| CloneArgs::with_cgroup(flags.unsigned_abs().into(), dir));
    // Container runtimes often refuse `clone3`, so it is used only for a cgroup.
    let (call, first, second) = match &args {
        Some(args) => {
            (libc::SYS_clone3, std::ptr::from_ref(args).expose_provenance(), size_of::<CloneArgs>())
        }
        None => (libc::SYS_clone, (flags | libc::SIGCHLD).unsigned_abs() as usize, 0),
    };
    // SAFETY: both forms have `CLONE_VFORK` and no stack, and `_thread` proves that no other thread
    // uses the memory meanwhile.
    let result = unsafe { clone(call, [first, second], enter, &mut body) };
    Pid::from_raw(result.max(0)).ok_or_else(|| io::Error::from_raw_os_error(-result))
}

extern "C" fn enter(body: &mut Body<'_>) -> ! {
    // SAFETY: this closes descriptors only in a new table of the child's own. If it is refused,
    // `execve` makes that table.
    unsafe { libc::syscall(libc::SYS_close_range, 3, u32::MAX, libc::CLOSE_RANGE_UNSHARE) };
    body();
    exit_now(127)
}

/// Makes the system call, and calls `entry` in the child. Returns its id, or a negated error number.
///
/// # Safety
/// The call must suspend this process for as long as the child uses its stack.
unsafe fn clone(
    call: libc::c_long,
    [first, second]: [usize; 2],
    entry: extern "C" fn(&mut Body<'_>) -> !,
    body: &mut Body<'_>,
) -> i32 {
    let result: i64;
    // SAFETY: the child never leaves this block, and uses only the stack below the stack pointer,
    // which is aligned and free without `nostack`. In the parent only the listed registers change.
    unsafe {
        std::arch::asm!(
            "syscall",
            "test rax, rax",
            "jnz 2f",
            "mov rdi, {body}",
            "call {entry}",
            "2:",
            body = in(reg) std::ptr::from_mut(body),
            entry = in(reg) entry,
            inout("rax") call => result,
            in("rdi") first,
            in("rsi") second,
            out("rcx") _,
            out("r11") _,
        );
    }
    i32::try_from(result).unwrap_or(-libc::EIO)
}
