//! The node settings that an agent applies to its workload. They reach it in its environment.
//!
//! Providers always stop an agent with SIGTERM, and the agent sends the configured signal in its place.

use reconciler_core::desired::{NodeSpec, StopSignal, StopTarget};
use rustix::process::Signal;

use crate::provider::process::signal_from;

const STOP_SIGNAL_VAR: &str = "LEVELHEAD_AGENT_STOP_SIGNAL";
const STOP_TARGET_VAR: &str = "LEVELHEAD_AGENT_STOP_TARGET";
const STDIN_VAR: &str = "LEVELHEAD_AGENT_STDIN";
/// The workload does not inherit these.
pub(super) const VARS: [&str; 3] = [STOP_SIGNAL_VAR, STOP_TARGET_VAR, STDIN_VAR];

/// How the workload is started and stopped.
#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    pub(super) stop_signal: Signal,
    /// True if signals go to the main process and not to its process group.
    pub(super) main_only: bool,
    pub(super) open_stdin: bool,
}

/// The variables for the agent of a node with `spec`.
pub(crate) fn settings_env(
    spec: &NodeSpec,
) -> impl Iterator<Item = (&'static str, String)> + use<> {
    let settings = spec.settings();
    let values = [
        settings.stop_signal.map(|signal| signal.to_string()),
        settings.stop_target.map(|target| target.as_str().to_owned()),
        settings.open_stdin.then(|| "open".to_owned()),
    ];
    VARS.into_iter().zip(values).filter_map(|(name, value)| Some((name, value?)))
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
