//! Starts the current executable again as a helper process: the shim, a proxy, a gateway or a watchdog.
//!
//! The crate of each helper has a constructor that calls [`helper_mode`] before `main` runs. Helpers
//! therefore work in every program that links that crate, with no help from its `main`.

use std::{
    env,
    ffi::OsString,
    fs, io,
    os::unix::process::CommandExt as _,
    path::Path,
    process::Command,
    sync::atomic::{AtomicBool, Ordering},
};

use rustix::stdio;

#[cfg(target_os = "linux")]
use super::linux::{is_in_executable, is_setuid};
#[cfg(target_os = "macos")]
use super::macos::{is_in_executable, is_setuid};
use crate::{backend, executable, sockets::is_listening, sys::SingleThread};

/// Set only for a helper: [`PROXY_MODE`], [`GATEWAY_MODE`], the mode of a watchdog, and for the shim
/// `recover` if its predecessor was killed, otherwise `start`.
pub const SHIM_VAR: &str = "LEVELHEAD_SHIM";
/// The value of that variable for a proxy.
pub const PROXY_MODE: &str = "proxy";
/// Its value for a gateway.
pub const GATEWAY_MODE: &str = "gateway";

static CONSTRUCTOR_RAN: AtomicBool = AtomicBool::new(false);

/// Declares the static `$name`, through which the C runtime calls `$function` before `main`.
#[macro_export]
macro_rules! constructor {
    ($name:ident, $function:path) => {
        // SAFETY: each entry of these sections must be a C function, and the type ensures that.
        #[cfg_attr(target_os = "linux", unsafe(link_section = ".init_array"))]
        #[cfg_attr(
            target_os = "macos",
            unsafe(link_section = "__DATA,__mod_init_func,mod_init_funcs")
        )]
        #[used]
        static $name: extern "C" fn() = $function;
    };
}

/// The command for a helper that works in `dir`. Except for a watchdog, its standard input must be its
/// listening socket.
pub fn helper_command(name: &str, mode: &str, dir: &Path) -> Command {
    let mut command = Command::new(executable::running());
    command.arg0(name).arg(dir).current_dir(dir);
    command.env_clear().env(SHIM_VAR, mode).envs(backend::variable());
    command.envs(env::vars_os().filter(|(name, _)| name == "LD_LIBRARY_PATH"));
    command
}

/// The value of [`SHIM_VAR`], if this process was started as a helper.
pub fn helper_mode() -> Option<OsString> {
    CONSTRUCTOR_RAN.store(true, Ordering::Relaxed);
    let mode = env::var_os(SHIM_VAR)?;
    (is_listening(stdio::stdin()) && !is_setuid()).then_some(mode)
}

/// True if this process was started as the watchdog `mode`, which is a helper that does not listen.
pub fn is_watchdog(mode: &str) -> bool {
    CONSTRUCTOR_RAN.store(true, Ordering::Relaxed);
    env::var_os(SHIM_VAR).is_some_and(|own| own == mode) && !is_setuid()
}

/// True if starting this executable runs `constructor`. It does not if that is part of a shared
/// library.
pub fn runs_on_start(constructor: &'static extern "C" fn()) -> bool {
    let address = *std::hint::black_box(constructor) as usize;
    CONSTRUCTOR_RAN.load(Ordering::Relaxed) && is_in_executable(address)
}

/// Does for a helper that runs ordinary code what would otherwise be done before `main`.
pub fn prepare_runtime() {
    // The constructor that does this may come after the helper's.
    #[cfg(target_env = "gnu")]
    super::name_service::configure();
    // An upgrade may replace the file before anybody asks.
    drop(executable::file_id());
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
    let dir = if backend::is_posix() { "/dev/fd" } else { "/proc/self/fd" };
    Ok(fs::read_dir(dir)?.filter_map(number).filter(|fd| *fd > 2).collect())
}
