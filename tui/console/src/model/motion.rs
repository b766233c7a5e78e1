//! Decides which nodes are moving, and whether the events are quiet.

use driver_protocol::NodeView;
use reconciler_core::{
    observed::StageName,
    time::{Millis, Timestamp},
};
use tui_text::node_status::NodeStatus;

use super::Model;

/// How long a node keeps its track and ribbon after its last step, so that they can be read.
const LINGER: Millis = Millis::from_secs(5);
/// The time without an event after which the logs take the place of the events.
const QUIET: Millis = Millis::from_secs(20);
/// The number of events that are searched for the latest. A repeated event keeps its place.
const RECENT_EVENTS: usize = 16;

impl Model {
    /// The time from which `node` is at rest, or `None` while it has steps ahead.
    pub(crate) fn rests_from(&self, node: &NodeView) -> Option<Timestamp> {
        if self.past.is_some() || node.second.is_some() || node.deleting || node.hold.is_some() {
            return None;
        }
        let has_arrived = match NodeStatus::of(node) {
            // Becoming stable is not worth showing the track again.
            NodeStatus::Running | NodeStatus::NotReady | NodeStatus::Unreachable
                if node.stage == StageName::Dormant =>
            {
                return Some(Timestamp::default());
            }
            NodeStatus::Running
            | NodeStatus::Completed
            | NodeStatus::Stopped
            | NodeStatus::Failed => true,
            NodeStatus::Pending
            | NodeStatus::Starting
            | NodeStatus::NotReady
            | NodeStatus::Backoff
            | NodeStatus::Held
            | NodeStatus::Terminating
            | NodeStatus::Unreachable => false,
        };
        has_arrived.then(|| node.since.after(LINGER))
    }

    pub(crate) fn is_moving(&self, node: &NodeView) -> bool {
        self.rests_from(node).is_none_or(|from| self.motion_time() < from)
    }

    /// The time at which the events become quiet, or `None` if they are.
    pub(crate) fn events_until(&self) -> Option<Timestamp> {
        let events = self.shown.as_deref()?.events.iter().take(RECENT_EVENTS);
        let until = events.map(|event| event.at).max()?.after(QUIET);
        (self.motion_time() < until).then_some(until)
    }

    /// Stands still during a pause, so that nothing leaves the screen.
    fn motion_time(&self) -> Timestamp {
        if self.paused { self.paused_at } else { self.shown_time() }
    }
}
