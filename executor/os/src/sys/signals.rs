//! The signal mask of the shim and of its children.

use std::{
    ffi::c_int,
    io::{self, PipeWriter},
    mem::{self, MaybeUninit},
    ops::RangeInclusive,
    os::fd::OwnedFd,
    ptr,
    sync::OnceLock,
};

use rustix::{io::ioctl_fionbio, process::Signal};

/// The signals below the real-time ones.
const STANDARD: RangeInclusive<c_int> = 1..=31;

/// The pipe to which the portable back end writes a byte for each SIGCHLD.
static CHILD_EXITS: OnceLock<PipeWriter> = OnceLock::new();

/// Blocks every signal and resets its action. Returns a descriptor that becomes readable when a
/// child exits.
pub fn block_signals() -> io::Result<OwnedFd> {
    let mut set = MaybeUninit::uninit();
    // SAFETY: the set is initialised before each use. `SIG_DFL` is a valid action, and the call
    // fails harmlessly for the signals whose action cannot be changed.
    let sigchld = unsafe {
        libc::sigfillset(set.as_mut_ptr());
        libc::sigprocmask(libc::SIG_SETMASK, set.as_ptr(), ptr::null_mut());
        for signal in STANDARD.chain(real_time_signals()) {
            libc::signal(signal, libc::SIG_DFL);
        }
        libc::sigemptyset(set.as_mut_ptr());
        libc::sigaddset(set.as_mut_ptr(), libc::SIGCHLD);
        set.as_ptr()
    };
    #[cfg(target_os = "linux")]
    if !crate::backend::is_posix() {
        // SAFETY: the set is initialised, and a descriptor that `signalfd` returns has no other owner.
        return unsafe {
            match libc::signalfd(-1, sigchld, libc::SFD_CLOEXEC | libc::SFD_NONBLOCK) {
                -1 => Err(io::Error::last_os_error()),
                fd => Ok(std::os::fd::FromRawFd::from_raw_fd(fd)),
            }
        };
    }
    let (exits, writer) = io::pipe()?;
    ioctl_fionbio(&exits, true)?;
    ioctl_fionbio(&writer, true)?;
    CHILD_EXITS.set(writer).map_err(|_second| io::ErrorKind::AlreadyExists)?;
    // SAFETY: a zeroed action has an empty mask, and the handler only writes to a pipe.
    unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        action.sa_sigaction = note_child_exit as extern "C" fn(c_int) as usize;
        action.sa_flags = libc::SA_RESTART | libc::SA_NOCLDSTOP;
        libc::sigaction(libc::SIGCHLD, &raw const action, ptr::null_mut());
        libc::sigprocmask(libc::SIG_UNBLOCK, sigchld, ptr::null_mut());
    }
    Ok(exits.into())
}

extern "C" fn note_child_exit(_signal: c_int) {
    if let Some(pipe) = CHILD_EXITS.get() {
        // A full pipe is readable already.
        rustix::io::write(pipe, &[0]).map(drop).unwrap_or_default();
    }
}

fn real_time_signals() -> impl Iterator<Item = c_int> {
    #[cfg(target_os = "linux")]
    return libc::SIGRTMIN()..=libc::SIGRTMAX();
    #[cfg(not(target_os = "linux"))]
    std::iter::empty()
}

/// Ignores SIGHUP, here and in the programs that this process executes.
pub fn ignore_hangup() {
    // SAFETY: `SIG_IGN` is a valid action.
    unsafe { libc::signal(libc::SIGHUP, libc::SIG_IGN) };
}

/// True if this process ignores SIGHUP, as it does under `nohup`.
pub fn ignores_hangup() -> bool {
    // SAFETY: all zeroes are a valid `sigaction`, and without a new action the call only reads.
    unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        libc::sigaction(libc::SIGHUP, ptr::null(), &raw mut action);
        action.sa_sigaction == libc::SIG_IGN
    }
}

/// Unblocks every signal, for a child that is about to execute its program.
pub fn unblock_signals() {
    let mut set = MaybeUninit::uninit();
    // SAFETY: the set is initialised before it is read.
    unsafe {
        libc::sigemptyset(set.as_mut_ptr());
        libc::sigprocmask(libc::SIG_SETMASK, set.as_ptr(), ptr::null_mut());
    }
}

/// The signal with this number, real-time signals included.
pub fn signal_from(number: i32) -> Option<Signal> {
    let is_real_time = real_time_signals().any(|signal| signal == number);
    // SAFETY: the C library leaves the signals in this range to applications.
    let real_time = || is_real_time.then(|| unsafe { Signal::from_raw_unchecked(number) });
    Signal::from_named_raw(number).or_else(real_time)
}
