//! Signal handling for the full-screen console.

use std::io;

use rustix::process::{Signal as Number, getpid, kill_process};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tui_model::message::Msg;

pub(crate) struct Signals {
    term: Signal,
    hup: Signal,
    quit: Signal,
    int: Signal,
    stop: Signal,
    cont: Signal,
    size: Signal,
}

const STOP: i32 = 20;
const CONT: i32 = 18;

impl Signals {
    /// Installs the signal handlers.
    pub(crate) fn listen() -> io::Result<Self> {
        Ok(Self {
            term: signal(SignalKind::terminate())?,
            hup: signal(SignalKind::hangup())?,
            quit: signal(SignalKind::quit())?,
            int: signal(SignalKind::interrupt())?,
            stop: signal(SignalKind::from_raw(STOP))?,
            cont: signal(SignalKind::from_raw(CONT))?,
            size: signal(SignalKind::window_change())?,
        })
    }

    /// Stops this process until it receives SIGCONT.
    pub(crate) fn suspend() -> io::Result<()> {
        Ok(kill_process(getpid(), Number::STOP)?)
    }

    /// Waits for SIGTERM or SIGHUP while another program has the terminal. Ctrl-C is meant for that
    /// program, and Ctrl-Z suspends both.
    pub(crate) async fn in_background(&mut self) -> io::Result<i32> {
        loop {
            match self.next().await {
                Caught::Message(Msg::Stop) => Self::suspend()?,
                Caught::Message(Msg::Terminate(number))
                    if [Number::TERM.as_raw(), Number::HUP.as_raw()].contains(&number) =>
                {
                    return Ok(number);
                }
                Caught::Message(_) | Caught::Continued | Caught::Resized => {}
            }
        }
    }

    /// Waits for the next signal.
    pub(crate) async fn next(&mut self) -> Caught {
        tokio::select! {
            _ = self.term.recv() => terminate(SignalKind::terminate()),
            _ = self.hup.recv() => terminate(SignalKind::hangup()),
            _ = self.quit.recv() => terminate(SignalKind::quit()),
            _ = self.int.recv() => terminate(SignalKind::interrupt()),
            _ = self.stop.recv() => Caught::Message(Msg::Stop),
            _ = self.cont.recv() => Caught::Continued,
            _ = self.size.recv() => Caught::Resized,
        }
    }
}

const fn terminate(kind: SignalKind) -> Caught {
    Caught::Message(Msg::Terminate(kind.as_raw_value()))
}

/// A received signal.
pub(crate) enum Caught {
    Message(Msg),
    /// SIGCONT.
    Continued,
    /// SIGWINCH. The caller queries the new size.
    Resized,
}
