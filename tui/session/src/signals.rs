//! Handles SIGINT and SIGTERM.

use driver_mailbox::message::StopReason;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::output::exit::{Exit, Failure};

pub struct StopSignals {
    interrupt: Signal,
    terminate: Signal,
}

impl StopSignals {
    /// Installs the handlers. From then on, neither signal terminates the process by itself.
    pub fn listen() -> Result<Self, Failure> {
        let listen = |kind| {
            signal(kind).map_err(|error| Failure::internal("cannot listen for signals", &error))
        };
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
        })
    }

    /// Waits for a signal.
    ///
    /// # Cancel safety
    ///
    /// A signal that arrives between calls is kept for the next one.
    pub async fn requested(&mut self) -> StopReason {
        tokio::select! {
            _ = self.interrupt.recv() => StopReason::Interrupted,
            _ = self.terminate.recv() => StopReason::Terminated,
        }
    }
}

/// The exit code of a verb that was stopped for `reason`.
pub const fn exit_of(reason: StopReason) -> Exit {
    match reason {
        StopReason::Interrupted => Exit::Interrupted,
        StopReason::Terminated => Exit::Terminated,
        StopReason::Done => Exit::Done,
    }
}
