//! Turns a process into the shim.
#![expect(unsafe_code, reason = "`fork` has no safe interface")]

use std::{
    fs::File,
    io,
    os::{fd::OwnedFd, unix::net::UnixListener},
    path::Path,
};

use executor_os::sys::{
    GATEWAY_MODE, PROXY_MODE, SingleThread, exit_now, helper_mode, runs_on_start,
};
use rustix::{process::Pid, stdio};

use crate::shim::serve;

executor_os::constructor!(CONSTRUCTOR, before_main);

extern "C" fn before_main() {
    if let Some(mode) = helper_mode().filter(|mode| mode != PROXY_MODE && mode != GATEWAY_MODE) {
        run(mode == "recover")
    }
}

/// True if starting this executable can make a shim.
pub(crate) fn can_reexecute() -> bool {
    runs_on_start(&CONSTRUCTOR)
}

fn run(recover: bool) -> ! {
    // SAFETY: this runs before `main` or in a new fork, and the shim starts no thread.
    let served = std::panic::catch_unwind(|| serve(unsafe { SingleThread::new() }, recover));
    exit_now(i32::from(!matches!(served, Ok(Ok(())))))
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
