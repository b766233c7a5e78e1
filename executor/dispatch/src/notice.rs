//! Things that happened during an effect and that users should know, although no decision depends
//! on them.

use std::time::Duration;

use executor_plugin::mutex::locked;
use reconciler_core::id::LogicalNodeId;

use super::dispatcher::Dispatcher;

/// An event about one slot.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Notice {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The kind of event, as one stable word.
    pub kind: &'static str,
    /// The message.
    pub text: String,
}

impl Notice {
    /// The kind of the event for a workload that got SIGKILL after its grace period.
    pub const KILLED: &str = "killed";

    pub(super) fn killed(slot: &LogicalNodeId, grace: Duration) -> Self {
        let text = format!("killed with SIGKILL after the grace period of {grace:?}");
        Self { slot: slot.clone(), kind: Self::KILLED, text }
    }
}

impl Dispatcher {
    /// Takes the notices that are waiting. Those of an effect are here before its report is
    /// delivered.
    pub fn take_notices(&self) -> Vec<Notice> {
        std::mem::take(&mut locked(&self.shared.notices))
    }
}
