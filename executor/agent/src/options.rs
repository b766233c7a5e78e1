//! The node settings that an agent applies to its workload. They reach it in its environment.
//!
//! Providers always stop an agent with SIGTERM, and the agent sends the configured signal in its
//! place.

use executor_agent_api::workload_env::{STDIN_VAR, STOP_SIGNAL_VAR, STOP_TARGET_VAR};
use executor_os::sys::signal_from;
use reconciler_model::desired::{StopSignal, StopTarget};
use rustix::process::Signal;

/// How the workload is started and stopped.
#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    pub(super) stop_signal: Signal,
    /// True if signals go to the main process and not to its process group.
    pub(super) main_only: bool,
    pub(super) open_stdin: bool,
}

impl Options {
    pub(super) fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let signal = variable(STOP_SIGNAL_VAR).and_then(|name| StopSignal::parse(&name));
        let target = variable(STOP_TARGET_VAR).and_then(|word| StopTarget::parse(&word));
        Self {
            stop_signal: signal.and_then(|it| signal_from(it.number())).unwrap_or(Signal::TERM),
            main_only: target == Some(StopTarget::Main),
            open_stdin: variable(STDIN_VAR).is_some_and(|word| word == "open"),
        }
    }
}
