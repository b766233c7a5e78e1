//! Starts the current executable again as a helper process: the shim, a proxy or a gateway.
//!
//! The crate of each helper has a constructor that calls [`helper_mode`] before `main` runs. Helpers
//! therefore work in every program that links that crate, with no help from its `main`.

use std::{
    env,
    ffi::OsString,
    fs, io,
    sync::atomic::{AtomicBool, Ordering},
};

use rustix::stdio;

use crate::sys::SingleThread;

/// Set only for a helper: [`PROXY_MODE`], [`GATEWAY_MODE`], and for the shim `recover` if its
/// predecessor was killed, otherwise `start`.
pub const SHIM_VAR: &str = "LEVELHEAD_SHIM";
/// The value of that variable for a proxy.
pub const PROXY_MODE: &str = "proxy";
/// Its value for a gateway.
pub const GATEWAY_MODE: &str = "gateway";

static CONSTRUCTOR_RAN: AtomicBool = AtomicBool::new(false);

/// The value of [`SHIM_VAR`], if this process was started as a helper.
pub fn helper_mode() -> Option<OsString> {
    CONSTRUCTOR_RAN.store(true, Ordering::Relaxed);
    let mode = env::var_os(SHIM_VAR)?;
    // SAFETY: `getauxval` accepts any key.
    let is_setuid = unsafe { libc::getauxval(libc::AT_SECURE) } != 0;
    let has_listener = rustix::net::sockopt::socket_acceptconn(stdio::stdin()) == Ok(true);
    (has_listener && !is_setuid).then_some(mode)
}

/// True if starting `/proc/self/exe` runs `constructor`. It does not if that is part of a shared
/// library.
pub fn runs_on_start(constructor: &'static extern "C" fn()) -> bool {
    let address = *std::hint::black_box(constructor) as usize;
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

/// Does for a helper that runs ordinary code what would otherwise be done before `main`.
pub fn prepare_runtime() {
    // The constructor that does this may come after the helper's.
    #[cfg(target_env = "gnu")]
    super::name_service::configure();
    super::signals::unblock_signals();
    // SAFETY: `SIG_IGN` is a valid action.
    unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
}

/// Closes every descriptor above standard error. A helper that kept a pipe of its parent's would keep
/// its reader waiting.
pub fn close_inherited(_helper: &SingleThread) -> io::Result<()> {
    for fd in above_stderr()? {
        // SAFETY: a helper calls this before it opens anything, so nothing that it uses owns these
        // descriptors.
        unsafe { libc::close(fd) };
    }
    Ok(())
}

/// Keeps every descriptor above standard error from the programs that this process starts. One that
/// outlives it would keep a lock or a pipe of its caller's.
pub fn withhold_inherited() -> io::Result<()> {
    for fd in above_stderr()? {
        // SAFETY: the call touches no memory, and fails for a number that is not open.
        unsafe { libc::fcntl(fd, libc::F_SETFD, libc::FD_CLOEXEC) };
    }
    Ok(())
}

fn above_stderr() -> io::Result<Vec<i32>> {
    let number = |entry: io::Result<fs::DirEntry>| entry.ok()?.file_name().to_str()?.parse().ok();
    Ok(fs::read_dir("/proc/self/fd")?.filter_map(number).filter(|fd| *fd > 2).collect())
}
