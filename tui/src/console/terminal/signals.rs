//! Signal handling for the full-screen console.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::console::message::Msg;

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
