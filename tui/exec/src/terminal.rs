//! This process's terminal and standard input.

use std::{
    io::{self, PipeWriter},
    thread,
};

use executor_plugin::{ExecInput, TerminalSize};
use rustix::{
    event::{PollFd, PollFlags, poll},
    io::Errno,
    stdio::{stdin, stdout},
    termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr},
};
use tokio::sync::mpsc;

/// The size of the terminal, or the traditional one if it has none.
pub(super) fn size() -> TerminalSize {
    let size = tcgetwinsize(stdout()).or_else(|_| tcgetwinsize(stdin())).ok();
    let size = size.filter(|size| size.ws_col > 0 && size.ws_row > 0);
    let (columns, rows) = size.map_or((80, 24), |size| (size.ws_col, size.ws_row));
    TerminalSize { columns, rows }
}

/// Passes every key on, Ctrl-C included, until it is dropped.
pub(super) struct RawMode(Option<Termios>);

impl RawMode {
    pub(super) fn enter() -> Self {
        let before = tcgetattr(stdin()).ok();
        if let Some(mut raw) = before.clone() {
            raw.make_raw();
            tcsetattr(stdin(), OptionalActions::Now, &raw).unwrap_or_default();
        }
        Self(before)
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        if let Some(before) = &self.0 {
            tcsetattr(stdin(), OptionalActions::Now, before).unwrap_or_default();
        }
    }
}

/// Sends standard input to `input` until the result is dropped. No later key is taken.
pub(super) fn read_stdin(input: mpsc::Sender<ExecInput>) -> io::Result<PipeWriter> {
    let (stopped, stop) = io::pipe()?;
    thread::Builder::new().name("stdin".to_owned()).spawn(move || {
        let (source, mut buffer) = (stdin(), vec![0; 64 * 1_024]);
        loop {
            let mut fds =
                [PollFd::new(&stopped, PollFlags::IN), PollFd::new(&source, PollFlags::IN)];
            let read = poll(&mut fds, None).and_then(|_| {
                let is_stopped = !fds[0].revents().is_empty();
                if is_stopped { Ok(0) } else { rustix::io::read(source, &mut buffer[..]) }
            });
            match read {
                Err(Errno::INTR | Errno::AGAIN) => {}
                Ok(0) | Err(_) => return drop(input.blocking_send(ExecInput::CloseStdin)),
                Ok(length) => {
                    if input.blocking_send(ExecInput::Stdin(buffer[..length].to_vec())).is_err() {
                        return;
                    }
                }
            }
        }
    })?;
    Ok(stop)
}
