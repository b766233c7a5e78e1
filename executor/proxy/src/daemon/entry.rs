//! Starts this executable as a daemon, and takes over in the new process.
//!
//! The `levelhead` binary takes over in `main`, with [`run_from_main`]. A program that embeds the
//! library does not call that, so there the daemon's constructor takes over before `main`.
#![expect(unsafe_code, reason = "closing inherited descriptors has no safe interface")]

use std::{
    env, io,
    os::{fd::OwnedFd, unix::net::UnixListener},
    path::Path,
    process::{ChildStdout, Stdio},
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use executor_os::{
    fd_limit,
    identity::{self, Process},
    sys::{self, SingleThread},
};
use rustix::process::Pid;

use crate::log::log;

/// Set for a daemon whose constructor must leave it to `main`.
const FROM_MAIN_VAR: &str = "LEVELHEAD_DAEMON_FROM_MAIN";

/// True if the `main` of this program calls [`run_from_main`].
static MAIN_DISPATCHES: AtomicBool = AtomicBool::new(false);

/// A kind of daemon.
pub struct Daemon {
    /// The name of the process.
    pub name: &'static str,
    /// Its value of [`sys::SHIM_VAR`], which also names it in messages.
    pub mode: &'static str,
    /// The constructor that calls [`Self::run_before_main`].
    pub constructor: &'static extern "C" fn(),
    pub serve: fn() -> io::Result<()>,
}

/// A daemon that was just started.
pub struct Spawned {
    pub process: io::Result<Process>,
    pub stdout: Option<ChildStdout>,
}

/// Becomes one of `daemons` and never returns, if this process was started as one. It must be the
/// first statement of `main`.
pub fn run_from_main(daemons: &[&Daemon]) {
    MAIN_DISPATCHES.store(true, Ordering::Relaxed);
    if let Some(daemon) = daemons.iter().find(|daemon| daemon.is_this_process()) {
        daemon.run()
    }
}

impl Daemon {
    /// Like [`run_from_main`]. Only the daemon's constructor may call it.
    pub fn run_before_main(&self) {
        if self.is_this_process() && env::var_os(FROM_MAIN_VAR).is_none() {
            self.run()
        }
    }

    /// Starts a daemon that works in `dir` and takes requests on `control`.
    pub fn spawn(&self, dir: &Path, control: UnixListener, stdout: Stdio) -> io::Result<Spawned> {
        let mut command = sys::helper_command(self.name, self.mode, dir);
        if MAIN_DISPATCHES.load(Ordering::Relaxed) {
            command.env(FROM_MAIN_VAR, "1");
        } else if !sys::runs_on_start(self.constructor) {
            return Err(io::Error::other(format!(
                "a shared library cannot run a {}; link it into the program",
                self.mode
            )));
        }
        command.stdin(OwnedFd::from(control)).stdout(stdout).stderr(Stdio::null());
        let mut child = command.spawn().map_err(|error| {
            let program = command.get_program().display();
            io::Error::new(error.kind(), format!("cannot run {program}: {error}"))
        })?;
        // Until the child is reaped, no other process can have its id.
        let process = identity::identify(Pid::from_child(&child)).map_err(io::Error::other);
        let stdout = child.stdout.take();
        thread::Builder::new().name(format!("{}-reaper", self.mode)).spawn(move || child.wait())?;
        Ok(Spawned { process, stdout })
    }

    fn is_this_process(&self) -> bool {
        sys::helper_mode().is_some_and(|mode| mode == self.mode)
    }

    fn run(&self) -> ! {
        sys::prepare_runtime();
        fd_limit::raise_own_limit();
        match std::panic::catch_unwind(|| self.detach_and_serve()) {
            Ok(Ok(())) => sys::exit_now(0),
            Ok(Err(error)) => log(format_args!("failed: {error}")),
            Err(_panic) => log(format_args!("failed: it panicked")),
        }
        sys::exit_now(1)
    }

    fn detach_and_serve(&self) -> io::Result<()> {
        // SAFETY: the program has started no thread yet, and the value ends with this call.
        sys::close_inherited(&unsafe { SingleThread::new() })?;
        rustix::process::setsid()?;
        executor_os::executable::set_name(self.name);
        (self.serve)()
    }
}
