//! Turns a process into the shim, or into the proxy of a service.
//!
//! The shim is the current executable, started again with [`SHIM_VAR`] set. A constructor checks
//! that variable before `main` runs, so this works in every program that links this crate, with no
//! help from its `main`.

use std::{
    env,
    fs::{self, File},
    io,
    os::{fd::OwnedFd, unix::net::UnixListener},
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

use rustix::{process::Pid, stdio};

use super::fork::{SingleThread, exit_now};
use crate::provider::process::{os::fd_limit, shim::serve};

/// Set only for the shim: `recover` if its predecessor was killed, otherwise `start`.
pub(crate) const SHIM_VAR: &str = "LEVELHEAD_SHIM";
/// The value of that variable for a proxy.
pub(crate) const PROXY_MODE: &str = "proxy";

static CONSTRUCTOR_RAN: AtomicBool = AtomicBool::new(false);

// SAFETY: the C runtime calls each entry of this section as a C function before `main`.
#[unsafe(link_section = ".init_array")]
#[used]
static CONSTRUCTOR: extern "C" fn() = before_main;

extern "C" fn before_main() {
    CONSTRUCTOR_RAN.store(true, Ordering::Relaxed);
    let Some(mode) = env::var_os(SHIM_VAR) else { return };
    // SAFETY: `getauxval` accepts any key.
    let is_setuid = unsafe { libc::getauxval(libc::AT_SECURE) } != 0;
    let has_listener = rustix::net::sockopt::socket_acceptconn(stdio::stdin()) == Ok(true);
    if has_listener && !is_setuid {
        if mode == PROXY_MODE { run_proxy() } else { run(mode == "recover") }
    }
}

fn run_proxy() -> ! {
    // The constructor that does this may come after ours.
    #[cfg(target_env = "gnu")]
    super::name_service::configure();
    super::signals::unblock_signals();
    // SAFETY: `SIG_IGN` is a valid action. Rust's runtime does the same before `main`.
    unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
    fd_limit::raise_own_limit();
    let serve = || close_inherited(&SingleThread::new()).and_then(|()| crate::proxy::serve());
    exit_now(i32::from(!matches!(std::panic::catch_unwind(serve), Ok(Ok(())))))
}

fn run(recover: bool) -> ! {
    let served = std::panic::catch_unwind(|| serve(SingleThread::new(), recover));
    exit_now(i32::from(!matches!(served, Ok(Ok(())))))
}

/// True if starting `/proc/self/exe` runs the constructor. It does not if this crate is part of a
/// shared library.
pub(crate) fn can_reexecute() -> bool {
    let address = *std::hint::black_box(&CONSTRUCTOR) as usize;
    let contains_it = |line: &&str| {
        let mut bounds = line.split(['-', ' ']).map(|hex| usize::from_str_radix(hex, 16).ok());
        let (start, end) = (bounds.next().flatten(), bounds.next().flatten());
        start.zip(end).is_some_and(|(start, end)| (start..end).contains(&address))
    };
    let (Ok(maps), Ok(exe)) = (fs::read("/proc/self/maps"), fs::read_link("/proc/self/exe")) else {
        return false;
    };
    let maps = String::from_utf8_lossy(&maps);
    let mapping = maps.lines().find(contains_it);
    CONSTRUCTOR_RAN.load(Ordering::Relaxed)
        && mapping.is_some_and(|line| line.ends_with(&*exe.to_string_lossy()))
}

/// Starts the shim as a copy of this process, where [`can_reexecute`] is false.
pub(crate) fn fork_shim(
    listener: &UnixListener,
    dir: &Path,
    recover: bool,
) -> io::Result<Option<Pid>> {
    let null = OwnedFd::from(File::options().write(true).open("/dev/null")?);
    // SAFETY: the child takes no lock but the allocator's, which the C library's `fork` leaves
    // usable. It never returns to the caller, so it drops none of the values that it shares with
    // the parent.
    match unsafe { libc::fork() } {
        -1 => Err(io::Error::last_os_error()),
        0 => {
            let prepared = stdio::dup2_stdin(listener)
                .and_then(|()| stdio::dup2_stdout(&null))
                .and_then(|()| stdio::dup2_stderr(&null))
                .and_then(|()| rustix::process::chdir(dir));
            if prepared.is_ok() { run(recover) } else { exit_now(1) }
        }
        pid => Ok(Pid::from_raw(pid)),
    }
}

/// Closes every descriptor above standard error. A shim that kept a pipe of its parent's would keep
/// its reader waiting.
pub(crate) fn close_inherited(_shim: &SingleThread) -> io::Result<()> {
    let number = |entry: io::Result<fs::DirEntry>| entry.ok()?.file_name().to_str()?.parse().ok();
    let open: Vec<i32> = fs::read_dir("/proc/self/fd")?.filter_map(number).collect();
    for fd in open.into_iter().filter(|fd| *fd > 2) {
        // SAFETY: the shim calls this before it opens anything, so nothing that it uses owns these
        // descriptors.
        unsafe { libc::close(fd) };
    }
    Ok(())
}
