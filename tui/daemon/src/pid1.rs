//! Acts as init when the program is process 1 of a container.
//!
//! Process 1 inherits every orphan and must reap it. The driver cannot do that itself without
//! stealing the exit statuses of the children that it waits for. Process 1 therefore runs the
//! command as its child, forwards signals to it, and exits with its status.

use std::{
    env, io,
    os::unix::process::CommandExt as _,
    process::{Command, ExitCode},
};

use rustix::{
    process::{Pid, Signal, WaitOptions, kill_process, kill_process_group, wait},
    termios::tcsetpgrp,
};
use signal_hook::{
    consts::{SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGSTOP, SIGTERM, SIGUSR1, SIGUSR2},
    iterator::Signals,
};

/// A shell reports death by a signal as this number plus the signal's.
const BY_SIGNAL: i32 = 128;

/// True if this process inherits the orphans of its PID namespace.
pub fn is_init() -> bool {
    std::process::id() == 1
}

/// Runs the same command line as a child, and reaps processes until that child exits.
pub fn run() -> io::Result<ExitCode> {
    let mut signals = Signals::new([SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2])?;
    let mut words = env::args_os();
    let mut command = Command::new(env::current_exe()?);
    // In its own process group, the child gets a Ctrl-C once and not again through this process.
    command.arg0(words.next().unwrap_or_default()).args(words).process_group(0);
    let child = Pid::from_child(&command.spawn()?);
    tcsetpgrp(io::stdin(), child).or_else(|_| tcsetpgrp(io::stderr(), child)).unwrap_or_default();
    for signal in signals.forever() {
        if let Some(signal) = Signal::from_named_raw(signal).filter(|it| *it != Signal::CHILD) {
            kill_process(child, signal).unwrap_or_default();
        }
        while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG | WaitOptions::UNTRACED) {
            if pid != child {
                continue;
            }
            let by_signal = status.terminating_signal().map(|signal| BY_SIGNAL + signal);
            if let Some(code) = status.exit_status().or(by_signal) {
                return Ok(ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX)));
            }
            // There is no shell that could resume it after Ctrl-Z.
            if status.stopping_signal() != Some(SIGSTOP) {
                kill_process_group(child, Signal::CONT).unwrap_or_default();
            }
        }
    }
    Ok(ExitCode::FAILURE)
}
