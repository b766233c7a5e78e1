//! Handles SIGINT and SIGTERM, and SIGHUP for a driver.

use driver_mailbox::message::StopReason;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::output::exit::{Exit, Failure};

pub struct StopSignals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Option<Signal>,
}

impl StopSignals {
    /// Installs the handlers. From then on, neither signal terminates the process by itself.
    pub fn listen() -> Result<Self, Failure> {
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
            hangup: None,
        })
    }

    /// Like [`Self::listen`], and treats SIGHUP as SIGTERM.
    pub fn listen_with_hangup() -> Result<Self, Failure> {
        let mut signals = Self::listen()?;

        // A handler would undo `nohup`.
        if !executor_os::sys::ignores_hangup() {
            signals.hangup = Some(listen(SignalKind::hangup())?);
        }
        Ok(signals)
    }

    /// Waits for a signal.
    ///
    /// # Cancel safety
    ///
    /// A signal that arrives between calls is kept for the next one.
    pub async fn requested(&mut self) -> StopReason {
        let hangup = async { self.hangup.as_mut()?.recv().await };
        tokio::select! {
            _ = self.interrupt.recv() => StopReason::Interrupted,
            _ = self.terminate.recv() => StopReason::Terminated,
            Some(()) = hangup => StopReason::Terminated,
        }
    }
}

fn listen(kind: SignalKind) -> Result<Signal, Failure> {
    signal(kind).map_err(|error| Failure::internal("cannot listen for signals", &error))
}

/// The exit code of a verb that was stopped for `reason`.
pub const fn exit_of(reason: StopReason) -> Exit {
    match reason {
        StopReason::Interrupted => Exit::Interrupted,
        StopReason::Terminated => Exit::Terminated,
        StopReason::Done => Exit::Done,
    }
}
