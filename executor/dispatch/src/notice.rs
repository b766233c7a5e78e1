//! Things that happened during an effect and that users should know, although no decision depends
//! on them.

use std::time::Duration;

use executor_proxy::service::{CutOff, Services};
use executor_util::mutex::locked;
use reconciler_model::id::LogicalNodeId;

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

    /// The kind of the event that follows if that workload had a volume or slot data.
    #[doc(hidden)]
    pub const UNSAVED: &str = "unsaved";

    /// The kind of the event for a node that was stopped while connections to it were in use.
    #[doc(hidden)]
    pub const CUT_OFF: &str = "cut-off";

    fn cut_off(CutOff { slot, service, connections }: CutOff) -> Self {
        let noun = if connections == 1 { "connection" } else { "connections" };
        let text = format!(
            "stopped with {connections} {noun} of service {service} still in use after the drain"
        );
        Self { slot, kind: Self::CUT_OFF, text }
    }

    pub(super) fn killed(slot: &LogicalNodeId, grace: Duration) -> Self {
        let text = format!("killed with SIGKILL after the grace period of {grace:?}");
        Self { slot: slot.clone(), kind: Self::KILLED, text }
    }
}

impl Dispatcher {
    /// Takes the notices that are waiting. Those of an effect are here before its report is
    /// delivered.
    pub fn take_notices(&self) -> Vec<Notice> {
        let cut_off = self.shared.services.get().map(Services::take_cut_off).unwrap_or_default();
        let others = std::mem::take(&mut *locked(&self.shared.notices));
        cut_off.into_iter().map(Notice::cut_off).chain(others).collect()
    }
}
