//! Connects the person's streams and signals to the command on the server.

use std::{
    io::{self, BufRead as _, BufReader, IsTerminal as _},
    os::unix::process::{CommandExt as _, ExitStatusExt as _},
    process::{Child, ChildStdout, Command, ExitStatus, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use driver_server::{front_end::Streams, mark::skip_to_mark};
use signal_hook::{
    consts::{SIGINT, SIGTERM},
    flag,
};
use tracing::debug;
use tui_session::output::{exit::Exit, print};

const POLL_PERIOD: Duration = Duration::from_millis(5);
/// The exit code of `ssh` for its own failures.
const CONNECTION_LOST: u8 = 255;
/// Undoes what a console that was cut off has left: an open frame, its colours, mouse reports, the
/// alternate screen and a hidden cursor.
const LEAVE_SCREEN: &[u8] =
    b"\x1b[?2026l\x1b[0m\x1b[?1006l\x1b[?1015l\x1b[?1003l\x1b[?1002l\x1b[?1000l\x1b[?1049l\x1b[?25h";

pub(crate) fn is_usable() -> bool {
    // A command in the background of a shell must not touch its terminal.
    let is_in_front = rustix::termios::tcgetpgrp(io::stdin())
        .is_ok_and(|group| group == rustix::process::getpgrp());
    is_in_front && io::stdout().is_terminal() && io::stderr().is_terminal()
}

pub(crate) fn attach(
    mut ssh: Command,
    streams: Streams,
    pass_on: &mut dyn FnMut(i32),
) -> io::Result<u8> {
    let reads = streams != Streams::Output;
    ssh.stdin(if reads { Stdio::inherit() } else { Stdio::null() });
    let has_terminal = matches!(streams, Streams::Terminal | Streams::Screen);
    ssh.stdout(if has_terminal { Stdio::inherit() } else { Stdio::piped() });
    if !(reads && io::stdin().is_terminal()) {
        // Then only this process gets a Ctrl-C, and the command's last lines still arrive.
        ssh.process_group(0);
    }
    let code = wait(ssh.spawn()?, pass_on)?;
    if streams == Streams::Screen && code == CONNECTION_LOST {
        print::raw(LEAVE_SCREEN);
    }
    Ok(code)
}

/// Waits for `ssh`, and passes signals on to the command. Returns its exit code.
fn wait(mut ssh: Child, pass_on: &mut dyn FnMut(i32)) -> io::Result<u8> {
    let caught = Arc::new(AtomicUsize::new(0));
    let has_ended = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        let number = usize::try_from(signal).map_err(io::Error::other)?;
        flag::register_conditional_default(signal, Arc::clone(&has_ended))?;
        flag::register_usize(signal, Arc::clone(&caught), number)?;
    }
    let copying = ssh.stdout.take().map(|output| thread::spawn(|| copy(output)));
    let mut last = None;
    let status = loop {
        let status = ssh.try_wait()?;
        if let Ok(signal @ (SIGINT | SIGTERM)) = i32::try_from(caught.swap(0, Ordering::Relaxed)) {
            last = Some(signal);
            pass_on(signal);
        }
        if let Some(status) = status {
            break status;
        }
        thread::sleep(POLL_PERIOD);
    };
    has_ended.store(true, Ordering::Relaxed);
    if let Some(copying) = copying
        && let Ok(Err(error)) = copying.join()
    {
        debug!(%error, "cannot copy the command's output");
    }
    Ok(exit_code(status, last))
}

/// Prints the command's output, without that of the login shell. If nobody reads it any more, `ssh`
/// closes the command's stdout too.
fn copy(output: ChildStdout) -> io::Result<()> {
    let mut output = BufReader::new(output);
    skip_to_mark(&mut output)?;
    while let chunk @ [_, ..] = output.fill_buf()? {
        let length = chunk.len();
        print::raw(chunk);
        if print::is_stdout_closed() {
            break;
        }
        output.consume(length);
    }
    Ok(())
}

/// The exit code of the command. `caught` is the last signal that this process has passed on.
fn exit_code(ssh: ExitStatus, caught: Option<i32>) -> u8 {
    let code = match (ssh.code(), caught) {
        // 255 is also the code of an `ssh` that a signal has ended.
        (Some(255) | None, Some(signal)) => 128 + signal,
        (Some(code), _) => code,
        (None, None) => 128 + ssh.signal().unwrap_or_default(),
    };
    u8::try_from(code).unwrap_or(Exit::Internal as u8)
}
